/** One run of bench:encryption. It takes its settings as JSON, and prints its figures as JSON. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { createRequire } from 'node:module';
import { join } from 'node:path';

const VALUE_BYTES = 400;
const BATCH_ROWS = 1000;
const CACHED_ROWS = 1000;
/** The values repeat only after 4 MiB, which is far beyond the reach of block compression. */
const NOISE = randomBytes(4 << 20);

const require = createRequire(import.meta.url);
const { engine, isEncrypted, directory, rows, checkout } = JSON.parse(process.argv[2]);
// NoKV takes its 32 bytes as hexadecimal text, and lmdb takes a text of 32 characters.
const encryptionKey = randomBytes(engine === 'NoKV' ? 32 : 16).toString('hex');
const keyOption = isEncrypted ? { encryptionKey } : {};

async function openNokv() {
  const db = await require(join(checkout, 'entry/index.cjs')).open(directory, { durability: 'os', ...keyOption });
  return {
    db,
    batch: (operations) => db.batch(operations),
    finishLoad: () => db.compact(),
    scan: () => db.scan(),
    puts: rows / 4,
  };
}

function openLmdb() {
  const options = { path: directory, noSubdir: false, encoding: 'binary', noSync: true };
  const db = require('lmdb').open({ ...options, ...keyOption });
  return {
    db,
    batch: (operations) => db.batch(() => operations.map(({ key, value }) => db.put(key, value))),
    finishLoad: () => undefined,
    scan: () => db.getRange(),
    // Each awaited put is a transaction of its own, which takes much longer than a put of NoKV.
    puts: rows / 80,
  };
}

const keyOf = (n) => `row:${String(n).padStart(9, '0')}`;

function valueOf(n) {
  const start = (n * VALUE_BYTES) % (NOISE.length - VALUE_BYTES);
  return NOISE.subarray(start, start + VALUE_BYTES);
}

/** Calls `work` with the number of rows that it must handle, and returns the microseconds of CPU time for each. */
async function costOf(wanted, work) {
  const [count, before] = [Math.ceil(wanted), process.cpuUsage()];
  await work(count);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / count;
}

const { db, batch, finishLoad, scan, puts } = await { NoKV: openNokv, lmdb: openLmdb }[engine]();

async function load(count) {
  for (let first = 0; first < count; first += BATCH_ROWS) {
    const put = (_, i) => ({ type: 'put', key: keyOf(first + i), value: valueOf(first + i) });
    await batch(Array.from({ length: Math.min(BATCH_ROWS, count - first) }, put));
  }
  await finishLoad();
}

function scanTwice(count) {
  let bytes = 0;
  for (let pass = 0; pass < 2; pass++) for (const { value } of scan()) bytes += value.length;
  assert.equal(bytes, count * VALUE_BYTES);
}

function costOfGets(range, wanted) {
  const get = (count) => {
    let bytes = 0;
    for (let i = 0; i < count; i++) bytes += db.get(keyOf(Math.floor(Math.random() * range))).length;
    assert.equal(bytes, count * VALUE_BYTES);
  };
  get(Math.ceil(wanted / 2));
  return costOf(wanted, get);
}

const figures = {
  batch: await costOf(rows, load),
  scan: await costOf(2 * rows, scanTwice),
  'uniform get': await costOfGets(rows, rows / 4),
  'cached get': await costOfGets(CACHED_ROWS, rows),
  put: await costOf(puts, async (count) => {
    for (let n = rows; n < rows + count; n++) await db.put(keyOf(n), valueOf(n));
  }),
};
await db.close();
console.log(JSON.stringify(figures));
