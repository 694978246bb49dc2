/** Backups of a workdir in a target that is not a directory, and targets that hold backups of clusters. */

import { describe, expect, it } from 'vitest';
import { encodeClusterRecord, tableName } from '../../src/backup/cluster-backup.js';
import { backupToStore } from '../../src/backup/create-backup.js';
import { recordName } from '../../src/backup/format.js';
import { describeWith, listWith } from '../../src/backup/list-backups.js';
import { chainIds } from '../../src/backup/log/chain.js';
import { endName } from '../../src/backup/log/layout.js';
import { pruneStore, pruneWith } from '../../src/backup/prune-backups.js';
import { chooseSource } from '../../src/backup/restore/restore-source.js';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { DirectoryStore } from '../../src/backup/target/directory-store.js';
import { claimTarget, openTarget } from '../../src/backup/target/target.js';
import { verifyStore, verifyWith } from '../../src/backup/verify-backups.js';
import { crc32Of } from '../../src/base/bytes/crc32.js';
import type { Env } from '../../src/base/env.js';
import type { ObjectStore } from '../../src/base/object-store.js';
import { FAMILY_DEFAULT } from '../../src/engine/key.js';
import { openDb } from '../../src/library/embedded/open.js';
import { SMALL } from '../crash/simulation.js';
import { flip } from '../engine/db-fixture.js';
import { BACKUPS, envOn, openOn, restoredRows, rowsOf } from './backup-fixture.js';
import { drive } from './log/log-fixture.js';

const URL = 's3://bucket/shop';

/** Returns a store over BACKUPS that does not reveal its directory, so that every file is uploaded and downloaded. */
function remoteStore(env: Env): ObjectStore {
  const store = new DirectoryStore(env, BACKUPS);
  return new Proxy(store, {
    get: (_, name: keyof ObjectStore | 'then') => {
      if (name === 'directory' || name === 'rewriteIntervalMs' || name === 'sealing' || name === 'then') {
        return undefined;
      }
      return name === 'location' ? URL : store[name].bind(store);
    },
  });
}

const withS3 = (env: Env): Env => ({ ...env, openS3: () => Promise.resolve(remoteStore(env)) });

/**
 * Adds a backup of the cluster with this identity. Its one table is not a real one, because these commands read only
 * checksums.
 */
async function addClusterBackup(store: ObjectStore, identity: number): Promise<string> {
  const claim = await claimTarget(store);
  const id = claim.nextId;
  const content = new Uint8Array(100).fill(id);
  const totals = { rows: 1, digest: '0000000100000001' };
  const name = tableName(id.toString(16), 1);
  const keys = { family: FAMILY_DEFAULT, first: Uint8Array.of(1), last: Uint8Array.of(1) };
  const table = {
    name,
    ...keys,
    ...totals,
    bytes: 100,
    crc32: crc32Of(content),
    earliestExpiry: 0,
  };
  const ranges = [{ start: undefined, end: undefined }];
  const head = { id, createdMs: id, timestamp: id, clusterId: 'shop', identity };
  await store.put(name, content);
  await store.put(recordName(id), encodeClusterRecord({ ...head, ...totals, ranges, tables: [table] }));
  await claim.release();
  return name;
}

