import { expect, it, vi } from 'vitest';
import {
  AutoSplitter,
  type AutoSplitterHost,
  SPLITS_PER_CHECK,
} from '../../../../src/cluster/raftstore/admin/split.js';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import { found, OVERLOADED } from '../../../../src/cluster/raftstore/responses.js';
import type { NodeStatus } from '../../../../src/cluster/rpc/messages/status.js';
import type { ClusterDb } from '../../../../src/engine/region/cluster-db.js';
import { withUnsampledTables } from '../../../engine/unsampled-tables.js';
import { FOUR_REGIONS, SimulatedCluster, startCluster } from '../../../support/simulated-cluster.js';
import { SimulatedWorld } from '../../../support/simulated-world.js';

it('a node that is slow to stop does not ask its closed database for sizes', async () => {
  const world = await startCluster({ cuts: FOUR_REGIONS });
  const node = world.nodes.get(1)!;
  const sizes = vi.spyOn(node.db, 'sizes');
  vi.spyOn(node.server, 'close').mockReturnValue(new Promise(() => undefined));
  void node.close();
  await world.pass(15_000);
  expect(sizes).not.toHaveBeenCalled();
});

/**
 * Runs one check on store 1, which leads three large regions on stores 1 and 2. Returns the requests and the log
 * events.
 */
async function checkOnce(
  host: Partial<AutoSplitterHost>,
  refuses: (storeId: number, kind: string) => boolean = () => false,
): Promise<{ requests: string[]; events: string[] }> {
  const world = new SimulatedWorld(1);
  const [requests, events]: [string[], string[]] = [[], []];
  const log = { write: (_: string, event: string) => void events.push(event) };
  const traffic = { rates: () => ({ reads: 0, writes: 0 }) };
  const region = {
    epochVersion: 1,
    stores: new Map([
      [11, 1],
      [12, 2],
    ]),
  };
  const peers = [1, 2, 3].map((regionId) => ({ region, isLeader: true, regionId, traffic }));
  const samples = ['a', 'm'].map((key) => ({ key: Buffer.from(key), weight: 50 }));
  let lastId = 100;
  const splitter = new AutoSplitter({
    env: { ...world.clientEnv(), log },
    storeId: 1,
    store: { clusterId: 'c-1', peers: peers as unknown as Peer[] },
    db: {
      sizes: () => ({ locatedBytesIn: () => 100, samplesIn: () => samples }),
    } as unknown as ClusterDb,
    pd: { ids: () => Promise.resolve(++lastId) },
    isReachable: () => true,
    call: (storeId, { call, regionId }) => {
      requests.push(`${call.kind} ${regionId} on ${storeId}`);
      const status = { regions: [{ regionId, peerId: 20 + storeId }] } as unknown as NodeStatus;
      const reply = refuses(storeId, call.kind) ? OVERLOADED : found({ kind: 'status', status });
      return Promise.resolve({ ...reply, clockMs: 0, leaderStore: 0, term: 0 });
    },
    regionBytes: 10,
    regionRows: Infinity,
    ...host,
  });
  await world.pass(15_000);
  splitter.close();
  return { requests, events };
}

const THREE_FAILURES = [1, 2, 3].map(() => 'automatic split failed and will be retried');

it.each<[string, Partial<AutoSplitterHost>]>([
  ['a store is unreachable', { isReachable: (storeId) => storeId === 1 }],
  ['PD is down', { pd: { ids: () => Promise.reject(new Error('no PD')) } }],
])('creates no replica and continues with the other regions when %s', async (_, host) => {
  expect(await checkOnce(host)).toEqual({ requests: [], events: THREE_FAILURES });
});

it.each([
  ['join', 2, ['forget 101 on 1']],
  ['split', 1, ['split 1 on 1', 'forget 101 on 1', 'forget 101 on 2']],
])('destroys the new replicas when %s is refused', async (refused, refuser, rest) => {
  const { requests, events } = await checkOnce({}, (id, kind) => id === refuser && kind === refused);
  const expected = ['join 101 on 1', 'join 101 on 2', ...rest, 'join 102 on 1'];
  expect(requests.slice(0, expected.length)).toEqual(expected);
  expect(events).toEqual(THREE_FAILURES);
});

