/** A replica that needs truncated log entries receives a Raft snapshot, while the others keep serving. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { IoError } from '../../../../src/base/errors.js';
import { problemOf } from '../../../../src/cluster/raftstore/inspect/store-status.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import type { ClusterDb } from '../../../../src/engine/region/cluster-db.js';
import { IS_FULL } from '../../../support/depth.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS, startGroup, type StoreGroup } from '../store-group.js';

const LIMITS = { limits: { keptBytes: 2000, keptBytesMax: 4000 } };
const KEYS = Array.from({ length: 60 }, (_, i) => `k${i}`);

async function fill(group: StoreGroup, round: string): Promise<void> {
  for (const key of KEYS) expect((await group.put(key, round.padEnd(200, '.'))).outcome).toBe('done');
}

/** Reads the rows directly from the engine of one store. */
function rowsOf(group: StoreGroup, storeId: number): (string | undefined)[] {
  const reader = group.stores.get(storeId)?.db.reader;
  return KEYS.map((key) => {
    const value = reader?.get(FAMILY_DEFAULT, utf8(key), 0);
    return value === undefined ? undefined : new TextDecoder().decode(value).replace(/\.+$/, '');
  });
}

const appliedOf = (group: StoreGroup, storeId: number): number =>
  [...(group.stores.get(storeId)?.store.peers ?? [])][0]?.region.applied ?? 0;

const eventsOf = (group: StoreGroup, storeId: number): string[] =>
  (group.logs.get(storeId)?.lines ?? []).map(({ event }) => event);

async function followerBehind(seed: number): Promise<{ group: StoreGroup; behind: number }> {
  const group = await startGroup(seed, LIMITS);
  onTestFinished(() => group.closeAll());
  await fill(group, 'first');
  const leader = group.leader()?.store.options.storeId;
  const behind = IDS.find((id) => id !== leader) as number;
  group.cutOff.add(behind);
  await fill(group, 'second');
  await fill(group, 'third');
  return { group, behind };
}

const leaderOf = (group: StoreGroup): number => group.leader()?.store.options.storeId as number;

/** Restarts one store after a power loss, and requires that all stores get all rows. */
async function expectToCatchUp(group: StoreGroup, victim: number, seed: number): Promise<void> {
  group.kill(victim, seed);
  await group.start(victim);
  await group.put('k0', 'later');
  await group.until(() => IDS.every((id) => rowsOf(group, id)[0] === 'later'), 600);
  const rows = ['later', ...KEYS.slice(1).map(() => 'third')];
  for (const id of IDS) expect(rowsOf(group, id), `store ${id}`).toEqual(rows);
}