describe('a workdir in an object store', () => {
  it.each([false, true])('is backed up incrementally, and repaired (reader: %s)', async (isReader) => {
    const { db, env } = await openOn();
    const source = isReader ? await openDb(envOn(env.fs, 5), '/db', { ...SMALL, readOnly: true }) : db;
    const backup = () => backupToStore(source.parts, () => source.refresh(), remoteStore(env));
    for (let i = 0; i < 100; i++) await db.put(`k${i}`, String(i).repeat(i % 3 === 0 ? 450 : 9));
    await db.settle();
    const rows = rowsOf(db);
    const first = await backup();
    expect(first).toMatchObject({
      newFiles: first.files,
      copiedBytes: first.bytes,
      linkedBytes: 0,
    });
    expect(await backup()).toMatchObject({ id: 2, files: first.files, newFiles: 0 });
    const name = env.fs.list(`${BACKUPS}/files`).find((one) => !one.endsWith('.sst'));
    flip(env.fs, `${BACKUPS}/files/${name}`, 50, 1);
    const file = `${URL}/files/${name}`;
    expect((await verifyWith(withS3(env), URL)).damage).toMatchObject([{ file, backups: [1, 2] }]);
    await expect(restoreWith(withS3(env), URL, '/new')).rejects.toMatchObject({ file });
    await db.put('later', 'x'.repeat(900));
    expect(await backup()).toMatchObject({ replacedFiles: 1 });
    expect(await restoredRows(env.fs, 1)).toEqual(rows);
    expect(await pruneWith(withS3(env), URL, 1)).toMatchObject({ kept: [3] });
    await restoreWith(withS3(env), URL, '/new');
    const restored = await openDb(envOn(env.fs, 6), '/new', SMALL);
    expect(rowsOf(restored)).toEqual(rowsOf(db));
    for (const one of [restored, source, db]) await one.close();
  });

  it('keeps earlier backups and adds nothing when the target is full', async () => {
    const { db, env } = await openOn();
    const backup = () => backupToStore(db.parts, () => undefined, remoteStore(env));
    await db.put('k', 'v');
    await backup();
    const before = await remoteStore(env).list('');
    for (let i = 0; i < 80; i++) await db.put(`k${i}`, 'x'.repeat(950));
    await db.flush();
    await db.settle();
    env.fs.setCapacity(1 << 30);
    env.fs.setCapacity((1 << 30) - env.fs.freeBytes('/')! + 40_000);
    await expect(backup()).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    expect(await remoteStore(env).list('')).toEqual(before);
    env.fs.setCapacity(undefined);
    await db.close();
  });

  it('needs an asynchronous call, and a known scheme', async () => {
    const env = withS3(envOn());
    expect(() => listWith(env, URL)).toThrow('synchronously');
    await expect(openTarget(env, 'gs://bucket')).rejects.toThrow('Cannot use a gs:// URL');
  });

  it('is not taken for a directory when its URL has lost a slash', async () => {
    const env = withS3(envOn());
    for (const target of ['s3:/bucket/shop', 'S3:bucket']) {
      await expect(openTarget(env, target)).rejects.toThrow('lacks its two slashes');
    }
    expect((await openTarget(env, './s3:/bucket')).directory).toBeDefined();
  });
});

describe('backups of clusters', () => {
  it('are listed, verified and counted by cluster, beside those of a workdir', async () => {
    const { db, env } = await openOn();
    const store = await openTarget(env, BACKUPS);
    const tables = [];
    for (const identity of [7, 7, 7, 7]) tables.push(await addClusterBackup(store, identity));
    expect((await chooseSource(store, {})).backup.id).toBe(4);
    for (const identity of [8, 8]) await addClusterBackup(store, identity);
    await expect(chooseSource(store, {})).rejects.toThrow('several databases');
    await db.backup(BACKUPS);
    await db.close();
    const listed = listWith(env, BACKUPS);
    expect(listed).toMatchObject([1, 1, 1, 1, 2, 2, 3].map((database) => ({ database })));
    expect(listed[0]).toMatchObject({ files: 1, bytes: 100, cluster: { id: 'shop', rows: 1 } });
    expect(await describeWith(env, BACKUPS)).toEqual({ backups: listed });
    flip(env.fs, `${BACKUPS}/${tables[0]}`, 5, 1);
    await store.remove(tables[3]!);
    expect((await verifyStore(env, store)).damage).toMatchObject([
      { what: 'file is not what was backed up', backups: [1] },
      { what: 'file is missing', backups: [4] },
    ]);
    expect(await pruneStore(env, store, 1)).toEqual({
      kept: [3, 4, 6, 7],
      removed: [1, 2, 5],
      removedBytes: 300,
      damaged: [4],
    });
    expect(env.fs.list(`${BACKUPS}/tables`)).toEqual(['3', '6']);
    expect(await pruneStore(env, store, 2, { acrossDatabases: true })).toMatchObject({
      kept: [6, 7],
    });
  });

  it('lose the tables of interrupted runs, but no foreign object, and nothing while a record is unreadable', async () => {
    const env = envOn();
    const store = await openTarget(env, BACKUPS);
    const kept = await addClusterBackup(store, 7);
    for (const name of [tableName('ab', 1), 'tables/notes.txt']) await store.put(name, Uint8Array.of(1));
    env.fs.open(`${BACKUPS}/${tableName('ab', 2)}.tmp`, 'create').close();
    flip(env.fs, `${BACKUPS}/${recordName(1)}`, 30, 1);
    expect(await pruneStore(env, store, 1)).toEqual({ kept: [1], removed: [], removedBytes: 0 });
    flip(env.fs, `${BACKUPS}/${recordName(1)}`, 30, 1);
    expect(await pruneStore(env, store, 1)).toEqual({ kept: [1], removed: [], removedBytes: 1 });
    expect((await store.list('tables/')).map(({ name }) => name)).toEqual([kept, 'tables/notes.txt']);
    expect(env.fs.stat(`${BACKUPS}/tables/ab`)).toBeUndefined();
  });

  it('stay intact if a prune stops after any removal, and are not reported as corrupt if it runs beside a verification', async () => {
    for (let removals = 0; removals < 4; removals++) {
      const env = envOn();
      const store = await openTarget(env, BACKUPS);
      for (const identity of [7, 7, 7]) await addClusterBackup(store, identity);
      let left = removals;
      const failing = Object.assign(new DirectoryStore(env, BACKUPS), {
        remove: (name: string) => (left-- > 0 ? store.remove(name) : Promise.reject(new Error('cut'))),
      });
      await expect(pruneStore(env, failing, 1)).rejects.toThrow('cut');
      expect((await verifyStore(env, store)).damage).toEqual([]);
      const overtaken = Object.assign(new DirectoryStore(env, BACKUPS), {
        list: (folder: string) => pruneStore(env, store, 1).then(() => store.list(folder)),
      });
      expect(await verifyStore(env, overtaken)).toMatchObject({ isSound: true, backups: [3] });
      expect(await store.list('')).toHaveLength(3);
    }
  });
});

