/**
 * The rows of a database that joined a cluster are transferred to another replica, where every read returns the same
 * result.
 */

import { describe, expect, it } from 'vitest';
import { ClosedError } from '../../../src/base/errors.js';
import { SEQ_MAX } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import type { BatchOperation } from '../../../src/engine/batch.js';
import { openDb } from '../../../src/engine/db.js';
import { KIND_DELETE, KIND_PUT } from '../../../src/engine/entry.js';
import { writeMode } from '../../../src/engine/files/mode-file.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM, FAMILY_WRITE, REGION_FAMILIES } from '../../../src/engine/key.js';
import { type ClusterDb, openClusterDb } from '../../../src/engine/region/cluster-db.js';
import type { RegionExport } from '../../../src/engine/region/region-export.js';
import type { SimEnv } from '../../../src/tools/sim/env/sim-env.js';
import { repetitions } from '../../support/depth.js';
import { utf8 } from '../../support/utf8.js';
import { tableOf } from '../../tools/cluster-backup/plain-tables.js';
import { createDbEnv, text, TINY, WORKDIR } from '../db-fixture.js';
import { carry } from './exported-tables.js';

const OPTIONS = { ...TINY, valueThreshold: 200 };
const KEYS = Array.from({ length: 60 }, (_, i) => `k${String(i).padStart(2, '0')}`);
/** This version is above all sequence numbers, as real timestamps are. */
const FIRST_VERSION = 2 ** 40;
/** A time at which every row with an expiry has expired. */
const EVER = 2 ** 50;

/** Creates an application's database of ordinary rows, of which some are deleted and some expire. */
async function embedded(seed: number, random: Prng): Promise<SimEnv> {
  const env = createDbEnv(seed);
  const db = await openDb(env, WORKDIR, OPTIONS);
  for (let i = 0; i < 200; i++) {
    const key = KEYS[random.below(KEYS.length)] as string;
    if (random.chance(1, 5)) await db.del(key);
    else await db.put(key, valueOf(random), random.chance(1, 8) ? { ttlMs: 1000 } : {});
    if (random.chance(1, 60)) await db.deleteRange('k1', 'k3');
    if (random.chance(1, 60)) await db.flush();
  }
  await db.put('other', 'family', { columnFamily: 'write' });
  await db.close();
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  return createDbEnv(seed, env.fs);
}

const valueOf = (random: Prng): string => String(random.u32()).repeat(random.chance(1, 4) ? 40 : 1);

async function writeVersions(db: ClusterDb, random: Prng, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const operations: BatchOperation[] = [];
    for (const key of new Set([random.below(KEYS.length), random.below(KEYS.length)])) {
      const kind = random.chance(1, 5) ? KIND_DELETE : KIND_PUT;
      const value = kind === KIND_DELETE ? new Uint8Array(0) : utf8(valueOf(random));
      const bytes = utf8(KEYS[key]!);
      const version = FIRST_VERSION + i;
      operations.push({ kind, family: FAMILY_DEFAULT, key: bytes, value, expiresAt: 0, version });
    }
    await db.db.commit(operations, 'os');
    if (random.chance(1, 60)) await db.db.flush();
  }
}

function readAll(db: ClusterDb, versions: readonly number[], atMs: number): string[] {
  return versions.flatMap((version) =>
    KEYS.map((key) => {
      const value = db.reader.get(FAMILY_DEFAULT, utf8(key), atMs, version);
      return `${key} at ${version}: ${text(value)}`;
    }),
  );
}

