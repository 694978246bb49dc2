/**
 * The requests of a call that takes a turn bypass flow control, so a client limits the number and the size of such
 * calls.
 */

import { expect, it } from 'vitest';
import { KIB, MIB } from '../../../../src/base/limits.js';
import { LEASE_MS_MAX } from '../../../../src/cluster/rpc/messages/txn.js';
import { CLIENT_COST_MAX } from '../../../../src/cluster/rpc/request-cost.js';
import { RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import { GrantSlots } from '../../../../src/library/client/write/grant-slots.js';
import { FOUR_REGIONS, SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { intercept, refusal } from '../support/intercept.js';

it.each([
  { batches: RUNNING_MAX + 100, valueBytes: 1, turnsMax: RUNNING_MAX },
  { batches: 30, valueBytes: 512 * KIB, turnsMax: CLIENT_COST_MAX / (512 * KIB) },
])('gives $turnsMax turns at a time to $batches batches that have lost', async ({ batches, valueBytes, turnsMax }) => {
  const world = await startCluster({ cuts: ['m'], stores: [1] });
  const db = await world.connect({ timeoutMs: 100_000 });
  await world.settled(db.getMany(['a', 'z']));
  let resume = (): void => undefined;
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  const holders = new Set<number>();
  intercept(async (call, handle) => {
    if (call.kind !== 'prewrite') return handle();
    if (call.holder === undefined) {
      const reservedKey = Buffer.from(call.operations[0]!.key).toString('hex');
      return refusal('NOKV_CONFLICT', { details: { reservedKey } });
    }
    holders.add(call.holder);
    await resumed;
    return handle();
  });
  const value = 'v'.repeat(valueBytes);
  const writes = Array.from({ length: batches }, (_, i) =>
    db.batch([
      { type: 'put', key: `a${i}`, value },
      { type: 'del', key: `z${i}` },
    ]),
  );
  await world.until(() => holders.size >= turnsMax);
  await world.settled(world.nap(300));
  expect(holders.size).toBe(turnsMax);
  resume();
  await world.settled(Promise.all(writes));
  expect(await world.settled(db.count({ prefix: 'a' }))).toBe(batches);
});

it('gives a turn to a batch while the calls that wait for another region take all slots', async () => {
  const world = await startCluster({ cuts: ['g', 'p'], stores: [1] });
  const db = await world.connect();
  await world.settled(db.getMany(['a', 'h', 'z']));
  let resume = (): void => undefined;
  const resumed = new Promise<void>((resolve) => (resume = resolve));
  let waiting = 0;
  intercept(async (call, handle) => {
    const [read] = call.kind === 'reserve' ? call.reads : [];
    if (read !== undefined && 'key' in read.rows && text(read.rows.key).startsWith('a')) {
      waiting++;
      await resumed;
    }
    if (call.kind !== 'prewrite' || call.holder !== undefined) return handle();
    const reservedKey = Buffer.from(call.operations[0]!.key).toString('hex');
    return refusal('NOKV_CONFLICT', { details: { reservedKey } });
  });
  const write = (key: string, value: string) =>
    db.batch([
      { type: 'put', key, value },
      { type: 'del', key: `z${key}` },
    ]);
  const stalled = Array.from({ length: 6 }, (_, i) => write(`a${i}`, 'v'.repeat(3 * MIB)));
  await world.until(() => waiting >= 4);
  await world.settled(write('h', ''), 1000);
  expect(waiting).toBe(4);
  resume();
  await world.settled(Promise.all(stalled));
});

async function fullSlots() {
  const world = new SimulatedCluster({ cuts: FOUR_REGIONS });
  const { clock } = world.clientEnv();
  const slots = new GrantSlots({ clock }, 10_000);
  const taking = Array.from({ length: 4 }, () => slots.take(1, 100 * MIB, Infinity));
  return { world, clock, slots, taken: await world.settled(Promise.all(taking), 1) };
}

it('hands a freed slot to the first waiter whose deadline has not passed', async () => {
  const { world, clock, slots, taken } = await fullSlots();
  const [late, first] = [clock.monotonicMs() + 200, Infinity].map((end) => slots.take(1, MIB * 3, end));
  let isSecondServed = false;
  const second = slots.take(1, 1, Infinity).then(() => (isSecondServed = true));
  expect(await world.settled(late!, 400)).toBeUndefined();
  // A second release of the same slot must not free more.
  for (let i = 0; i < 2; i++) taken[0]!();
  const release = await world.settled(first!, 1);
  await world.settled(world.nap(200));
  expect(isSecondServed).toBe(false);
  release!();
  await world.settled(second, 1);
});

it('takes a slot back after the longest lease, because its holder may await a call that needs one', async () => {
  const { world, clock, slots } = await fullSlots();
  const startMs = clock.monotonicMs();
  expect(await world.settled(slots.take(1, 1, Infinity), LEASE_MS_MAX + 200)).toBeDefined();
  expect(clock.monotonicMs() - startMs).toBeGreaterThan(LEASE_MS_MAX - 10);
});
