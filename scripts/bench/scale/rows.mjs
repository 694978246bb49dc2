/** Measures how the CPU time of a uniform get grows with the number of small rows in an embedded database. */

import { randomFillSync } from 'node:crypto';
import { existsSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { rounded } from './costs.mjs';

const ROOT = resolve(import.meta.dirname, '../../..');
const VALUE_BYTES = 32;
const BATCH_ROWS = 1000;
const GETS = 30_000;
/** The first rounds warm up the compiler and the caches. The result is the median of the others. */
const WARM_ROUNDS = 2;
const ROUNDS = 5;

const keyOf = (row) => `row:${String(row).padStart(10, '0')}`;
const openOf = (build) => createRequire(join(build, 'package.json'))('./entry/index.cjs').open;

/** Yields one result for each build and set of options. The small database has a tenth of the rows of the large one. */
export async function* measureRows({ millions, keep, against }) {
  const directory = keep ?? mkdtempSync(join(tmpdir(), 'nokv-scale-'));
  const sizes = [millions * 100_000, millions * 1_000_000];
  const runs = [
    { build: ROOT, options: {} },
    { build: ROOT, options: { indexCacheBytes: 64 * 2 ** 20 } },
    ...(against === undefined ? [] : [{ build: resolve(against), options: {} }]),
  ];
  try {
    for (const rows of sizes) await load(join(directory, `rows-${rows}`), rows);
    for (const { build, options } of runs) {
      const micros = [];
      for (const rows of sizes) micros.push(await getMicros(build, join(directory, `rows-${rows}`), rows, options));
      const growth = rounded(micros[1] / micros[0]);
      yield { build, ...options, rows: sizes, cpu_us_per_get: micros.map(rounded), growth };
    }
  } finally {
    if (keep === undefined) rmSync(directory, { recursive: true, force: true });
  }
}

/** Creates the database unless it exists. It gets its name only when it is complete. */
async function load(workdir, rows) {
  if (existsSync(workdir)) return;
  const partial = `${workdir}.partial`;
  rmSync(partial, { recursive: true, force: true });
  const db = await openOf(ROOT)(partial);
  const noise = new Uint8Array(BATCH_ROWS * VALUE_BYTES);
  const values = Array.from({ length: BATCH_ROWS }, (_, i) => noise.subarray(i * VALUE_BYTES, (i + 1) * VALUE_BYTES));
  for (let first = 0; first < rows; first += BATCH_ROWS) {
    randomFillSync(noise);
    await db.batch(values.map((value, i) => ({ type: 'put', key: keyOf(first + i), value })));
  }
  await db.flush();
  await db.settle();
  await db.close();
  renameSync(partial, workdir);
}

async function getMicros(build, workdir, rows, options) {
  const db = await openOf(build)(workdir, { ...options, readOnly: true });
  // Reads from the disk would add CPU time that depends on the size of the page cache, so the tables are read once
  // before.
  for (const name of readdirSync(workdir)) if (name.endsWith('.sst')) readFileSync(join(workdir, name));
  const micros = [];
  for (let round = 0; round < WARM_ROUNDS + ROUNDS; round++) {
    const before = process.cpuUsage();
    for (let i = 0; i < GETS; i++) {
      const key = keyOf(Math.floor(Math.random() * rows));
      if (db.get(key) === undefined) throw new Error(`${key} is missing`);
    }
    const { user, system } = process.cpuUsage(before);
    if (round >= WARM_ROUNDS) micros.push((user + system) / GETS);
  }
  await db.close();
  return micros.sort((a, b) => a - b)[ROUNDS >> 1];
}
