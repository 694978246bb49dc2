import { expect, it } from 'vitest';
import { TurnOutbox } from '../../../../src/cluster/rpc/net/turn-outbox.js';
import { Timestamps } from '../../../../src/library/client/routing/timestamps.js';
import { SimulatedWorld } from '../../../support/simulated-world.js';

it('Timestamps respects the deadline of each caller, even if callers share a turn', async () => {
  const world = new SimulatedWorld(1);
  const { clock } = world.clientEnv();
  const timestamps = new Timestamps(clock, async (_, endMs) => {
    await clock.sleep(endMs - clock.monotonicMs());
    throw new Error('the control plane is away');
  });
  const beganMs = clock.monotonicMs();
  const waits = [500, 10_000].map(async (ms) => {
    await expect(timestamps.next(0, beganMs + ms)).rejects.toThrow('the control plane');
    return clock.monotonicMs() - beganMs;
  });
  const [short = 0, long = 0] = await world.settled(Promise.all(waits));
  expect(short).toBeLessThan(600);
  expect(long).toBeGreaterThan(9_000);
});

it('Timestamps serve more callers in one turn than a function takes arguments', async () => {
  const world = new SimulatedWorld(2);
  let last = 0;
  const timestamps = new Timestamps(world.clientEnv().clock, ({ count }) =>
    Promise.resolve((last += count) - count + 1),
  );
  const asking = Array.from({ length: 150_000 }, () => timestamps.next(0, 10_000));
  expect((await world.settled(Promise.all(asking))).at(-1)).toBe(150_000);
});

it('Timestamps take neither a steadily slow PD nor a blocked event loop for an outage', async () => {
  const world = new SimulatedWorld(3);
  const { clock } = world.clientEnv();
  let [delayMs, blockedMs] = [0, 0];
  const request = (): Promise<number> => clock.sleep(delayMs).then(() => 1);
  const timestamps = new Timestamps(clock, request, {
    awakeMs: () => clock.monotonicMs() - blockedMs,
  });
  const hasWaited = async (ms: number, whileBlockedMs = 0): Promise<boolean> => {
    const before = timestamps.waitEndedMs;
    delayMs = ms;
    void clock.sleep(ms / 2).then(() => (blockedMs += whileBlockedMs));
    await world.settled(timestamps.next(0, Infinity));
    return timestamps.waitEndedMs > before;
  };
  expect([await hasWaited(10), await hasWaited(1000, 990)]).toEqual([false, false]);
  expect([await hasWaited(5000), await hasWaited(400)]).toEqual([true, true]);
  for (let i = 0; i < 3; i++) await hasWaited(400);
  expect([await hasWaited(400), await hasWaited(1000)]).toEqual([false, true]);
});

it('Timestamps never let a caller join a request that has been built for a flush', async () => {
  const world = new SimulatedWorld(4);
  const { clock } = world.clientEnv();
  const outbox = new TurnOutbox(clock);
  const counts: number[] = [];
  const request = async ({ count }: { count: number }): Promise<number> => {
    const first = 100 * counts.push(count);
    await clock.sleep(10);
    return first;
  };
  const timestamps = new Timestamps(clock, request, {
    beforeFlush: (task) => outbox.beforeFlush(task),
  });
  const next = (): Promise<number> => timestamps.next(0, Infinity);
  const calls = [next(), next()];
  outbox.beforeFlush(() => calls.push(next()));
  await world.pass(5);
  calls.push(next());
  expect(await world.settled(Promise.all(calls))).toEqual([100, 101, 200, 300]);
});
