/** The safe point passes hibernating regions without waking them. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { wallMsOf } from '../../../../src/base/time/timestamp.js';
import type { PeerMessage } from '../../../../src/cluster/rpc/messages/peer.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { MSG_APP } from '../../../../src/raft/core/index.js';
import { utf8 } from '../../../support/utf8.js';
import { addressOf, IDS } from '../store-group.js';
import { TwoRegions } from '../two-regions.js';

interface Scene {
  readonly two: TwoRegions;
  /** A timestamp between the two writes of key `a`. */
  readonly old: number;
  readonly safePoint: number;
  /** The number of Raft messages since the regions began to hibernate. */
  readonly messages: () => number;
}

/** Overwrites a key, lets the regions hibernate, and advances PD's safe point past both writes. */
async function passedBySafePoint(hasIdentity = true): Promise<Scene> {
  const two = await new TwoRegions(1, { hibernateTicks: 20 }).start();
  onTestFinished(() => two.close());
  const { group, pd } = two;
  await two.write('a', '1');
  for (const { cluster } of hasIdentity ? [] : group.stores.values()) {
    vi.spyOn(cluster, 'record', 'get').mockReturnValue({ ...cluster.record, identity: 0 });
  }
  const old = await two.timestamp();
  await two.write('a', '2');
  await two.write('z', '1');
  await group.until(() => IDS.every((id) => [1, 2].every((region) => two.peerOn(id, region)!.hibernateUntilMs > 0)));
  await group.pass(500);
  let messages = 0;
  group.isLost = ({ kind }) => {
    if (kind === 'raft') messages++;
    return false;
  };
  const safePoint = await two.timestamp();
  pd.points = { safePoint, released: 0 };
  return { two, old, safePoint, messages: () => messages };
}

/** The safe point in the last report of the leader of region 1. */
const reported = ({ pd }: TwoRegions): number | undefined =>
  pd.reports.flatMap(({ regions }) => regions).findLast(({ regionId, role }) => regionId === 1 && role === 'leader')
    ?.safePoint;

describe('a hibernating region', () => {
  it('reports the safe point and loses its history without a Raft message', async () => {
    const { two, safePoint, messages } = await passedBySafePoint();
    await two.group.until(() => reported(two) === safePoint);
    two.pd.points = { safePoint, released: safePoint };
    await two.group.pass(100_000);
    await two.compactAll();
    for (const { db } of two.group.stores.values()) {
      const rows = [...db.db.storedEntries()].filter(({ family }) => family === FAMILY_DEFAULT);
      expect(rows).toHaveLength(2);
    }
    expect(messages()).toBe(0);
  });

  it('refuses an old transaction, also after a restart of all stores without PD', async () => {
    const { two, old, safePoint } = await passedBySafePoint();
    await two.group.until(() => reported(two) === safePoint);
    const leader = await two.leaderOf(1);
    const follower = two.group.stores.get(IDS.find((id) => id !== leader) ?? 0)!;
    const at = { version: old, timeMs: wallMsOf(old), regionId: 0 };
    const digest = {
      kind: 'digest',
      family: FAMILY_DEFAULT,
      start: undefined,
      end: utf8('b'),
      rowsMax: 9,
      applied: 0,
      at,
    } as const;
    expect((await two.group.ask(follower, digest)).failure?.code).toBe('NOKV_CHANGED');
    expect(await two.lock(two.transaction(old, 'b'), 'b', 'x')).toBe('NOKV_CONFLICT');
    expect(await two.read('a', old)).toBe('NOKV_CONFLICT');
    // Region 2 has not woken, and the restarted stores never receive the safe point again.
    two.pd.points = { safePoint: 0, released: 0 };
    for (const id of IDS) two.group.kill(id, id);
    await two.group.startAll(false);
    expect(await two.lock(two.transaction(old, 'y'), 'y', 'x')).toBe('NOKV_CONFLICT');
    expect([await two.read('a'), await two.write('z', '2')]).toEqual(['2', 'done']);
  });

  it('wakes and records the safe point if a follower does not confirm it', async () => {
    const { two, safePoint } = await passedBySafePoint();
    const leader = await two.leaderOf(1);
    two.group.kill(IDS.find((id) => id !== leader) ?? 0);
    await two.group.pass(10_000);
    expect(reported(two)).toBe(0);
    await two.group.until(() => reported(two) === safePoint, 1_000);
    expect(two.peerOn(leader, 1)?.region.safePoint).toBe(safePoint);
  });

  it('records the safe point, and stores no floor, on a store without an identity', async () => {
    const { two, safePoint } = await passedBySafePoint(false);
    await two.group.pass(10_000);
    expect(two.peerOn(1, 1)?.region.safePoint).toBe(safePoint);
    expect(two.group.stores.get(1)?.regions.floor.value).toBe(0);
  });
});