it('a change log is listed, verified, and pruned up to the oldest kept backup', async () => {
  const { db, env } = await openOn();
  const follower = await db.followBackup(BACKUPS);
  let lastMs = await drive(env.clock, follower.checkpoint());
  for (let i = 0; i < 4; i++) {
    await db.put(`k${i}`, 'v');
    lastMs = await drive(env.clock, follower.checkpoint());
    if (i < 3) await drive(env.clock, db.backup(BACKUPS));
  }
  const pruned = await pruneWith(env, BACKUPS, 2);
  expect(pruned).toMatchObject({ kept: [3, 4], removedChunks: expect.any(Number) });
  await drive(env.clock, db.close());
  const { backups, log } = await describeWith(env, BACKUPS);
  expect(log?.windows).toHaveLength(1);
  expect(backups[0]).toMatchObject({ createdMs: log?.windows[0]?.fromMs });
  expect(log?.windows[0]?.toMs).toBeGreaterThanOrEqual(lastMs);
  expect(await verifyWith(env, BACKUPS)).toMatchObject({ isSound: true, log: { problems: [] } });
  const objects = await new DirectoryStore(env, BACKUPS).list('log/');
  flip(env.fs, `${BACKUPS}/${objects.findLast(({ name }) => name.endsWith('.chunk'))?.name}`, 10, 1);
  expect(await verifyWith(env, BACKUPS)).toMatchObject({ isSound: false, damage: [] });
  expect(await verifyWith(env, BACKUPS, { id: 4 })).toMatchObject({ isSound: true });
});

it('a verification fails if the target has no complete backup, with or without a change log', async () => {
  const { db, env } = await openOn();
  const store = await openTarget(env, BACKUPS);
  await (await claimTarget(store)).release();
  await expect(verifyStore(env, store)).rejects.toMatchObject({ code: 'NOKV_NOT_FOUND' });
  const follower = await db.followBackup(BACKUPS);
  await drive(env.clock, follower.stop());
  for (const { name } of await store.list('')) if (/\.backup$|\/base-/.test(name)) await store.remove(name);
  await expect(verifyStore(env, store)).rejects.toThrow('nothing can be restored');
});

it('a backup, a follower and a prune delete no file of the user', async () => {
  const { db, env } = await openOn();
  const store = await openTarget(env, BACKUPS);
  await drive(env.clock, (await db.followBackup(BACKUPS)).stop());
  const [chain] = await chainIds(store);
  const folders = ['', 'files/', 'tables/', `log/${chain}/`, `log/${chain}/0000000/`];
  const foreign = folders.flatMap((folder) => [`${folder}notes.txt`, `${folder}draft.tmp`]);
  for (const name of foreign) await store.put(name, Uint8Array.of(1));
  await drive(env.clock, (await db.followBackup(BACKUPS)).stop());
  await store.put(endName(chain as string), Uint8Array.of(1));
  await db.put('k', 'v');
  await drive(env.clock, (await db.followBackup(BACKUPS)).stop());
  await pruneStore(env, store, 1);
  expect(await chainIds(store)).not.toContain(chain);
  expect(foreign.filter((name) => env.fs.stat(`${BACKUPS}/${name}`) === undefined)).toEqual([]);
});
