/** Collections that lie beside their keys, on simulated clusters and through the tools that move data. */

import { join } from 'node:path';
import { expect, it, vi } from 'vitest';
import { followBackup } from '../../../../src/backup/log/follow-database.js';
import { openBorrowing } from '../../../../src/backup/restore/database-sink.js';
import { restoreWith } from '../../../../src/backup/restore/restore-workdir.js';
import { openTarget } from '../../../../src/backup/target/target.js';
import { familyOf } from '../../../../src/base/arguments/families.js';
import { SILENT_LOG } from '../../../../src/base/env.js';
import { openDb } from '../../../../src/engine/db.js';
import { openInspection } from '../../../../src/engine/inspect/open-inspection.js';
import { Salvage } from '../../../../src/engine/inspect/salvage.js';
import { rangeOf, type RowRange } from '../../../../src/engine/requests.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { ClusterAdmin } from '../../../../src/library/client/admin/cluster-admin.js';
import { reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { byteClientOf } from '../../../../src/library/client/typed/client-view.js';
import { repairWorkdir } from '../../../../src/library/embedded/salvage.js';
import type { Backend, View } from '../../../../src/redis/backend.js';
import { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { HintWriter } from '../../../../src/redis/backend/cluster/hint-writer.js';
import { openEmbeddedBackend } from '../../../../src/redis/backend/embedded/embedded-backend.js';
import { Reaper } from '../../../../src/redis/expiry/reaper.js';
import { dueKey, idOfRow } from '../../../../src/redis/keyspace/parent-rows.js';
import {
  type BoundedSpan,
  DUE_ROWS,
  FIELD_DUE_ROWS,
  LOCAL_ELEMENT_ROWS,
  LOCAL_PARENT_ROWS,
  PARENT_ROWS,
} from '../../../../src/redis/rows/row-keys.js';
import { restoreIntoCluster } from '../../../../src/tools/cluster-backup/restore/restore-cluster.js';
import { ClusterRowSnapshot } from '../../../../src/tools/export/cluster-snapshot.js';
import { withCollections } from '../../../../src/tools/export/export-collections.js';
import { StoreSnapshot } from '../../../../src/tools/export/store-snapshot.js';
import { encodeRow } from '../../../../src/tools/json-lines/row-line.js';
import { digestDatabase } from '../../../../src/tools/migrate/digest-database.js';
import { initWorkdir, rollBackWorkdir } from '../../../../src/tools/migrate/migrate-workdir.js';
import { KeyWriter } from '../../../../src/tools/redis-import/key-writer.js';
import { DamagedCollections } from '../../../../src/tools/repair/damaged-collections.js';
import { ClusterRows } from '../../../../src/tools/row-store/cluster-rows.js';
import { DbRows } from '../../../../src/tools/row-store/db-rows.js';
import { exportedPages } from '../../../../src/tools/row-store/redis-empty-key.js';
import type { RowSnapshot, RowStore } from '../../../../src/tools/row-store/row-store.js';
import { temporaryDirectory } from '../../../env/temp-directory.js';
import { patch } from '../../../support/patch.js';
import { type SimulatedCluster, startCluster, timesOf } from '../../../support/simulated-cluster.js';
import { ENGINE } from '../../../support/simulated-world.js';
import { FollowedWorld } from '../../../tools/cluster-backup/followed-world.js';
import { importChecked } from '../../../tools/import/import-rows.js';
import { countRows, run } from '../../keyspace/keyspace-fixture.js';
import { serve } from '../embedded/backend-fixture.js';

const times = timesOf(250);
const MEMBERS = Array.from({ length: 30 }, (_, i) => `${i}`.padEnd(40, 'm'));
/**
 * The empty key, a key that is a prefix of others, one with the bytes that end a place, and one of the greatest length.
 */
const KEYS = ['', 'a', 'a\0', 'a\0\0\xf8nx', 'a:1', 'z'.repeat(65_535)];

async function gatewayOn(world: SimulatedCluster, addresses = world.addresses) {
  const env = world.clientEnv();
  const cluster = await world.settled(reachCluster(env, addresses));
  const backend = new ClusterBackend(env, cluster);
  return {
    env,
    backend,
    admin: new ClusterAdmin(addresses, { env }),
    redis: (...words: string[]) => world.settled(run(backend, 0, ...words)),
    count: (span: BoundedSpan) => world.settled(countRows(backend, span)),
    reap: () => world.settled(new Reaper(backend, env.clock, env.log).work()),
    exported: async (range: RowRange = {}) => {
      const own = await world.settled(reachCluster(env, addresses));
      return world.settled(exportOf(await world.settled(ClusterRowSnapshot.open(env, own)), range));
    },
  };
}

async function fill(backend: Backend): Promise<void> {
  for (const key of KEYS) await run(backend, 0, 'SADD', key, ...MEMBERS);
  await run(backend, 0, 'RPUSH', 'b', ...MEMBERS, ...MEMBERS);
  await run(backend, 0, 'RENAME', 'b', 'y');
  await run(backend, 0, 'PEXPIREAT', 'y', `${2 ** 42}`);
  await run(backend, 3, 'HSET', 'h', ...MEMBERS);
  await run(backend, 3, 'HPEXPIREAT', 'h', `${2 ** 42}`, 'FIELDS', '1', MEMBERS[0]!);
}

async function contentOf(backend: Backend): Promise<string[]> {
  const sets = KEYS.map((key) => run(backend, 0, 'SMEMBERS', key));
  const others = [run(backend, 0, 'LRANGE', 'y', '0', '-1'), run(backend, 3, 'HGETALL', 'h')];
  return Promise.all([...sets, ...others]);
}

async function expectedContent(): Promise<string[]> {
  const { backend } = await serve();
  await fill(backend);
  return contentOf(backend);
}

async function exportOf(source: RowSnapshot, range: RowRange = {}) {
  const lines: string[] = [];
  for await (const page of withCollections(exportedPages(source, range), range, source)) {
    lines.push(...page.map(encodeRow));
  }
  return lines;
}

const importInto = (store: RowStore, lines: readonly string[]) =>
  importChecked(store, [lines.join('\n')], { isRestart: true });

async function filledCluster(storeIds = [1]) {
  const world = await new FollowedWorld({ cuts: ['g', 't'], stores: storeIds, times }).start();
  const gateway = await gatewayOn(world);
  await world.settled(fill(gateway.backend));
  await world.pass(500);
  return { world, ...gateway };
}

let exportedLines: Promise<string[]> | undefined;
const clusterExport = () => (exportedLines ??= filledCluster().then(({ exported }) => exported()));

it('are hidden from scans, and leave older collections readable', async () => {
  const world = await startCluster({ cuts: ['m'], stores: [1], times });
  const { redis, count, reap } = await gatewayOn(world);
  const owners = async () => [await count(PARENT_ROWS), await count(LOCAL_PARENT_ROWS)];
  // A workdir stores its collections as clusters did before cluster version 2.
  const source = await serve();
  await run(source.backend, 0, 'SADD', 'far', ...MEMBERS);
  await world.settled(
    importInto(new ClusterRows(byteClientOf(await world.connect()), 1), await exportOf(new DbRows(source.db))),
  );
  await redis('SADD', 'far', 'more');
  expect(await owners()).toEqual([1, 0]);
  await redis('COPY', 'far', 'far~');
  await redis('RENAME', 'far~', 'far');
  await reap();
  expect([await owners(), await redis('SCARD', 'far')]).toEqual([[0, 1], '31']);
  await world.pass(2000);
  await reap();
  const db = await world.connect();
  expect((await world.settled(db.scan().take(10))).map(({ key }) => key.length)).toEqual([3]);
});

it('follow their keys through splits, merges and Raft snapshots', async () => {
  const { world, backend, admin, redis, count, reap } = await filledCluster([1, 2, 3]);
  for (const key of ['a\0', 'a\0\0\xf8n\xc0', 'a:1']) await world.settled(admin.split(Buffer.from(key, 'latin1')));
  await world.settled(admin.transferLeader(3, 1));
  await world.settled(admin.removePeer({ region: 3, store: 2, wait: 20_000 }));
  await world.settled(admin.addPeer({ region: 3, store: 2, wait: 20_000 }));
  await world.settled(admin.transferLeader(3, 2));
  await world.settled(admin.merge(2));
  expect(await world.settled(contentOf(backend))).toEqual(await expectedContent());
  const { replicas } = await world.settled(admin.digest());
  expect(replicas.filter(({ difference, problem }) => difference ?? problem)).toEqual([]);

  // The rows of the other keys lie directly around those of this one.
  await redis('DEL', 'a');
  await reap();
  expect([await redis('SCARD', KEYS[3]!), await count(LOCAL_PARENT_ROWS)]).toEqual(['30', 7]);
  expect(await redis('SISMEMBER', KEYS[3]!, MEMBERS[0]!)).toBe('1');
  await redis('FLUSHALL');
  await reap();
  expect([await count(LOCAL_ELEMENT_ROWS), await count(LOCAL_PARENT_ROWS)]).toEqual([0, 0]);
});

it('are cleaned up although their hints were lost', async () => {
  const world = await startCluster({ cuts: 'b c d e f g h i j k'.split(' '), stores: [1], times });
  const { env, backend, redis } = await gatewayOn(world);
  for (const key of ['a', 'y', 'z']) await redis('HSET', key, ...MEMBERS);
  await redis('EXPIRE', 'a', '5');
  await world.pass(500);
  const restore = patch(HintWriter.prototype, 'add', () => () => undefined);
  await redis('PERSIST', 'a');
  await redis('DEL', 'y');
  await redis('HEXPIRE', 'z', '1', 'FIELDS', '1', MEMBERS[0]!);
  restore();
  await world.pass(15_000);
  const counts = () =>
    Promise.all([LOCAL_PARENT_ROWS, DUE_ROWS, FIELD_DUE_ROWS].map((span) => countRows(backend, span)));
  expect(await world.settled(counts())).toEqual([3, 1, 0]);
  const reaper = new Reaper(backend, env.clock, env.log);
  // The round takes two steps over these regions.
  for (let step = 0; step < 2; step++) await world.settled(reaper.work());
  await world.pass(500);
  expect(await world.settled(counts())).toEqual([2, 0, 1]);
  expect(await redis('HLEN', 'a')).toBe('15');
});

it('keep their elements if a stale due row arrives before their parent row, as in an ingest', async () => {
  const world = await startCluster({ stores: [1], times });
  const { backend, redis, count, reap } = await gatewayOn(world);
  await redis('HSET', 'a', ...MEMBERS);
  const elements = await count(LOCAL_ELEMENT_ROWS);
  const [owner] = (await world.settled(backend.listRows(LOCAL_PARENT_ROWS, 1))).keys as [Uint8Array];
  const withoutOwner = (view: View): void => {
    view.deleteRow(owner);
    view.putRow(dueKey(1, idOfRow(owner)), new Uint8Array(0));
  };
  await world.settled(Promise.resolve(backend.update([owner], withoutOwner)));
  await reap();
  await world.pass(500);
  expect([await count(LOCAL_ELEMENT_ROWS), await count(DUE_ROWS)]).toEqual([elements, 0]);
});

it('get the place of their real key when an import builds them under a temporary one', async () => {
  const world = await startCluster({ cuts: ['m'], stores: [1], times });
  const { backend, redis } = await gatewayOn(world);
  const writer = new KeyWriter(backend, false);
  writer.begin({ type: 'key', db: 0, key: Buffer.from('big'), expiresAt: undefined });
  for (let i = 0; i < 3; i++) writer.add({ type: 'hash', name: Buffer.from(`${i}`), value: Buffer.alloc(2 ** 20) });
  writer.end();
  await world.settled(writer.finish());
  const { keys } = await world.settled(backend.listRows(LOCAL_PARENT_ROWS, 10));
  expect(keys.map((key) => Buffer.from(key).includes('pbig\0\0'))).toEqual([true]);
  expect(await redis('HLEN', 'big')).toBe('3');
});

it('pass through a backup and its log into a workdir, and from there into another cluster', async () => {
  const { world, admin, redis, exported } = await filledCluster();
  const follower = await world.follow();
  await world.pass(3000);
  await redis('SADD', 'logged', ...MEMBERS);
  await world.pass(100);
  const at = world.clientEnv().clock.nowMs();
  await world.pass(3000);
  await world.settled(follower.stop());
  const [lines, { families }] = [await exported(), await world.settled(admin.digest())];
  expect(families?.default.rows).toBe(lines.length);
  world.killFollower();
  const { env } = world.machineAt('10.0.3.1').start();
  await world.settled(restoreWith(env, '/backups', '/db', { at }, ENGINE));
  const db = await world.settled(openBorrowing(env, '/db', ENGINE));
  expect(await exportOf(new DbRows(db))).toEqual(lines);
  const digest = digestDatabase(db, env.clock.nowMs(), () => Promise.resolve());
  expect((await world.settled(digest)).default.rows).toBe(lines.length);

  const embedded = await world.settled(openEmbeddedBackend(env, db));
  expect(await world.settled(contentOf(embedded))).toEqual(await expectedContent());
  const second = await world.settled(followBackup(db.parts, '/second'));
  await world.pass(1500);
  await world.settled(run(embedded, 0, 'SADD', 'logged', 'on a workdir'));
  await world.pass(100);
  const later = env.clock.nowMs();
  await world.pass(3000);
  await world.settled(second.stop());
  const { addresses } = await startCluster({
    seed: world,
    stores: [9],
    pdSize: 0,
    clusterId: 'c-2',
    times,
  });
  const store = await world.settled(openTarget(env, '/second'));
  const choice = { stagingDirectory: '/staging', at: later };
  await world.settled(restoreIntoCluster(env, { addresses }, store, choice));
  const restored = await gatewayOn(world, addresses);
  expect(await restored.exported()).toEqual(await exportOf(new DbRows(db)));
  expect(await restored.redis('SISMEMBER', 'logged', 'on a workdir')).toBe('1');
});

it('pass through exports of a cluster, of a key range and of a store, and through imports', async () => {
  const { world, exported } = await filledCluster();
  const [lines, range] = [await exported(), await exported({ gte: 'y', lt: 'z' })];
  const store = await world.settled(StoreSnapshot.open(world.storeEnvs.get(1)!, '/store'));
  expect(await exportOf(store!)).toEqual(lines);

  const other = await startCluster({ seed: 2, cuts: ['m'], stores: [1], times });
  const [gateway, client] = [await gatewayOn(other), await other.connect()];
  const rows = new ClusterRows(byteClientOf(client), 1);
  await other.settled(importInto(rows, lines));
  expect(await gateway.exported()).toEqual(lines);
  expect(await other.settled(contentOf(gateway.backend))).toEqual(await expectedContent());
  await other.settled(importInto(rows, range));
  expect(await gateway.exported()).not.toEqual(lines);
  expect(await other.settled(contentOf(gateway.backend))).toEqual(await expectedContent());

  const { db, env, backend } = await serve();
  await expect(importInto(new DbRows(db), range.slice(0, -1))).rejects.toThrow('lacks elements');
  await importInto(new DbRows(db), range);
  expect([await run(backend, 0, 'LINDEX', 'y', '31'), await countRows(backend, DUE_ROWS)]).toEqual([
    `"${MEMBERS[1]}"`,
    1,
  ]);
  await run(backend, 0, 'DEL', 'y');
  await new Reaper(backend, env.clock, SILENT_LOG).work();
  expect(await countRows(backend, LOCAL_ELEMENT_ROWS)).toBe(0);
});

it('are marked in the export of a corrupt workdir if they may lack elements', async () => {
  const { db, env } = await serve();
  // Without the longest key, the middle of the table holds elements.
  await importInto(
    new DbRows(db),
    (await clusterExport()).filter((line) => line.length < 5000),
  );
  await db.flush();
  await db.close();
  const table = env.fs.join(
    db.workdir,
    env.fs.list(db.workdir).find((name) => name.endsWith('.sst'))!,
  );
  env.fs.rot(table, env.fs.stat(table)!.bytes >> 1, 1);
  const damaged = new DamagedCollections();
  const salvage = new Salvage(openInspection(env, db.workdir, {}), false, damaged.onLoss);
  const scan = (range: RowRange) => [[...salvage.read(rangeOf(familyOf(range), range))]];
  const lines: string[] = [];
  for await (const page of damaged.filter(withCollections(scan({}), {}, { scan }), false)) {
    lines.push(...page.map(encodeRow));
  }
  expect(damaged.found.length).toBeGreaterThan(0);
  await expect(importInto(new DbRows((await serve()).db), lines)).rejects.toThrow('lacks elements');
});

it('survive the migration of a workdir, its rollback, and a repair', async () => {
  const directory = temporaryDirectory();
  const newEnv = () => createNodeEnv({ log: SILENT_LOG });
  const [lines, workdir, out] = [await clusterExport(), join(directory, 'a'), join(directory, 'b')];
  const rows = new DbRows(await openDb(newEnv(), workdir, {}));
  await importInto(rows, lines).finally(() => rows.close());
  await initWorkdir(newEnv, workdir, { clusterId: 'test', storeId: 1, regionId: 1, peerId: 101 });
  const store = (await StoreSnapshot.open(newEnv(), workdir))!;
  expect(await exportOf(store).finally(() => store.close())).toEqual(lines);
  await rollBackWorkdir(newEnv, workdir);
  const { signal } = new AbortController();
  await repairWorkdir(workdir, out, {
    keepDoubtful: false,
    signal,
    onProgress: vi.fn(),
  });
  const repaired = new DbRows(await openDb(newEnv(), out, {}));
  expect(await exportOf(repaired).finally(() => repaired.close())).toEqual(lines);
});