/** Store 1 leads region 1. Store 3 is cut off, and further behind than the log reaches. */
async function withStoreBehind(): Promise<TwoRegions> {
  const two = await new TwoRegions(1, { limits: { keptBytes: 2000, keptBytesMax: 4000 } }).start();
  await two.lead(1, 1);
  two.group.cutOff.add(3);
  for (let i = 0; i < 60; i++) await two.write(`a${i}`, 'x'.repeat(200));
  return two;
}

const isAppend = (note: PeerMessage): boolean => note.kind === 'raft' && note.envelope.message.type === MSG_APP;

describe('a leader that cannot record the floor without a follower', () => {
  it('sends that voter its snapshot first', async () => {
    await using two = await withStoreBehind();
    const { group, pd } = two;
    // Store 3 answers again, but gets no snapshot until the floor has risen.
    group.isLost = ({ kind }) => kind === 'pull';
    group.cutOff.clear();
    await group.pass(1_000);
    group.kill(2, 1);
    pd.points = { safePoint: await two.timestamp(), released: 0 };
    await group.pass(30_000);
    group.isLost = () => false;
    await group.until(() => two.peerOn(3, 1)?.region.safePoint === pd.points.safePoint, 1_000);
    expect(await two.write('a', 'new')).toBe('done');
  });

  it('sends an outgoing voter of a joint configuration its snapshot', async () => {
    await using two = await withStoreBehind();
    const { group, pd } = two;
    // Store 4 replaces store 3. Store 2 dies before it gets the entry that leaves the joint configuration.
    await group.join(4);
    const peerId = await two.join(4, 1);
    const isJoint = (): boolean => two.peerOn(1, 1)!.region.confState.votersOutgoing.length > 0;
    group.isLost = (note) => isAppend(note) && isJoint();
    const address = addressOf(4);
    await group.do({ kind: 'members', isAdded: true, storeId: 4, peerId, address, replaces: 3 });
    await group.until(isJoint);
    group.cutOff.clear();
    group.kill(2, 1);
    group.isLost = ({ kind }) => kind === 'pull';
    pd.points = { safePoint: await two.timestamp(), released: 0 };
    await group.pass(30_000);
    expect(isJoint()).toBe(true);
    group.isLost = () => false;
    await group.until(() => two.peerOn(4, 1)?.region.safePoint === pd.points.safePoint, 1_000);
    expect(await two.write('a', 'new')).toBe('done');
  });

  it('does not let that voter serve history that the snapshot lacks', async () => {
    await using two = await withStoreBehind();
    const { group, pd } = two;
    group.kill(3);
    await two.write('b', '1');
    await group.pass(100);
    const timeMs = wallMsOf(await two.timestamp());
    await group.pass(100);
    await two.write('b', '2');
    const safePoint = await two.timestamp();
    // Store 2 acknowledges the safe point, but never learns that the entry is committed.
    const hasRecorded = (): boolean => two.peerOn(1, 1)?.region.safePoint === safePoint;
    const index = two.peerOn(1, 1)!.log.lastIndex();
    group.isLost = (note) => note.kind === 'raft' && (note.envelope.message.commit > index || hasRecorded());
    pd.points = { safePoint, released: 0 };
    await group.until(hasRecorded);
    // A report of store 1 at this point lets PD release the safe point.
    expect(two.peerOn(1, 1)?.isLeader).toBe(true);
    group.kill(1);
    pd.points = { safePoint, released: safePoint };
    await group.until(() => group.stores.get(2)?.regions.floor.value === safePoint);
    // Store 3 returns, elects store 2 and installs its snapshot. The entries after the snapshot are delayed.
    group.isLost = (note) => isAppend(note) && two.peerOn(3, 1)!.region.applied >= index;
    group.cutOff.clear();
    await group.start(3);
    await group.until(() => two.peerOn(3, 1)!.region.applied >= index);
    const at = { version: 0, timeMs, regionId: 1 };
    const get = {
      kind: 'get',
      family: FAMILY_DEFAULT,
      keys: [utf8('b')],
      bytesMax: 99,
      at,
    } as const;
    const { result, failure } = await group.ask(group.stores.get(3)!, get);
    expect(failure?.code ?? result).toBe('NOKV_NOT_LEADER');
    group.isLost = () => false;
    expect(await two.write('a', 'new')).toBe('done');
  });
});

