/** Which snapshots outlast an outage of PD during which a region has written in local order. */

import { expect, it } from 'vitest';
import { hasCode } from '../../../../src/base/errors.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { resultOf } from '../../../../src/library/client/cluster-calls.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { snapshotAt } from '../../../../src/library/client/routing/results.js';
import { type SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { text, utf8 } from '../../../support/utf8.js';

async function started() {
  const world = await startCluster({ cuts: ['g', 'n'] });
  const db = await world.connect();
  await world.settled(db.put('z', 'before'));
  await world.pass(1000);
  const { calls } = await world.settled(reachCluster(world.clientEnv(), world.addresses));
  const readAt = async (timestamp: number): Promise<string | undefined> => {
    const [keys, at] = [[utf8('z')], snapshotAt(timestamp)];
    const call = { kind: 'get', family: FAMILY_DEFAULT, keys, bytesMax: 100, at } as const;
    const [found] = resultOf('get', await world.settled(calls.run('get', call, 0))).values;
    return found && text(found.value);
  };
  const timestamp = async (): Promise<number> => (await world.settled(calls.snapshot()))!.version;
  return { world, db, readAt, timestamp };
}

const changeLeader = (world: SimulatedCluster): Promise<unknown> =>
  world.settled(world.admin().transferLeader(3, (world.leader(3) % 3) + 1));

type Step = (world: SimulatedCluster) => Promise<unknown>;
const nothing: Step = () => Promise.resolve();

it.each<[string, Step, Step, Step]>([
  ['under one leader', nothing, nothing, nothing],
  ['under a leader that has never had a timestamp', changeLeader, nothing, nothing],
  ['under two leaders', nothing, changeLeader, nothing],
  ['after a split', nothing, nothing, (world) => world.settled(world.admin().split(utf8('t')))],
  ['after a merge', nothing, nothing, (world) => world.settled(world.admin().merge(3))],
])('an idle region serves a snapshot from before the outage %s', async (_, first, second, last) => {
  const { world, db, readAt, timestamp } = await started();
  const early = await timestamp();
  await world.pass(3000);
  world.kill('pd');
  await first(world);
  await world.settled(db.put('z', 'without PD'));
  await second(world);
  await world.settled(db.put('z', 'again'));
  expect(await readAt(early)).toBe('before');
  await world.restart('pd');
  await world.settled(db.put('a', 'after'));
  await world.pass(3000);
  await last(world);
  expect([await readAt(early), await readAt(await timestamp())]).toEqual(['before', 'again']);
});

it('a read at a timestamp of the outage fails with the error of a read', async () => {
  const { world, db, readAt } = await started();
  world.kill('pd');
  await world.settled(db.put('z', 'without PD'));
  const during = world.peer(world.leader(3), 3)!.requests.refused.from;
  const error = await readAt(during).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ code: 'NOKV_CHANGED', retryable: true });
  expect((error as Error).message).toMatch(/^Cannot read at this snapshot/);
  // Programs that test for the code of earlier releases still recognize the error.
  expect(hasCode(error, 'NOKV_CONFLICT')).toBe(true);
});
