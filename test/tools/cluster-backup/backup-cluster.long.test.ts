/**
 * A cluster's backup holds exactly the rows of one snapshot, whatever happens to the cluster or the target meanwhile.
 */

import { describe, expect, it } from 'vitest';
import { type ClusterBackupRecord, decodeClusterRecord, readTable } from '../../../src/backup/cluster-backup.js';
import { recordName } from '../../../src/backup/format.js';
import { openTarget } from '../../../src/backup/target/target.js';
import { REPLICATED_SYSTEM_FAMILY } from '../../../src/base/arguments/families.js';
import { NokvError } from '../../../src/base/errors.js';
import type { ObjectStore } from '../../../src/base/object-store.js';
import { Prng } from '../../../src/base/prng.js';
import { openDb } from '../../../src/engine/db.js';
import { FAMILIES } from '../../../src/engine/digest/family-totals.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import { REDIS_EMPTY_KEY } from '../../../src/engine/read/empty-key.js';
import { AdminSession } from '../../../src/library/client/admin/admin-session.js';
import type { ClusterClient } from '../../../src/library/client/index.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import type { ClusterNode } from '../../../src/server/store/node.js';
import { backupCluster, type ClusterBackupOptions } from '../../../src/tools/cluster-backup/backup-cluster.js';
import { SeedHooks } from '../../../src/tools/sim/hooks.js';
import { intercept, keepSecondaryLock, refusal } from '../../library/client/support/intercept.js';
import { patch } from '../../support/patch.js';
import { FOUR_REGIONS, SimulatedCluster, timesOf } from '../../support/simulated-cluster.js';
import { text } from '../../support/utf8.js';

const times = timesOf(200, 10);
const ACCOUNTS = Array.from('abcdefghijklmnopqrstuvwxyz', (letter) => `${letter}-account`);

async function setUp(world: SimulatedCluster) {
  await world.start();
  const [db, env] = [await world.connect(), world.clientEnv()];
  const cluster = await world.settled(reachCluster(env, world.addresses));
  const store = await openTarget(env, '/backups');
  const backup = (options: ClusterBackupOptions = {}) =>
    world.settled(backupCluster(env, cluster, store, options), 200_000);
  /** Ingests a backup into an embedded database, and returns its rows. */
  const restored = async (id: number): Promise<Map<string, [string, number]>> => {
    const local = world.clientEnv();
    const copy = await openDb(local, '/copy', {});
    local.fs.makeDirectory('/in');
    for (const [i, table] of (await readClusterRecord(store, id)).tables.entries()) {
      const bytes = await readTable(store, table);
      if (table.family === FAMILY_REPLICATED_SYSTEM) continue;
      const file = local.fs.open(`/in/${i}.sst`, 'create');
      file.write(bytes, 0, bytes.length, 0);
      file.close();
      await copy.ingest([file.path]);
    }
    const rows = new Map<string, [string, number]>();
    for (const columnFamily of FAMILIES) {
      const cursor = copy.iterator({ columnFamily });
      for (let isThere = cursor.first(); isThere; isThere = cursor.next()) {
        rows.set(`${columnFamily} ${text(cursor.key)}`, [text(cursor.value) ?? '', cursor.expiresAt]);
      }
      cursor.close();
    }
    await copy.close();
    return rows;
  };
  const objects = async (): Promise<string[]> => (await world.settled(store.list('tables/'))).map(({ name }) => name);
  return {
    db,
    env,
    cluster,
    store,
    backup,
    objects,
    rowsOf: (id: number) => world.settled(restored(id)),
  };
}

async function transfer(db: ClusterClient, random: Prng): Promise<void> {
  const [from, to] = [ACCOUNTS[random.below(13)] as string, ACCOUNTS[13 + random.below(13)] as string];
  await db.transaction(async (txn) => {
    const [a, b] = await txn.getMany([from, to]);
    txn.put(from, String(Number(text(a)) - 1));
    txn.put(to, String(Number(text(b)) + 1));
  });
}