describe('rows of a replica', () => {
  it('include every family of a region, with locks and commit records', async () => {
    const [here, there] = [createDbEnv(1), createDbEnv(2)];
    const replicaWith = async (env: SimEnv, value: string): Promise<ClusterDb> => {
      env.fs.makeDirectory(WORKDIR);
      writeMode(env.fs, WORKDIR, { mode: 'cluster' });
      const db = await openClusterDb(env, WORKDIR, OPTIONS);
      const rows = [...REGION_FAMILIES, FAMILY_SYSTEM].flatMap((family) =>
        ['a', 'm', 'z'].map((key) => ({ family, key: utf8(key) })),
      );
      const [kind, bytes] = [KIND_PUT, utf8(value)];
      const row = { kind, value: bytes, expiresAt: 0, version: FIRST_VERSION } as const;
      await db.db.commit(
        rows.map((place) => ({ ...row, ...place })),
        'os',
      );
      return db;
    };
    const [from, to] = [await replicaWith(here, 'new'), await replicaWith(there, 'older')];
    const [start, end] = [utf8('b'), utf8('n')];
    const paths = await carry(await from.beginExport(start, end, 0), here, there);
    await to.installRows(start, end, paths, []);
    for (const family of [...REGION_FAMILIES, FAMILY_SYSTEM]) {
      const found = ['a', 'm', 'z'].map((key) => text(to.reader.get(family, utf8(key), 0)));
      const middle = family === FAMILY_SYSTEM ? 'older' : 'new';
      expect(found, `family ${family}`).toEqual(['older', middle, 'older']);
    }
    await from.db.close();
    await to.db.close();
  });

  it('are installed in a vacant range without rewriting the tables that span it', async () => {
    const [here, there] = [createDbEnv(1), createDbEnv(2)];
    const replicaWith = async (env: SimEnv, keys: readonly string[]): Promise<ClusterDb> => {
      env.fs.makeDirectory(WORKDIR);
      writeMode(env.fs, WORKDIR, { mode: 'cluster' });
      const db = await openClusterDb(env, WORKDIR, OPTIONS);
      const row = {
        kind: KIND_PUT,
        family: FAMILY_DEFAULT,
        expiresAt: 0,
        version: FIRST_VERSION,
      } as const;
      await db.db.commit(
        keys.map((key) => ({ ...row, key: utf8(key), value: utf8(key) })),
        'os',
      );
      await db.db.flush();
      return db;
    };
    const [from, to] = [await replicaWith(here, ['m']), await replicaWith(there, ['a', 'z'])];
    const tables = (): number[] => to.reader.state.tree.version.levels.flat().map(({ fileNumber }) => fileNumber);
    const [start, end, before] = [utf8('b'), utf8('n'), tables()];
    const paths = await carry(await from.beginExport(start, end, 0), here, there);
    await to.installRows(start, end, paths, []);
    expect(tables()).toEqual(expect.arrayContaining(before));
    for (const key of ['a', 'm', 'z']) expect(text(to.reader.get(FAMILY_DEFAULT, utf8(key), 0))).toBe(key);
    await from.db.close();
    await to.db.close();
  });

  it('are not exported to the end when the database closes', async () => {
    const env = await embedded(1, new Prng(1));
    const db = await openClusterDb(env, WORKDIR, OPTIONS);
    const rows = await db.beginExport(undefined, undefined, 0);
    const exporting = rows.nextPart('/out');
    db.endExports();
    await expect(exporting).rejects.toThrow(ClosedError);
    expect(env.fs.stat('/out')).toBeUndefined();
    rows.close();
    await db.db.close();
  });

  it('are exported in bounded parts, and use the disk only for a key with too many versions', async () => {
    const random = new Prng(1);
    const [here, there] = [await embedded(1, random), await embedded(2, random)];
    const from = await openClusterDb(here, WORKDIR, OPTIONS);
    const to = await openClusterDb(there, WORKDIR, OPTIONS);
    const row = { kind: KIND_PUT, family: FAMILY_DEFAULT, expiresAt: 0 } as const;
    const versions = Array.from({ length: 100 }, (_, i) => FIRST_VERSION + i);
    for (const version of versions) {
      const value = new Uint8Array(150).map(() => 65 + random.below(26));
      await from.db.commit([{ ...row, key: utf8('k30'), value, version }], 'os');
    }
    const limits = { partBytes: 500, memoryBytesMax: 8000 };
    const begin = (): Promise<RegionExport> => from.beginExport(undefined, undefined, 0, limits);
    const rows = await begin();
    here.fs.setCapacity(here.fs.usedBytes);
    const sizes: number[] = [];
    const exportUntilFailure = async (): Promise<void> => {
      while (rows.isMore) sizes.push(...(await rows.nextPart('/out')).map(({ length }) => length));
    };
    await expect(exportUntilFailure()).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    expect(sizes.length).toBeGreaterThan(1);
    expect(Math.max(...sizes)).toBeLessThan(2000);
    rows.close();
    here.fs.setCapacity(undefined);
    await to.installRows(undefined, undefined, await carry(await begin(), here, there), []);
    expect(readAll(to, versions, 0)).toEqual(readAll(from, versions, 0));
    await from.db.close();
    await to.db.close();
  });

  it('replace the rows that another replica has between two keys', async () => {
    for (let seed = 1; seed <= repetitions(5, 15); seed++) {
      const random = new Prng(seed);
      const here = await embedded(seed, random);
      const there = await embedded(100 + seed, random);
      const from = await openClusterDb(here, WORKDIR, OPTIONS);
      const to = await openClusterDb(there, WORKDIR, OPTIONS);
      await writeVersions(from, random, 150);
      await writeVersions(to, random, 150);
      const safePoint = random.chance(1, 2) ? 0 : FIRST_VERSION + random.below(150);
      from.keepHistoryFrom({ version: safePoint, wallMs: 0 });
      await from.db.compact();
      const end = random.chance(1, 2) ? undefined : utf8(KEYS[40]!);
      const start = Math.max(safePoint, FIRST_VERSION - 1);
      const versions = [start, start + 20, FIRST_VERSION + 100, SEQ_MAX].filter((v) => v >= start);
      const wanted = new Map([0, EVER].map((atMs) => [atMs, readAll(from, versions, atMs)]));
      const exporting = from.beginExport(undefined, end, safePoint).then((rows) => carry(rows, here, there));
      // Later writes are not part of the export.
      await writeVersions(from, random, 30);
      await from.db.compact();
      const paths = await exporting;
      const before = readAll(to, [SEQ_MAX], 0);
      const row = utf8('region');
      await to.installRows(undefined, end, paths, [
        { kind: KIND_PUT, family: FAMILY_SYSTEM, key: row, value: row, expiresAt: 0, version: 0 },
      ]);
      expect(text(to.reader.get(FAMILY_SYSTEM, row, 0))).toBe('region');
      const inRange = (line: string): boolean => end === undefined || line < `${KEYS[40]}`;
      for (let round = 0; round < 2; round++) {
        for (const atMs of [0, EVER]) {
          const what = `seed ${seed}, round ${round}`;
          const found = readAll(to, versions, atMs).filter(inRange);
          expect(found, what).toEqual(wanted.get(atMs)?.filter(inRange));
        }
        await to.db.compact();
      }
      const outside = (lines: string[]): string[] => lines.filter((line) => !inRange(line));
      expect(outside(readAll(to, [SEQ_MAX], 0))).toEqual(outside(before));
      const other = to.reader.get(FAMILY_WRITE, utf8('other'), 0);
      expect(text(other)).toBe('family');
      await from.db.close();
      await to.db.close();
    }
  });
});

it('keeps an ingested table if the manifest that names it could not be synced', async () => {
  const env = await embedded(1, new Prng(1));
  const db = await openClusterDb(env, WORKDIR, OPTIONS);
  await db.db.flush();
  await db.db.settle();
  env.fs.injectFault({ op: 'sync', path: 'MANIFEST', errno: 'EIO', applied: true });
  const stamp = { version: FIRST_VERSION, expiryShiftMs: 0 };
  await expect(db.ingestTable(tableOf([['new', 'row']]), stamp)).rejects.toThrow('Cannot sync');
  await db.db.close().catch(() => undefined);

  const reopened = await openClusterDb(createDbEnv(2, env.fs), WORKDIR, OPTIONS);
  expect(text(reopened.reader.get(FAMILY_DEFAULT, utf8('new'), 1))).toBe('row');
  await reopened.db.close();
});
