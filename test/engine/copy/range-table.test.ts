/**
 * The tables that a store reads for a backup hold what a scan at the same snapshot shows, wherever the rows are stored.
 */

import { expect, it } from 'vitest';
import { crc32Of } from '../../../src/base/bytes/crc32.js';
import { Prng } from '../../../src/base/prng.js';
import type { TableContent } from '../../../src/engine/copy/table-in-memory.js';
import { openDb } from '../../../src/engine/db.js';
import { BackupDigest, sumOfTotals } from '../../../src/engine/digest/backup-digest.js';
import { KIND_DELETE, KIND_PUT } from '../../../src/engine/entry.js';
import { writeMode } from '../../../src/engine/files/mode-file.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../src/engine/key.js';
import { type ClusterDb, openClusterDb } from '../../../src/engine/region/cluster-db.js';
import { createDbEnv, TINY, WORKDIR } from '../db-fixture.js';

const OPTIONS = { ...TINY, valueThreshold: 200 };
const FIRST_VERSION = 2 ** 40;
const TIME_MS = 2 ** 45;
const OFFSET_MS = 1_000;
const keyOf = (i: number): Uint8Array => Uint8Array.of(i >> 4, i & 15);

async function readAll(db: ClusterDb, version: number, bytesMax: number, msMax: number) {
  const plan = { version, timeMs: TIME_MS, offsetMs: OFFSET_MS, bytesMax, msMax };
  const tables: TableContent[] = [];
  let [start, calls]: [Uint8Array | undefined, number] = [undefined, 0];
  do {
    const read = await db.readRangeTable({ family: FAMILY_DEFAULT, start, end: undefined }, plan);
    if (read.table !== undefined) tables.push(read.table);
    [start, calls] = [read.next, calls + 1];
  } while (start !== undefined);
  return { tables, calls };
}

it('reads a snapshot from tables, memtables and the value log, under range deletes', async () => {
  const random = new Prng(1);
  const valueOf = (): Uint8Array => new Uint8Array(random.chance(1, 4) ? 600 : 9).fill(random.u32());
  const env = createDbEnv();
  const embedded = await openDb(env, WORKDIR, OPTIONS);
  for (let i = 0; i < 200; i++) await embedded.put(keyOf(i), valueOf());
  await embedded.deleteRange(keyOf(20), keyOf(60));
  await embedded.close();
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(createDbEnv(1, env.fs), WORKDIR, OPTIONS);
  for (let i = 1; i <= 400; i++) {
    const kind = random.chance(1, 5) ? KIND_DELETE : KIND_PUT;
    const value = kind === KIND_PUT ? valueOf() : new Uint8Array(0);
    const expiresAt = kind === KIND_PUT && random.chance(1, 3) ? TIME_MS + random.below(3) : 0;
    const row = { family: FAMILY_DEFAULT, key: keyOf(random.below(200)), value, expiresAt };
    await db.db.commit([{ kind, ...row, version: FIRST_VERSION + i }], 'os');
    if (i % 150 === 0) await db.db.flush();
  }

  for (const version of [FIRST_VERSION, FIRST_VERSION + 350, FIRST_VERSION + 400]) {
    const expected = new BackupDigest();
    for (let i = 0; i < 200; i++) {
      const value = db.reader.get(FAMILY_DEFAULT, keyOf(i), TIME_MS, version);
      if (value === undefined) continue;
      const [key, { expiresAt }] = [encodeKey(FAMILY_DEFAULT, keyOf(i)), db.reader];
      expected.add(key, 0, key.length, expiresAt && expiresAt - OFFSET_MS, value, 0, value.length);
    }
    for (const bytesMax of [500, 1e6]) {
      const { tables } = await readAll(db, version, bytesMax, 1_000);
      expect(sumOfTotals(tables)).toEqual(expected.totals);
      for (const { content, crc32 } of tables) expect(crc32Of(content)).toBe(crc32);
    }
  }
  await db.db.close();
});

it('makes progress in bounded steps through deletes and large memtables', async () => {
  const env = createDbEnv(2);
  env.fs.makeDirectory(WORKDIR);
  writeMode(env.fs, WORKDIR, { mode: 'cluster' });
  const db = await openClusterDb(env, WORKDIR, { memtableBytes: 16 << 20 });
  const rows = Array.from({ length: 70_000 }, (_, i) => {
    const kind = i % 10_000 === 9_999 ? KIND_PUT : KIND_DELETE;
    const key = Uint8Array.of(i >> 16, i >> 8, i);
    return { kind, family: FAMILY_DEFAULT, key, value: new Uint8Array(0), expiresAt: 0 } as const;
  });
  await db.db.commit(
    rows.map((row) => ({ ...row, version: FIRST_VERSION })),
    'os',
  );
  const unhurried = await readAll(db, FIRST_VERSION, 1e6, 1_000);
  expect(unhurried.tables.map(({ rows: count }) => count)).toEqual([6, 1]);
  const hurried = await readAll(db, FIRST_VERSION, 1e6, 0);
  expect(sumOfTotals(hurried.tables)).toEqual(sumOfTotals(unhurried.tables));
  expect(hurried.calls).toBeGreaterThan(hurried.tables.length);
  await db.db.close();
});
