/**
 * A write whose condition fails takes an entry but no version. A stream of such writes must not hold up reads and
 * watches.
 */

import { expect, it } from 'vitest';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text } from '../../../support/utf8.js';
import { loseLastWrite } from '../support/lost-write.js';

/**
 * Runs `call` while another client tries every millisecond to insert the existing key `a`, so that an entry is always
 * in flight.
 */
async function amidUnmetConditions<T>(world: SimulatedCluster, call: () => Promise<T>): Promise<T> {
  // Replication takes longer than the interval between two writes.
  const hosts = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
  for (const link of hosts.flatMap((from) => hosts.map((to) => world.net.link(from, to)))) {
    link.options = { ...link.options, delayUs: 5_000 };
  }
  const contender = await world.connect();
  const { clock } = world.clientEnv();
  const contend = (): void => {
    contender.put('a', 'other', { ifAbsent: true }).catch(() => undefined);
    timer = clock.setTimer(1, contend);
  };
  let timer = clock.setTimer(1, contend);
  await world.pass(50);
  return world.settled(call(), 3_000).finally(() => timer.cancel());
}

it('reads from a region whose last write is old', async () => {
  const world = await startCluster({ cuts: ['n'] });
  const db = await world.connect({ timeoutMs: 2_000 });
  await world.settled(db.put('a', 'held'));
  await world.pass(32_000);
  expect(text(await amidUnmetConditions(world, () => db.get('a')))).toBe('held');
});

it('resumes a watch at a leader whose last write was overwritten in an earlier term', async () => {
  const { world, db, after } = await loseLastWrite();
  const { value: change } = await amidUnmetConditions(world, () => db.watch({ after }).next());
  expect(change?.type === 'put' && text(change.value)).toBe('wanted');
});