describe('a replica that lags behind the truncated log', () => {
  it('catches up from a snapshot, and then follows the log', async () => {
    const { group, behind } = await followerBehind(1);
    group.cutOff.clear();
    await group.put('k0', 'later');
    const [other] = IDS.filter((id) => id !== behind) as [number];
    await group.until(() => appliedOf(group, behind) >= appliedOf(group, other));
    expect(eventsOf(group, behind)).toContain('snapshot installed');
    expect(rowsOf(group, behind)).toEqual(['later', ...KEYS.slice(1).map(() => 'third')]);
    await group.put('k1', 'after');
    await group.until(() => rowsOf(group, behind)[1] === 'after');
    await group.closeAll();
    await group.startAll(false);
    await group.put('k2', 'reopened');
    await group.until(() => rowsOf(group, behind)[2] === 'reopened');
  });

  it('gets a snapshot whose index matches its rows, while the engine delays an acknowledgement', async () => {
    const { group, behind } = await followerBehind(1);
    const leader = leaderOf(group);
    await group.until(() => rowsOf(group, leader).at(-1) === 'third');
    const { db } = group.leader()?.db as ClusterDb;
    const commit = db.commit.bind(db);
    let acknowledge = (): void => undefined;
    const acknowledged = new Promise<void>((resolve) => (acknowledge = resolve));
    db.commit = (operations, durability) => commit(operations, durability).then(() => acknowledged);
    const before = appliedOf(group, leader);
    await group.put('k0', 'later');
    await group.until(() => rowsOf(group, leader)[0] === 'later');
    group.cutOff.clear();
    await group.until(() => eventsOf(group, behind).includes('snapshot installed'));
    const [replica] = [...(group.stores.get(behind)?.store.peers ?? [])];
    const found = [rowsOf(group, behind)[0], replica?.region.origin, appliedOf(group, leader)];
    acknowledge();
    expect(found).toEqual(['later', before + 1, before]);
    await group.put('k1', 'after');
    await group.until(() => IDS.every((id) => rowsOf(group, id)[1] === 'after'));
  });

  it('gets another snapshot if the export fails before the offer is sent', async () => {
    const { group, behind } = await followerBehind(1);
    const db = group.leader()?.db as ClusterDb;
    db.beginExport = () => {
      Reflect.deleteProperty(db, 'beginExport');
      return Promise.reject(new IoError({ op: 'open', path: '00092.wal', errno: 'EMFILE' }));
    };
    group.cutOff.clear();
    await group.until(() => eventsOf(group, behind).includes('snapshot installed'));
    expect(Object.hasOwn(db, 'beginExport')).toBe(false);
  });

  it('reports why its snapshot fails, and installs it once its disk has space again', async () => {
    const { group, behind } = await followerBehind(2);
    const problem = (): string => {
      const [peer] = [...(group.stores.get(behind)?.store.peers ?? [])];
      return peer === undefined ? '' : problemOf(peer);
    };
    const full = group.disks.get(behind)?.injectFault({
      op: 'write',
      path: 'incoming',
      times: Infinity,
      errno: 'ENOSPC',
    });
    group.cutOff.clear();
    await group.put('k0', 'later');
    await group.until(() => problem() !== '');
    expect(problem()).toMatch(/^snapshot failed: .* no space left/);
    full?.cancel();
    await group.until(() => rowsOf(group, behind)[0] === 'later');
    expect(problem()).toBe('');
  });

  it('gets a snapshot although the disks of the others are full', async () => {
    const { group, behind } = await followerBehind(3);
    await group.put('k0', 'later');
    // A leader that alone lacks room would hand over, and the next one would send the snapshot.
    const disks = [...group.disks].flatMap(([id, disk]) => (id === behind ? [] : [disk]));
    for (const disk of disks) disk.setCapacity(disk.usedBytes + 400_000);
    group.cutOff.clear();
    await group.until(() => rowsOf(group, behind)[0] === 'later');
    expect(eventsOf(group, behind)).toContain('snapshot installed');
    expect(group.leader()?.db.hasRoomToSpare).toBe(false);
  });

  it('keeps the entries that another leader sent during a snapshot transfer', async () => {
    // Store 1 keeps a short log, so as leader it offers a snapshot where the others would send entries.
    await using group = await startGroup(20, { limitsOf: new Map([[1, LIMITS.limits]]) });
    await fill(group, 'first');
    const leadBy = async (storeId: number): Promise<void> => {
      const isLeader = (): boolean => group.leader()?.store.options.storeId === storeId;
      for (let i = 0; i < 50 && !isLeader(); i++) {
        await group.until(() => group.leader() !== undefined);
        for (const peer of group.leader()?.store.peers ?? []) peer.giveUpLeadership();
        await group.pass(1000);
      }
      expect(isLeader()).toBe(true);
    };
    await leadBy(1);
    group.cutOff.add(3);
    await fill(group, 'second');
    await fill(group, 'third');
    group.isLost = (note) => note.kind === 'snapshot-chunk';
    group.cutOff.clear();
    await group.pass(2000);
    const behind = appliedOf(group, 3);
    expect(behind).toBeLessThan(appliedOf(group, 1));
    await leadBy(2);
    await group.put('k0', 'later');
    await group.until(() => appliedOf(group, 3) >= appliedOf(group, 2));
    group.isLost = () => false;
    await group.pass(5000);
    expect(eventsOf(group, 3)).not.toContain('snapshot installed');
    expect(rowsOf(group, 3)[0]).toBe('later');
  });

  it.each(['sender', 'receiver'])('restarts the transfer if the %s dies', async (victim) => {
    const { group, behind } = await followerBehind(2);
    let isUnderWay = false;
    group.isLost = (message) => {
      const hasData = message.kind === 'snapshot-chunk' && message.payload.state === 'data';
      isUnderWay ||= hasData;
      return hasData;
    };
    group.cutOff.clear();
    await group.until(() => isUnderWay);
    expect(eventsOf(group, behind)).not.toContain('snapshot installed');
    group.isLost = () => false;
    await expectToCatchUp(group, victim === 'receiver' ? behind : leaderOf(group), 2);
  });

  // The seeds up to 4 strike before the snapshot is installed, and the others afterwards.
  it.each(IS_FULL ? [2, 3, 4, 5, 6, 7, 8, 9] : [6])(
    'catches up whenever the sender or the receiver dies, seed %i',
    async (seed) => {
      const { group, behind } = await followerBehind(seed);
      group.cutOff.clear();
      for (let i = 0; i < seed; i++) await group.pass(10 * seed);
      await expectToCatchUp(group, seed % 2 === 0 ? behind : leaderOf(group), seed);
    },
  );
});
