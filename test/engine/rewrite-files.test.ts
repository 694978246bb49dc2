/** `nokv compact --rewrite` applies the current compression to files that no compaction would touch. */

import { describe, expect, it } from 'vitest';
import { type Db, openDb } from '../../src/engine/db.js';
import type { Compression } from '../../src/engine/options.js';
import { rewriteFiles } from '../../src/engine/rewrite-files.js';
import type { SimEnv } from '../../src/tools/sim/env/sim-env.js';
import { createDbEnv, text, WORKDIR } from './db-fixture.js';
import { diskOf } from './golden/golden-disk.js';

const OPTIONS = { tableBytes: 16_384, valueLogFileBytes: 65_536, valueLogGc: false } as const;

/** Opens a fully compacted, uncompressed workdir with several tables and segments, some of them of format 4. */
async function openFilled(compression: Compression): Promise<{ db: Db; env: SimEnv }> {
  const env = diskOf('version-4');
  const old = await openDb(env, WORKDIR, { ...OPTIONS, compression: 'none' });
  for (let i = 0; i < 120; i++) {
    await old.put(`row:${(i * 37) % 120}`, `text ${i} `.repeat(i % 2 === 0 ? 100 : 600));
    if (i === 60) await old.flush();
  }
  await old.compact();
  await old.close();
  return { db: await openDb(createDbEnv(2, env.fs), WORKDIR, { ...OPTIONS, compression }), env };
}

const rowsOf = (db: Db): unknown[] => [...db.scan()].map(({ key, value }) => [text(key), text(value)]);

function filesOf(db: Db): { numbers: number[]; tableBytes: number; valueLogBytes: number } {
  const { levels, valueLog } = db.parts.tree.current.version;
  const tables = levels.flat();
  return {
    numbers: [...tables.map(({ fileNumber }) => fileNumber), ...valueLog.keys()],
    tableBytes: tables.reduce((sum, { bytes }) => sum + bytes, 0),
    valueLogBytes: db.stats().value_log.bytes,
  };
}

describe('rewriteFiles', () => {
  it('compresses the tables and values of an upgraded workdir', async () => {
    const { db, env } = await openFilled('lz4');
    const [rows, before] = [rowsOf(db), filesOf(db)];
    await db.compact();
    expect(filesOf(db)).toEqual(before);
    await rewriteFiles(db);
    const after = filesOf(db);
    expect(after.numbers.filter((number) => before.numbers.includes(number))).toEqual([]);
    expect(after.tableBytes).toBeLessThan(before.tableBytes / 4);
    expect(after.valueLogBytes).toBeLessThan(before.valueLogBytes / 4);
    await db.close();
    await using again = await openDb(createDbEnv(3, env.fs), WORKDIR, OPTIONS);
    expect(rowsOf(again)).toEqual(rows);
  });

  it('ends although the values fill several new segments', async () => {
    const { db } = await openFilled('none');
    const [rows, before] = [rowsOf(db), filesOf(db)];
    await rewriteFiles(db);
    const after = filesOf(db);
    expect(after.numbers.filter((number) => before.numbers.includes(number))).toEqual([]);
    expect(after.valueLogBytes).toBeGreaterThan(4 * OPTIONS.valueLogFileBytes);
    expect(rowsOf(db)).toEqual(rows);
    await db.close();
  });

  it('rewrites tables that point to no segment', async () => {
    const { db } = await openFilled('lz4');
    for (const { key, value } of [...db.scan()]) if (value.length > 200) await db.del(key);
    await db.compact();
    const [rows, before] = [rowsOf(db), filesOf(db)];
    expect(before.valueLogBytes).toBe(0);
    await rewriteFiles(db);
    expect(filesOf(db).numbers.filter((number) => before.numbers.includes(number))).toEqual([]);
    expect(rowsOf(db)).toEqual(rows);
    await db.close();
  });
});