describe('backupCluster', () => {
  it.each([
    ['reads from another replica', [1, 2, 3]],
    ['fails without one', [1]],
  ])('reads a corrupt block, and %s', async (_, storeIds) => {
    const world = new SimulatedCluster({ seed: 7, stores: storeIds, times });
    const { db, backup, objects } = await setUp(world);
    await world.settled(db.batch(ACCOUNTS.map((key) => ({ type: 'put', key, value: key.repeat(9) }))));
    const storeId = world.leader() || 1;
    await world.settled((world.nodes.get(storeId) as ClusterNode).db.db.flush());
    const fs = world.machine(storeId).disk;
    for (const name of fs.list('/store').filter((one) => one.endsWith('.sst'))) {
      const file = fs.open(`/store/${name}`, 'update');
      file.write(Buffer.from('corrupt'), 0, 7, 100);
      file.close();
    }
    if (storeIds.length > 1) {
      expect(await backup()).toMatchObject({ rows: ACCOUNTS.length });
      return;
    }
    await expect(backup()).rejects.toMatchObject({ code: 'NOKV_CORRUPTION' });
    expect(await objects()).toEqual([]);
  });

  it('reads one snapshot through splits, restarts, transfers and the end of the history window', async () => {
    const world = new SimulatedCluster({ seed: 5, times, regionBytes: 100_000 });
    world.world.simulation = new SeedHooks({ historyMs: 20_000 }, new Prng(1));
    const { db, backup, rowsOf } = await setUp(world);
    const expected = new Map<string, [string, number]>();
    const rows = ACCOUNTS.flatMap((key) => [
      { type: 'put', key, value: '100' } as const,
      { type: 'put', key: `${key}-filler`, value: key.repeat(100) } as const,
    ]);
    await world.settled(db.batch(rows));
    for (const { key, value } of rows) expected.set(`default ${key}`, [value, 0]);

    let isOver = false;
    const random = new Prng(2);
    const disturb = async (): Promise<void> => {
      for (let round = 0, storeId = 0; !isOver; round++) {
        await transfer(db, random).catch(() => undefined);
        const key = `${ACCOUNTS[round % 26]}-later-${round}`;
        await db.put(key, new Uint8Array(8_000)).catch(() => undefined);
        if (round === 5 || round === 35) world.kill((storeId = world.leader() || 1));
        if (round === 10 || round === 40) await world.startStore(storeId);
        // A memtable of this size has too few samples for a split key.
        if (round === 20) for (const node of world.nodes.values()) await node.db.db.flush();
        await world.nap(600);
      }
    };
    let snapshots = 0;
    const onSnapshot = (): void => void (++snapshots === 1 && disturb());
    const record = await backup({ tableBytes: 1_000, bytesPerSecond: 1_000, onSnapshot });
    isOver = true;
    expect(snapshots).toBe(1);
    expect(world.regions()).toBeGreaterThan(1);
    expect(await rowsOf(record.id)).toEqual(expected);
    expect(record).toMatchObject({ id: 1, clusterId: 'c-1', rows: expected.size });

    const later = await rowsOf((await backup()).id);
    const balances = ACCOUNTS.map((key) => Number(later.get(`default ${key}`)?.[0]));
    expect(balances.reduce((sum, one) => sum + one)).toBe(2_600);
    expect(balances).not.toEqual(ACCOUNTS.map(() => 100));
  });

  it('holds all families, resolves locks, and survives the failures of PD, regions and the target', async () => {
    const world = new SimulatedCluster({ seed: 6, cuts: FOUR_REGIONS, stores: [1], times });
    const { db, env, cluster, store, backup, objects, rowsOf } = await setUp(world);
    expect(await backup()).toMatchObject({ id: 1, rows: 0, tables: [], ranges: { length: 4 } });

    const expiresAt = Math.floor(env.clock.nowMs()) + 86_400_000;
    await world.settled(db.put('h', 'lock family', { columnFamily: 'lock', expiresAt }));
    await world.settled(db.put('', 'write family', { columnFamily: 'write' }));
    await world.settled(db.put('expired', 'x', { ttlMs: 1 }));
    await world.settled(db.put('deleted', 'x').then(() => db.del('deleted')));
    await world.settled(db.put(REDIS_EMPTY_KEY, 'empty', { columnFamily: REPLICATED_SYSTEM_FAMILY }));
    await world.settled(db.put('other note', 'x', { columnFamily: REPLICATED_SYSTEM_FAMILY }));
    keepSecondaryLock('z');
    await world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value: 'both' }))));
    expect(world.oldestLock()).not.toBe(0);

    // The backup waits for PD for longer than the client's timeout.
    world.kill('pd');
    const retries: string[] = [];
    void world.nap(15_000).then(() => world.startPd());
    const second = await backup({ onRetry: ({ code }) => retries.push(code) });
    expect(retries).toEqual(['NOKV_TIMEOUT']);
    const expected = new Map([
      ['default a', ['both', 0]],
      ['default z', ['both', 0]],
      ['lock h', ['lock family', expiresAt]],
      ['write ', ['write family', 0]],
    ]);
    expect(await rowsOf(2)).toEqual(expected);
    expect(second.rows).toBe(5);
    expect(second.tables.at(-1)).toMatchObject({
      family: FAMILY_REPLICATED_SYSTEM,
      rows: 1,
      first: REDIS_EMPTY_KEY,
    });
    expect(second.tables.map(({ earliestExpiry }) => earliestExpiry)).toContain(expiresAt);
    expect(await world.settled(readClusterRecord(store, 2))).toEqual(second);
    const kept = await objects();

    // A full target, an abort and a refused snapshot leave nothing behind.
    let puts = 0;
    const undo = patch(store, 'put', (original) => (name, bytes, signal) => {
      if (++puts < 3) return original.call(store, name, bytes, signal);
      return Promise.reject(new NokvError('NOKV_NO_SPACE', 'full'));
    });
    await expect(backup()).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    undo();
    const stop = new AbortController();
    const onProgress = (bytes: number): void => {
      if (bytes > 0) stop.abort(new Error('stop'));
    };
    await expect(backup({ signal: stop.signal, onProgress })).rejects.toThrow('stop');
    let refusals = Infinity;
    intercept((call, handle) =>
      call.kind === 'backup' && text(call.start) === 't' && refusals-- > 0 ? refusal('NOKV_CHANGED') : handle(),
    );
    await expect(backup()).rejects.toMatchObject({ code: 'NOKV_HISTORY_GONE' });
    expect(await objects()).toEqual(kept);

    // A new snapshot replaces one that a region has refused, and the tables of a killed run are deleted.
    refusals = 1;
    await world.settled(store.put('tables/0123/000001.sst', new Uint8Array(1)));
    await world.settled(store.put('tables/notes.txt', new Uint8Array(1)));
    const snapshots: number[] = [];
    const third = await backup({ onSnapshot: ({ at }) => void snapshots.push(at.version) });
    expect(third).toMatchObject({ id: 3, digest: second.digest, timestamp: snapshots[1] });
    const added = third.tables.map(({ name }) => name);
    expect(await objects()).toEqual([...kept, ...added, 'tables/notes.txt'].sort());

    // A recovery may have taken back writes that the earlier tables have.
    snapshots.length = 0;
    const session = new AdminSession(env, world.addresses, {});
    const merge = { ...cluster.nodes.record, bannedStores: [9] };
    const fourth = await backup({
      onSnapshot: async ({ at }) => {
        snapshots.push(at.version);
        for (const address of world.addresses) await session.send(address, { kind: 'record', merge });
      },
    });
    expect(fourth.timestamp).toBe(snapshots[1]);

    const { record } = cluster.nodes;
    for (const [change, hint] of [
      [{ identity: 0 }, 'Start all its nodes'],
      [{ revision: 0 }, 'Start all its nodes'],
      [{ restore: { ...record.restore, value: 7 } }, 'nokv backup restore'],
    ] as const) {
      const changed = { record: { value: { ...record, ...change } } };
      const nodes = Object.create(cluster.nodes, changed) as typeof cluster.nodes;
      const refused = world.settled(backupCluster(env, { ...cluster, nodes }, store));
      await expect(refused).rejects.toHaveProperty('hint', expect.stringContaining(hint));
    }
  });
});

async function readClusterRecord(store: ObjectStore, id: number): Promise<ClusterBackupRecord> {
  const name = recordName(id);
  return { ...decodeClusterRecord((await store.get(name))!, name), id };
}
