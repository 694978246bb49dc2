/** A new database compresses its tables and its value log, and no call of the API can tell. */

import { describe, expect, it } from 'vitest';
import { restoreWith } from '../../src/backup/restore/restore-workdir.js';
import { Prng } from '../../src/base/prng.js';
import { CLUSTER, writeMode } from '../../src/engine/files/mode-file.js';
import { checkWorkdir } from '../../src/engine/inspect/check-workdir.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { openClusterDb } from '../../src/engine/region/cluster-db.js';
import { valueLogBytes } from '../../src/engine/sst/table-meta.js';
import { openDb } from '../../src/library/embedded/open.js';
import type { Db } from '../../src/library/types/embedded.js';
import type { SimEnv } from '../../src/tools/sim/env/sim-env.js';
import { createDbEnv, rowsOf, text, WORKDIR } from './db-fixture.js';

const KEYS = Array.from({ length: 60 }, (_, i) => `key-${String(i).padStart(2, '0')}`);
/** Every other value goes to the value log. */
const valueOf = (i: number): string => `value ${i} `.repeat(i % 2 === 0 ? 100 : 1000);
const ROWS = KEYS.map((key, i) => `${key}=${valueOf(i)}`);
const VALUE_BYTES = KEYS.reduce((sum, _, i) => sum + valueOf(i).length, 0);

const fill = (db: Pick<Db, 'batch'>): Promise<void> =>
  db.batch(KEYS.map((key, i) => ({ type: 'put', key, value: valueOf(i) })));
const tablesOf = (db: Db) => [...db.parts.tree.current.tables()];
const storedValueBytes = (db: Db): number => tablesOf(db).reduce((sum, { meta }) => sum + valueLogBytes(meta), 0);

async function filled(options: OpenOptions = {}): Promise<{ db: Db; env: SimEnv }> {
  const env = createDbEnv();
  const db = await openDb(env, WORKDIR, options);
  await fill(db);
  return { db, env };
}

function expectRows(db: Db): void {
  expect(rowsOf(db.scan())).toEqual(ROWS);
  expect(KEYS.map((key) => `${key}=${text(db.get(key))}`)).toEqual(ROWS);
  expect(KEYS.map((key) => `${key}=${text(db.get(key, { reuse: true }))}`)).toEqual(ROWS);
  expect(db.getMany(KEYS).map((value, i) => `${KEYS[i]}=${text(value)}`)).toEqual(ROWS);
  const iterator = db.iterator();
  const lengths: number[] = [];
  for (iterator.first(); iterator.valid; iterator.next()) lengths.push(iterator.valueBytes);
  iterator.close();
  expect(lengths).toEqual(KEYS.map((_, i) => valueOf(i).length));
  expect(db.estimate().bytes / VALUE_BYTES).toBeCloseTo(1, 1);
}

describe('a new database', () => {
  it('reports the same rows and sizes from the memtable, the WAL, the tables and a backup', async () => {
    const { db, env } = await filled();
    expectRows(db);
    const killed = await openDb(createDbEnv(2, env.fs.killClone()), WORKDIR);
    expectRows(killed);
    await killed.close();
    await db.flush();
    expectRows(db);
    const [table] = tablesOf(db);
    expect((table?.meta.bytes as number) + storedValueBytes(db)).toBeLessThan(VALUE_BYTES / 20);
    expect(table?.reader.properties().meta.valueLogSavedBytes).toBe(table?.meta.valueLogSavedBytes);
    await db.backup('/backups');
    await db.close();
    await restoreWith(env, '/backups', '/restored');
    expect((await checkWorkdir(env, '/restored')).findings).toEqual([]);
    await using restored = await openDb(createDbEnv(3, env.fs), '/restored');
    expectRows(restored);
  });

  it('gives the values to watchers and to exported tables', async () => {
    await using db = await openDb(createDbEnv(), WORKDIR);
    const watch = db.watch();
    await fill(db);
    await db.flush();
    const changes: string[] = [];
    for await (const change of watch) {
      if (change.type === 'put') changes.push(`${text(change.key)}=${text(change.value)}`);
      if (changes.length === KEYS.length) break;
    }
    expect(changes).toEqual(ROWS);
    const tables = await db.exportTables({}, '/out');
    await db.clear();
    await db.ingest(tables.map(({ file }) => file));
    expect(rowsOf(db.scan())).toEqual(ROWS);
  });

  it.each([
    ['lz4', 'none', true],
    ['none', 'lz4', true],
    ['none', 'none', false],
  ] as const)('collects values that were written with %s under the option %s', async (before, after, isCompressed) => {
    const { db: first, env } = await filled({ compression: before });
    await fill(first);
    await first.close();
    const db = await openDb(createDbEnv(2, env.fs), WORKDIR, { compression: after });
    await db.compact();
    await db.collectValueLog({ ratio: 0.1 });
    expect([...db.parts.tree.current.version.valueLog.values()].map(({ bucket }) => bucket)).toEqual([1]);
    expect(storedValueBytes(db) < VALUE_BYTES / 20).toBe(isCompressed);
    expectRows(db);
    await db.close();
    expect((await checkWorkdir(env, WORKDIR)).findings).toEqual([]);
  });

  it('keeps to the table size when a compaction rewrites its tables without compression', async () => {
    const options = { tableBytes: 16_384, valueThreshold: 1 << 20 };
    const { db: first, env } = await filled(options);
    await first.flush();
    await fill(first);
    await first.flush();
    await first.close();
    const db = await openDb(createDbEnv(2, env.fs), WORKDIR, { ...options, compression: 'none' });
    await db.compact();
    const sizes = tablesOf(db).map(({ meta }) => meta.bytes);
    expect(Math.max(...sizes)).toBeLessThan(3 * options.tableBytes);
    expect(rowsOf(db.scan())).toEqual(ROWS);
    await db.close();
  });

  it('builds large blocks of rows that compress, and the usual table of rows that do not', async () => {
    const blocksOf = async (compression: 'auto' | 'none', isNoise: boolean) => {
      const db = await openDb(createDbEnv(), WORKDIR, { compression });
      const random = new Prng(1);
      for (const key of KEYS) {
        const value = new Uint8Array(1000);
        if (isNoise) random.fill(value);
        await db.put(key, value);
      }
      await db.flush();
      const found = tablesOf(db).map(({ reader }) => ({
        isCompressed: reader.isCompressed,
        blocks: reader.blockCount,
      }));
      await db.close();
      return found;
    };
    expect(await blocksOf('auto', false)).toEqual([{ isCompressed: true, blocks: 8 }]);
    expect(await blocksOf('auto', true)).toEqual(await blocksOf('none', true));
  });
});

it('a store measures its regions before compression', async () => {
  const env = createDbEnv();
  await (await openDb(env, WORKDIR)).close();
  writeMode(env.fs, WORKDIR, { mode: CLUSTER });
  const store = await openClusterDb(createDbEnv(2, env.fs), WORKDIR, {});
  await fill(store.db);
  await store.db.flush();
  expect(store.sizes().bytesIn(undefined, undefined) / VALUE_BYTES).toBeCloseTo(1, 1);
  await store.db.close();
});