const TTL_MS = 20_000;

/**
 * Lets the rows expire, and passes their expiry with the floor. The stores in `killed` die before they can compact, and
 * store 3 compacts.
 */
async function collectOnStore3(two: TwoRegions, killed: readonly number[] = []): Promise<void> {
  const { group, pd } = two;
  await group.pass(TTL_MS + 1_000);
  const safePoint = await two.timestamp();
  pd.points = { safePoint, released: 0 };
  const floorOf = (id: number): number => group.stores.get(id)!.regions.floor.value;
  await group.until(() => IDS.every((id) => floorOf(id) === safePoint), 1_000);
  for (const id of killed) group.kill(id);
  pd.points = { safePoint, released: safePoint };
  const { db, regions } = group.stores.get(3)!;
  await group.until(() => regions.gcSafePoint === safePoint, 1_000);
  await group.pass(1_000);
  let isDone = false;
  void db.db.flush().then(() => db.db.compact().then(() => (isDone = true)));
  await group.until(() => isDone);
  expect(wallMsOf(safePoint)).toBeGreaterThan(two.peerOn(3, 1)!.region.nowMs);
  expect([...db.db.storedEntries()].filter(({ family }) => family === FAMILY_DEFAULT)).toEqual([]);
}

describe('a replica that has collected a row which is live at its applied index', () => {
  it('agrees with the others after it has caught up and become the leader', async () => {
    await using two = await new TwoRegions(1).start();
    await two.lead(1, 1);
    await two.lead(2, 1);
    await two.group.put('a', 'expiring', TTL_MS);
    await two.group.put('b', 'expiring', TTL_MS);
    await two.group.pass(500);
    two.group.cutOff.add(3);
    await two.write('b', 'lasting');
    await collectOnStore3(two);
    two.group.cutOff.clear();
    await two.lead(1, 3);
    expect([await two.leaderOf(1), await two.read('a'), await two.read('b')]).toEqual([3, '-', 'lasting']);
  });

  it('makes the row expire for the others, also without PD and with clocks that are behind', async () => {
    await using two = await new TwoRegions(1, { hibernateTicks: 20 }).start();
    const { group, pd } = two;
    await two.lead(1, 1);
    await group.put('a', 'expiring', TTL_MS);
    await collectOnStore3(two, [1, 2]);
    group.kill(3);
    pd.isAway = true;
    group.clock.jumpWall(-3_600_000);
    await group.startAll(false);
    for (const id of [3, 1]) {
      await two.lead(1, id);
      expect([await two.leaderOf(1), await two.read('a')]).toEqual([id, '-']);
    }
  });

  it('makes the row expire for the others if PD sends a safe point but no timestamps', async () => {
    await using two = await new TwoRegions(1).start();
    const { group, pd } = two;
    await two.lead(1, 1);
    await group.put('a', 'expiring', TTL_MS);
    await group.pass(500);
    for (const id of IDS) group.kill(id);
    await group.pass(2 * TTL_MS);
    const safePoint = await two.timestamp();
    pd.timestamps = () => Promise.reject(new Error('PD waits for reports'));
    group.clock.jumpWall(-3_600_000);
    await group.startAll(false);
    await two.lead(1, 3);
    pd.points = { safePoint, released: safePoint };
    const { db, regions } = group.stores.get(3)!;
    await group.until(() => regions.gcSafePoint === safePoint, 1_000);
    await group.pass(1_000);
    let isDone = false;
    void db.db.flush().then(() => db.db.compact().then(() => (isDone = true)));
    await group.until(() => isDone);
    for (const id of [3, 1]) {
      await two.lead(1, id);
      expect([await two.leaderOf(1), await two.read('a')]).toEqual([id, '-']);
    }
  });
});
