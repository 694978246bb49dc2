import { describe, expect, it } from 'vitest';
import type { Call, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import type { Db } from '../../../../src/engine/db.js';
import { type FamilyTotals, sumOfFamilies } from '../../../../src/engine/digest/family-totals.js';
import { digestText } from '../../../../src/engine/digest/row-digest.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import type { DigestNodes } from '../../../../src/library/client/admin/digest-reader.js';
import { digestRegions } from '../../../../src/library/client/admin/digest-regions.js';
import { digestDatabase } from '../../../../src/tools/migrate/digest-database.js';
import { addressOf, IDS, startGroup, type StoreGroup } from '../../../cluster/raftstore/store-group.js';

const LONG = 'x'.repeat(30_000);

/** `onDigest` comes before each call for a page. */
function nodesOf(group: StoreGroup, onDigest: () => Promise<void>): DigestNodes {
  const send = async (node: string, call: Call): Promise<RpcResponse | undefined> => {
    if (call.kind === 'digest') await onDigest();
    const opened = group.stores.get(IDS.find((id) => addressOf(id) === node) ?? 0);
    if (opened === undefined) return undefined;
    return group.settled(group.ask(opened, call));
  };
  return { reachable: IDS.map(addressOf), silent: [], send };
}

async function started(seed: number): Promise<StoreGroup> {
  const group = await startGroup(seed);
  for (let i = 0; i < 80; i++) await group.put(`k${i}`, `${i}${LONG}`, i % 4 === 0 ? 300_000 : 0);
  return group;
}

const textOf = (families: FamilyTotals | undefined): string =>
  families === undefined ? '-' : digestText(sumOfFamilies(families));

const compare = (group: StoreGroup, asOf?: number, onDigest = () => Promise.resolve()) =>
  digestRegions(group.clock, nodesOf(group, onDigest), { asOf });

/** Changes the last row on one store. */
async function corrupt(group: StoreGroup, storeId: number): Promise<void> {
  const { db } = group.stores.get(storeId) as { db: { db: Db } };
  // A follower learns of the last commit only with the next tick.
  await group.until(() => [...db.db.versions('k79')].length > 0);
  await db.db.put('k79', 'changed', { version: [...db.db.versions('k79')][0]?.version ?? 0 });
}

async function differingStores(group: StoreGroup, nodes: DigestNodes): Promise<number[]> {
  // Nothing else advances the time while the comparison waits for a silent node.
  const clock = Object.assign(Object.create(null) as typeof group.clock, {
    nowMs: () => group.clock.nowMs(),
    monotonicMs: () => group.clock.monotonicMs(),
    sleep: (ms: number) => group.pass(10 * ms),
  });
  const { replicas } = await digestRegions(clock, nodes, {});
  return replicas.filter((one) => one.difference !== undefined).map(({ storeId }) => storeId);
}

describe('digests of a cluster', () => {
  it('equal those of the underlying databases, at a snapshot before later writes', async () => {
    await using group = await started(1);
    // A follower learns of the last commit only with the next tick.
    await group.until(() => [...group.stores.values()].every(({ db }) => [...db.db.versions('k79')].length > 0));
    const asOf = group.clock.nowMs() + 1e6;
    const expected = await Promise.all(
      [...group.stores.values()].map(async ({ db }) =>
        textOf(await digestDatabase(db.db, asOf, () => Promise.resolve())),
      ),
    );
    let writes = 0;
    const found = await compare(group, asOf, async () => {
      await group.put(`k${writes++}`, 'later');
    });
    expect(found).toMatchObject({ asOf, isOneSnapshot: true });
    expect(found.replicas.map((one) => one.storeId).sort()).toEqual([1, 2, 3]);
    expect([textOf(found.families), ...found.replicas.map((one) => textOf(one.families))]).toEqual(
      Array.from({ length: 4 }, () => expected[0]),
    );
    expect(found.families?.default.rows).toBe(60);
    expect(writes).toBeGreaterThan(3);
  });

  it('continue at a later snapshot if old versions are gone, and still find differences', async () => {
    await using group = await started(2);
    const leader = group.leader()?.store.options.storeId ?? 0;
    const follower = IDS.find((id) => id !== leader) as number;
    await corrupt(group, follower);
    let [calls, writes] = [0, 0];
    const found = await compare(group, undefined, async () => {
      // Two pages of all three.
      if (++calls % 3 !== 0 || calls > 6) return;
      await group.pass(500_000);
      await group.put(`k${writes++}`, `${writes}${LONG}`);
    });
    expect(found.isOneSnapshot).toBe(false);
    const differences = found.replicas.map(({ storeId, difference }) => {
      return [storeId, difference?.start && Buffer.from(difference.start).toString()];
    });
    expect(Object.fromEntries(differences)).toEqual({
      ...Object.fromEntries(IDS.map((id) => [id, undefined])),
      [follower]: 'k79',
    });
  });

  it('report no difference for a write that is newer than the snapshot, but older than its time', async () => {
    await using group = await started(4);
    const nodes = nodesOf(group, () => Promise.resolve());
    let digests = 0;
    const send: DigestNodes['send'] = async (node, call) => {
      if (call.kind === 'digest' && ++digests === 2) {
        await group.put('a', 'later');
        // The followers learn of the commit with the next tick.
        await group.pass(1000);
      }
      const response = await nodes.send(node, call);
      if (response?.result?.kind !== 'get') return response;
      // The time of a snapshot is ahead of the next version if PD's clock lags, or a write in flight already has its
      // timestamp.
      const { at } = response.result;
      return {
        ...response,
        result: { ...response.result, at: { ...at, timeMs: at.timeMs + 5000 } },
      };
    };
    const { replicas, isOneSnapshot } = await digestRegions(group.clock, { ...nodes, send }, {});
    expect(isOneSnapshot).toBe(true);
    expect(replicas.map(({ difference }) => difference)).toEqual(IDS.map(() => undefined));
    expect(replicas.map(({ families }) => families.default.rows)).toEqual([81, 81, 81]);
  });

  it.each([
    'overwritten',
    'overwritten while the snapshot becomes old',
    'unreadable',
    'leaderless',
    'on a store that has already failed',
    'on the only store that has not failed',
  ])('still report a row that is %s when its difference is to be confirmed', async (event) => {
    await using group = await started(5);
    const follower = IDS.find((id) => id !== group.leader()?.store.options.storeId) as number;
    await corrupt(group, follower);
    const nodes = nodesOf(group, () => Promise.resolve());
    let [snapshots, hasFailed] = [0, false];
    const send: DigestNodes['send'] = async (node, call) => {
      if (call.kind === 'get' && ++snapshots === 2) {
        await group.put('k79', 'later');
        if (event.endsWith('old')) await group.pass(421_000);
      }
      // The stores fail after the column family of the row has been compared.
      hasFailed ||= event.endsWith('failed') && call.kind === 'digest' && call.family !== FAMILY_DEFAULT;
      const isFollower = node === addressOf(follower);
      const isFailing = event.includes('only') ? !isFollower && call.kind === 'digest' : isFollower;
      if (hasFailed && isFailing) return undefined;
      const isSilent = event === 'leaderless' || (event === 'unreadable' && isFollower);
      return snapshots > 1 && isSilent ? undefined : nodes.send(node, call);
    };
    expect(await differingStores(group, { ...nodes, send })).toEqual([follower]);
  });

  it('are not refuted by a replica that has missed the differing page', async () => {
    await using group = await started(5);
    const leader = group.leader()!.store.options.storeId;
    const [absent, other] = IDS.filter((id) => id !== leader);
    await corrupt(group, leader);
    const nodes = nodesOf(group, () => Promise.resolve());
    let [snapshots, hasFailed] = [0, false];
    const send: DigestNodes['send'] = async (node, call) => {
      if (call.kind === 'get' && ++snapshots === 2) await group.put('other', 'later');
      hasFailed ||= call.kind === 'digest' && call.family !== FAMILY_DEFAULT;
      const isSilent = node === addressOf(absent!) ? snapshots === 1 : hasFailed && node === addressOf(leader);
      return call.kind === 'digest' && isSilent ? undefined : nodes.send(node, call);
    };
    // In a tie, the leader counts as the reference.
    expect(await differingStores(group, { ...nodes, send })).toEqual([other]);
  });

  it.each([
    ['split', { rangeVersion: 100 }],
    ['merged into another', { rangeVersion: 100, regionId: 2 }],
  ])('compare a region again if it is %s before a difference is confirmed', async (_, change) => {
    await using group = await started(5);
    await corrupt(group, IDS[0]);
    const nodes = nodesOf(group, () => Promise.resolve());
    let snapshots = 0;
    const send: DigestNodes['send'] = async (node, call) => {
      if (call.kind === 'get' && ++snapshots === 2) await group.put('other', 'later');
      const response = await nodes.send(node, call);
      if (snapshots < 2 || response?.result?.kind !== 'status') return response;
      const { status } = response.result;
      const regions = status.regions.map((region) => ({ ...region, ...change }));
      return { ...response, result: { ...response.result, status: { ...status, regions } } };
    };
    expect(await differingStores(group, { ...nodes, send })).toEqual([IDS[0]]);
    // The second snapshot has shown the change, and the third one belongs to the new comparison.
    expect(snapshots).toBeGreaterThan(2);
  });

  it('are refused for a time that is too long ago', async () => {
    await using group = await started(3);
    const asOf = group.clock.nowMs();
    await group.pass(1000);
    await group.put('k', 'later');
    await group.pass(700_000);
    await expect(compare(group, asOf)).rejects.toMatchObject({ code: 'NOKV_CHANGED' });
  });
});
