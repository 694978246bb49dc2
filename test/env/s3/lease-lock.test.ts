/**
 * The lease lock admits one holder, in simulated time, whatever the delays of requests and the clocks of the processes
 * are.
 */

import { expect, it } from 'vitest';
import { hasCode } from '../../../src/base/errors.js';
import { LEASE_MS, LeaseLock, type LockObjects, RENEW_MS } from '../../../src/env/s3/lease-lock.js';
import { SimClock } from '../../../src/tools/sim/env/sim-clock.js';
import { createSimEnv, type SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { repetitions } from '../../support/depth.js';

/** A client of the shared objects. Each request takes effect after a delay, and is answered after another. */
class Client implements LockObjects {
  readonly location = 's3://bucket';
  readonly env: SimEnv;
  delayMs = (): number => 10;
  isCutOff = false;
  readonly #objects: Map<string, string>;

  constructor(objects: Map<string, string>, clock: SimClock, seed: number) {
    this.env = createSimEnv(seed, undefined, { clock });
    this.#objects = objects;
  }

  take = (): Promise<LeaseLock> => LeaseLock.take(this.env, this);
  names = (): Promise<string[]> => this.#request(() => [...this.#objects.keys()]);
  read = (name: string): Promise<string | undefined> => this.#request(() => this.#objects.get(name));
  write = (name: string, text: string): Promise<void> => this.#request(() => void this.#objects.set(name, text));
  remove = (name: string): Promise<void> => this.#request(() => void this.#objects.delete(name));

  async #request<T>(effect: () => T): Promise<T> {
    await this.env.clock.sleep(this.delayMs());
    if (this.isCutOff) throw new Error('unreachable');
    const result = effect();
    await this.env.clock.sleep(this.delayMs());
    return result;
  }
}

function world(count: number, seed = 0) {
  const [objects, clock] = [new Map<string, string>(), new SimClock()];
  const clients = Array.from({ length: count }, (_, i) => new Client(objects, clock, 10 * seed + i));
  /** Moves time on until the promise is settled. */
  const drive = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => (isSettled = true));
    while (!isSettled) await clock.run(100);
    return promise;
  };
  return { objects, clock, clients: clients as [Client, Client, ...Client[]], drive };
}

it('refuses a second holder however long the first lives and its wall clock jumps', async () => {
  const { objects, clock, clients, drive } = world(2);
  const lock = await drive(clients[0].take());
  for (const jumpMs of [0, 86_400_000, -2 * 86_400_000]) {
    await clock.run(3 * LEASE_MS);
    clock.jumpWall(jumpMs);
    await expect(drive(clients[1].take())).rejects.toThrow('held by process');
    await drive(lock.confirm());
  }
  await drive(lock.release());
  expect([objects.size, clock.pendingTimers]).toEqual([0, 0]);
});

it('is taken over after one lease, and its old holder learns that even if the new one has finished', async () => {
  const { clock, clients, drive } = world(2);
  const old = await drive(clients[0].take());
  await clock.run(2 * RENEW_MS);
  clients[0].isCutOff = true;
  const startMs = clock.monotonicMs();
  const lock = await drive(clients[1].take());
  expect(Math.floor((clock.monotonicMs() - startMs) / 1000)).toBe(LEASE_MS / 1000);
  await expect(drive(old.confirm())).rejects.toThrow('unreachable');
  await drive(lock.release());
  clients[0].isCutOff = false;
  await expect(drive(old.confirm())).rejects.toMatchObject({ code: 'NOKV_LOCKED' });
  await drive(clients[1].take());
});

it('survives an outage during which no other process wanted it', async () => {
  const { clock, clients, drive } = world(2);
  const lock = await drive(clients[0].take());
  clients[0].isCutOff = true;
  await clock.run(10 * LEASE_MS);
  await expect(drive(lock.confirm())).rejects.toThrow('unreachable');
  clients[0].isCutOff = false;
  await drive(lock.confirm());
  await expect(drive(clients[1].take())).rejects.toThrow('held by process');
});

it.each(Array.from({ length: repetitions(6, 6) }, (_, i) => i + 1))(
  'is never confirmed after a later holder began, seed %i',
  async (seed) => {
    const { clock, clients, drive } = world(3, seed);
    let newest: LeaseLock | undefined;
    let holders = 0;
    const work = async (client: Client): Promise<void> => {
      const { random } = client.env;
      // The requests of one renewal may take longer than a lease.
      client.delayMs = () => random.u32() % (random.u32() % 12 === 0 ? 2 * LEASE_MS : 200);
      while (clock.monotonicMs() < 40 * LEASE_MS) {
        let lock: LeaseLock | undefined;
        try {
          lock = await client.take();
          [newest, holders] = [lock, holders + 1];
          for (let step = 0; step < 10; step++) {
            await clock.sleep(random.u32() % RENEW_MS);
            await lock.confirm();
            expect(newest === lock).toBe(true);
          }
        } catch (error) {
          if (!hasCode(error, 'NOKV_LOCKED')) throw error;
        }
        await lock?.release();
      }
    };
    await drive(Promise.all(clients.map(work)));
    expect(holders).toBeGreaterThan(2);
  },
);
