/** A workdir keeps its format until its owner upgrades it or uses a feature that needs a newer one. */

import { describe, expect, it } from 'vitest';
import { restoreWith } from '../../../src/backup/restore/restore-workdir.js';
import { openDb as openEngine } from '../../../src/engine/db.js';
import { TableWriter } from '../../../src/engine/external/table-writer.js';
import { CLUSTER, writeMode } from '../../../src/engine/files/mode-file.js';
import { openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { FOOTER_BYTES } from '../../../src/engine/sst/format.js';
import { type Db, openDb } from '../../../src/library/embedded/open.js';
import { openEmbeddedBackend } from '../../../src/redis/backend/embedded/embedded-backend.js';
import { encodeHead } from '../../../src/redis/keyspace/head.js';
import { rowKeyOf } from '../../../src/redis/keyspace/row-keys.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { drive } from '../../backup/log/log-fixture.js';
import { createDbEnv, text, WORKDIR } from '../db-fixture.js';
import { diskOf } from './golden-disk.js';

/** The highest format version in the header of any manifest or log: what an older build has to know. */
function formatOf({ fs }: SimEnv, workdir = WORKDIR): number {
  const logs = fs.list(workdir).filter((name) => /^MANIFEST|\.wal$/.test(name));
  return Math.max(...logs.map((name) => fs.readFile(`${workdir}/${name}`)[8] as number));
}

/**
 * The distinct format versions of the segments of fresh values, and the distinct codecs in the footers of the tables.
 */
function filesOf({ fs }: SimEnv): { segments: number[]; codecs: number[] } {
  const bytesOf = (directory: string, ending: string, at: number): number[] => {
    const names = fs.list(directory).filter((name) => name.endsWith(ending));
    return [...new Set(names.map((name) => fs.readFile(`${directory}/${name}`).at(at) as number))].sort();
  };
  return {
    segments: bytesOf(`${WORKDIR}/vlog/bucket-000`, '.vlog', 8),
    codecs: bytesOf(WORKDIR, '.sst', 11 - FOOTER_BYTES),
  };
}

async function ingest(db: Db, env: SimEnv, key: string): Promise<void> {
  const writer = new TableWriter(env, '/in');
  writer.put(key, 'ingested');
  await db.ingest((await writer.finish()).map(({ file }) => file));
}

const FEATURES: Record<string, (db: Db, env: SimEnv) => Promise<unknown>> = {
  'a put of the empty key': (db) => db.put('', 'v'),
  'a delete of the empty key': (db) => db.del(new Uint8Array(0)),
  'a batch with the empty key': (db) => db.batch([{ type: 'put', key: '', value: 'v' }]),
  'a transaction with the empty key': (db) => db.update((txn) => txn.put('', 'v')),
  'a range delete from the empty key': (db) => db.deleteRange('', 'b'),
  'a clear without an end': (db) => db.clear({ gte: 'x', keyEncoding: 'stored' }),
  'a clear in a transaction': (db) => db.update((txn) => txn.clear({ gte: 'x', keyEncoding: 'stored' })),
  'an ingest of the empty key': (db, env) => ingest(db, env, ''),
};

describe('a workdir of format 3', () => {
  it('keeps its format through ordinary work, rewrites of the manifest, a backup and a restore', async () => {
    const env = diskOf('version-3');
    const db = await openDb(env, WORKDIR, { manifestRewriteBytes: 4096 });
    const manifestBefore = db.parts.tree.manifest.fileNumber;
    for (let i = 0; i < 20; i++) {
      await db.put(`k${i}`, 'v'.repeat(3000));
      await db.flush();
    }
    await db.deleteRange('k1', 'k2');
    await db.clear({ prefix: 'k3' });
    await ingest(db, env, 'z');
    await expect(db.put('', 'v', { ifValue: 'other' })).rejects.toThrow();
    await db.compact();
    await db.backup('/backups');
    expect(db.parts.tree.manifest.fileNumber).toBeGreaterThan(manifestBefore);
    await db.close();
    await restoreWith(env, '/backups', '/restored');
    expect([formatOf(env), formatOf(env, '/restored')]).toEqual([3, 3]);
  });

  it.each(Object.entries(FEATURES))('is raised by %s', async (_name, use) => {
    const env = diskOf('version-3');
    const db = await openDb(env, WORKDIR);
    await use(db, env);
    expect(formatOf(env)).toBe(4);
    await db.backup('/backups');
    await db.close();
    await restoreWith(env, '/backups', '/restored');
    expect(formatOf(env, '/restored')).toBe(4);
  });

  it('is raised by upgradeFormat, unless it is opened read-only', async () => {
    const env = diskOf('version-3');
    await (await openDb(env, WORKDIR, { upgradeFormat: true, readOnly: true })).close();
    expect(formatOf(env)).toBe(3);
    const upgrading = createDbEnv(3, env.fs);
    await (await openDb(upgrading, WORKDIR, { upgradeFormat: true })).close();
    await using again = await openDb(createDbEnv(2, env.fs), WORKDIR);
    expect(again.parts.tree.formatVersion).toBe(5);
    expect(text(again.get('key-00'))).toBe('overwritten');
  });

  it('is raised when a cluster node opens it', async () => {
    const env = diskOf('version-3');
    writeMode(env.fs, WORKDIR, { mode: CLUSTER });
    const { db } = await openClusterDb(env, WORKDIR, {});
    expect(formatOf(env)).toBe(4);
    await db.close();
  });

  const key = Buffer.from('k');
  it.each([
    ['a string', key, key, 3],
    ['a collection', key, encodeHead('hash', undefined, key, 1), 4],
    ['a key of database 1', rowKeyOf(1, key), key, 4],
  ])('has the right format after the Redis gateway wrote %s', async (_name, row, value, format) => {
    const env = diskOf('version-3');
    await using db = await openEngine(env, WORKDIR);
    const backend = await openEmbeddedBackend(env, db);
    await backend.update([row], (view) => view.set(row, value, 0));
    expect(formatOf(env)).toBe(format);
    await backend.close();
  });

  it('refuses the write when the format cannot be raised, and takes it later', async () => {
    const env = diskOf('version-3');
    await using db = await openDb(env, WORKDIR);
    await db.settle();
    env.fs.setCapacity(1 << 30);
    env.fs.setCapacity((1 << 30) - (env.fs.freeBytes('/') as number));
    await expect(db.put('', 'v')).rejects.toMatchObject({ code: 'NOKV_NO_SPACE', outcome: 'none' });
    expect([db.has(''), formatOf(env)]).toEqual([false, 3]);
    env.fs.setCapacity(undefined);
    await db.put('', 'v');
    expect(formatOf(env)).toBe(4);
  });
});

describe('a workdir of format 4', () => {
  async function write(db: Db): Promise<void> {
    await db.put('inline', 'i'.repeat(1000));
    await db.put('separated', 's'.repeat(5000));
    await db.flush();
  }
  const recordVersion = ({ fs }: SimEnv): string =>
    Buffer.from(fs.readFile('/backups/000001.backup')).toString('latin1', 0, 13);

  it.each([
    ['auto', [0]],
    ['lz4', [0, 1]],
  ] as const)('keeps its format and its plain values with the compression %s', async (compression, codecs) => {
    const env = diskOf('version-4');
    const db = await openDb(env, WORKDIR, { compression, autoCompaction: false });
    await write(db);
    await db.backup('/backups');
    await db.close();
    await restoreWith(env, '/backups', '/restored');
    expect([formatOf(env), formatOf(env, '/restored')]).toEqual([4, 4]);
    expect(filesOf(env)).toEqual({ segments: [2], codecs });
    expect(recordVersion(env)).toBe('{"version":1,');
  });

  it('is restored with the format that it had at the chosen time', async () => {
    const env = diskOf('version-4');
    const times: number[] = [];
    let seed = 1;
    const newEnv = (): SimEnv => createDbEnv(++seed, env.fs, { clock: env.clock });
    for (const upgradeFormat of [false, true]) {
      const db = await openDb(newEnv(), WORKDIR, { upgradeFormat });
      const follower = await drive(env.clock, db.followBackup('/backups'));
      await db.put('upgraded', String(upgradeFormat));
      times.push(await drive(env.clock, follower.checkpoint()));
      await drive(env.clock, db.close());
    }
    for (const at of times) await restoreWith(newEnv(), '/backups', `/${at}`, { at, id: 1 });
    expect(times.map((at) => formatOf(env, `/${at}`))).toEqual([4, 5]);
  });

  it('compresses new files after an upgrade, and reads the old ones beside them', async () => {
    const env = diskOf('version-4');
    const db = await openDb(env, WORKDIR, { upgradeFormat: true, autoCompaction: false });
    await write(db);
    expect(['', 'key-01', 'large', 'large in the log', 'separated'].map((key) => text(db.get(key)))).toEqual([
      'empty',
      'value 1',
      'L'.repeat(300),
      'M'.repeat(300),
      's'.repeat(5000),
    ]);
    await db.backup('/backups');
    await db.close();
    await restoreWith(env, '/backups', '/restored');
    expect([formatOf(env), formatOf(env, '/restored')]).toEqual([5, 5]);
    expect(filesOf(env)).toEqual({ segments: [2, 3], codecs: [0, 1] });
    expect(recordVersion(env)).toBe('{"version":3,');
  });

  it('is not upgraded by the options of a cluster node', async () => {
    const env = diskOf('version-4');
    writeMode(env.fs, WORKDIR, { mode: CLUSTER });
    await (await openClusterDb(env, WORKDIR, { upgradeFormat: true })).db.close();
    expect(formatOf(env)).toBe(4);
  });
});