/** Region 1 lives on stores 1 to 3 and exceeds the size limit. Store 4 holds only region 2. */
async function clusterWithLargeRegion(): Promise<SimulatedCluster> {
  const cut = Buffer.from('x');
  const regions = [
    { regionId: 1, start: undefined, end: cut, storeIds: [1, 2, 3] },
    { regionId: 2, start: cut, end: undefined, storeIds: [4] },
  ];
  const world = new SimulatedCluster({
    seed: 5,
    stores: [1, 2, 3, 4],
    regionBytes: 200_000,
    regions,
  });
  const db = await (await world.start()).connect();
  const value = 'x'.repeat(1000);
  for (let i = 0; i < 6; i++) {
    const keys = Array.from({ length: 50 }, (_, j) => `k${i * 50 + j}`);
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value }))));
  }
  await world.settled(db.close());
  expect(world.regions()).toBe(2);
  return world;
}

it('an automatic split contacts no store outside its region', async () => {
  const world = await clusterWithLargeRegion();
  const { counters } = world.nodes.get(4)!.store;
  const before = counters.requests;
  await world.until(() => world.regions() === 3, 30_000);
  await world.pass(1000);
  expect(counters.requests).toBe(before);
});

it('an automatic split finishes while an unrelated store hangs', async () => {
  const world = await clusterWithLargeRegion();
  world.machine(4).process!.stall(600_000_000);
  // The stores check their regions 10 s after their start.
  await world.until(() => world.regions() === 3, 11_000 - world.world.nowUs / 1000);
  const db = await world.connect();
  await world.settled(db.batch(['k0', 'k99'].map((key) => ({ type: 'put', key, value: '' }))));
  await world.settled(db.close());
});

it('an automatic split cuts between key groups, and leaves a large one whole', async () => {
  const world = await startCluster({ seed: 6, regionBytes: 300_000 });
  const db = await world.connect();
  const value = 'x'.repeat(1000);
  for (const [i, queue] of 'aaaaaaabb'.split('').entries()) {
    const keys = Array.from({ length: 100 }, (_, j) => `${queue}:jobs:${i * 100 + j}`);
    await world.settled(db.batch(keys.map((key) => ({ type: 'put', key, value }))));
  }
  await world.settled(db.close());
  await world.pass(35_000);
  const starts = [...world.nodes.get(1)!.store.peers].map(({ region }) => region.start ?? []);
  expect(starts.map((start) => Buffer.from(start).toString()).sort()).toEqual(['', 'b']);
});

it('the sizes that an upgrade corrects cause a few splits at a time, and no split of small rows', async () => {
  const prefixes = Array.from({ length: 12 }, (_, i) => `f${10 + i}/`);
  const options = {
    stores: [1],
    cuts: [...prefixes.slice(1), 'u'],
    engine: { memtableBytes: 8 << 20 },
  };
  const world = await startCluster(options);
  const put = (prefix: string, length: number, bytes: number) =>
    Array.from({ length }, (_, i) => ({ type: 'put', key: `${prefix}${i}`, value: 'x'.repeat(bytes) }) as const);
  await withUnsampledTables(async () => {
    const db = await world.connect();
    for (const prefix of prefixes) await world.settled(db.batch(put(prefix, 30, 10_000)));
    await world.settled(db.batch(put('user/', 2000, 20)));
    await world.settled(db.close());
    await world.settled(world.nodes.get(1)!.db.db.flush());
  });
  world.kill(1);
  await world.settled(world.startStore(1, { regionBytes: 250_000 }));
  const counts = [world.regions()];
  await world.pass(5000);
  for (let check = 0; check < 4; check++) {
    await world.pass(10_000);
    counts.push(world.regions());
  }
  const splits = counts.slice(1).map((count, i) => count - counts[i]!);
  expect(splits.filter((count) => count > 0)).toEqual([SPLITS_PER_CHECK, 12 - SPLITS_PER_CHECK]);
  const starts = world.peers.map(({ region }) => Buffer.from(region.start ?? []).toString());
  expect(starts.filter((start) => start >= 'u')).toEqual(['u']);
});

it('values that transactions wrote across regions count once', async () => {
  const world = await startCluster({ stores: [1], cuts: ['m'] });
  const db = await world.connect();
  const value = 'x'.repeat(10_000);
  for (let i = 0; i < 40; i++) {
    await world.settled(db.batch(['a', 'z'].map((prefix) => ({ type: 'put', key: `${prefix}${i}`, value }))));
  }
  await world.settled(db.close());
  await world.pass(1000);
  const sizes = world.nodes.get(1)!.db.sizes();
  for (const { region } of world.peers) expect(sizes.bytesIn(region.start, region.end) / 400_000).toBeCloseTo(1, 1);
});
