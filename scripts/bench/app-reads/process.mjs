/** One engine of bench:app-reads. It executes the commands that its parent sends, and responds to each. */

import { setImmediate as nextTurn } from 'node:timers/promises';
import { measure } from '../../lib/children.mjs';
import { below, dataSetOf, randomOf, zipfianOf } from './data-sets.mjs';
import { ENGINES } from './engines.mjs';

const FILL_BATCH_ROWS = 10_000;
const BATCH_ROWS = 100;
const GETS_PER_TURN = 200;
const WRITTEN_ROWS_PER_TURN = 200;
/**
 * With fewer rows in a round, V8 would still be compiling after the warm-up. This matters for data sets of a few large
 * rows.
 */
const WRITTEN_ROWS_MIN = 500;
/** The synced puts of a lone writer in one round. More writers make more, because they can share syncs. */
const SYNCED_ROWS = 700;
const FLUSHES = 6;
/** A full scan is measured in this many consecutive parts. */
const SCAN_PARTS = 7;

const settings = JSON.parse(process.argv[2]);
const { count, rowOf, weigh, work } = dataSetOf(settings.data, settings.cacheMib);
const zipfian = zipfianOf(count);
const db = await ENGINES[settings.engine](settings);

/** The key is a flat string, as if it came from a request. */
const keyOf = (i) => JSON.parse(`"row:${String(i).padStart(11, '0')}"`);

/** Writes every `stride`-th row. The stride is a prime, so the order is scattered and no row repeats. */
async function write(rows, stride) {
  for (let at = 0; at < rows; at += FILL_BATCH_ROWS) {
    const numbers = Array.from({ length: Math.min(FILL_BATCH_ROWS, rows - at) }, (_, i) => ((at + i) * stride) % count);
    await db.write(numbers.map((i) => [keyOf(i), rowOf(i)]));
  }
}

async function fill() {
  await write(count, 100_000_007);
  await db.compact();
  await write(Math.floor(count / 50), 15_485_863);
  await db.close();
  return {};
}

function sumOfGets(keys, from) {
  let sum = 0;
  for (let i = from; i < from + GETS_PER_TURN; i++) sum += weigh(db.get(keys[i]));
  return sum;
}

/** `draw` receives the number of the get, and returns that of its row. */
function gets(draw, rows = 20_000 * work) {
  const length = GETS_PER_TURN * Math.ceil(rows / GETS_PER_TURN);
  const keys = Array.from({ length }, (_, i) => keyOf(draw(i)));
  const run = async () => {
    let sum = 0;
    for (let at = 0; at < keys.length; at += GETS_PER_TURN, await nextTurn()) sum += sumOfGets(keys, at);
    return sum;
  };
  return { run, rows: keys.length };
}

/** Each page is its first row and its length. */
function ranges(pages) {
  const keys = pages.map(([first]) => keyOf(first));
  const run = async () => {
    let sum = 0;
    for (const [i, [, limit]] of pages.entries()) {
      sum += await db.range(keys[i], limit, weigh);
      if (i % 10 === 9) await nextTurn();
    }
    return sum;
  };
  return { run, rows: pages.reduce((rows, [, limit]) => rows + limit, 0) };
}

const pagesOf = (random, pages, limitOf) =>
  ranges(Array.from({ length: pages }, () => [Math.min(zipfian(random), count - 100), limitOf()]));
const partRows = Math.floor(count / SCAN_PARTS);

/**
 * Replaces a share of the rows with the values of other rows. `call` receives `rowsPerCall` pairs of a key and a value.
 */
function writes(random, share, rowsPerCall, call) {
  const rowAt = () => [keyOf(below(random, count)), rowOf(below(random, count))];
  const calls = Array.from({ length: Math.ceil(Math.max(WRITTEN_ROWS_MIN, share * count) / rowsPerCall) }, () =>
    Array.from({ length: rowsPerCall }, rowAt),
  );
  const run = async () => {
    for (let i = 0; i < calls.length; i++) {
      await call(calls[i]);
      if (((i + 1) * rowsPerCall) % WRITTEN_ROWS_PER_TURN === 0) await nextTurn();
    }
  };
  const readBack = () => calls.reduce((sum, [[key]]) => sum + weigh(db.get(key)), 0);
  return { run, rows: calls.length * rowsPerCall, readBack };
}

/**
 * Lets several writers await one put after another. The stride is a prime, so no two puts of a round replace the same
 * row.
 */
function concurrentPuts(random, writers) {
  const first = below(random, count);
  const length = Math.min(count, Math.ceil(SYNCED_ROWS * Math.sqrt(writers)));
  const puts = Array.from({ length }, (_, i) => [keyOf((first + i * 49_979_687) % count), rowOf(below(random, count))]);
  const left = puts.values();
  const writer = async () => {
    for (const [key, value] of left) await db.put(key, value);
  };
  const run = () => Promise.all(Array.from({ length: writers }, writer));
  const readBack = () => puts.reduce((sum, [key]) => sum + weigh(db.get(key)), 0);
  return { run, rows: length, readBack, isElapsed: true };
}

const WORKLOADS = {
  // V8 optimizes the code that opens a scan only after thousands of calls.
  'short pages': (random) => pagesOf(random, 8000, () => 3),
  // This fills a cache that can hold the data, and maps all of lmdb's pages.
  'every row': () => gets((i) => (i * 15_485_863) % count, count),
  hot: (random) => gets(() => zipfian(random)),
  uniform: (random) => gets(() => below(random, count)),
  page: (random) => pagesOf(random, 400 * work, () => 20 + below(random, 81)),
  scan: (_, round) => ranges([[(round % SCAN_PARTS) * partRows, partRows]]),
  put: (random) => writes(random, 1 / 80, 1, (rows) => db.put(rows[0][0], rows[0][1])),
  batch: (random) => writes(random, 1 / 50, BATCH_ROWS, db.write),
  'put 1': (random) => concurrentPuts(random, 1),
  'put 8': (random) => concurrentPuts(random, 8),
  'put 64': (random) => concurrentPuts(random, 64),
};

/**
 * Returns the fastest of several flushes. The first ones also start a thread and compile its code, and others overlap a
 * compaction.
 */
async function flush() {
  if (db.flush === undefined) return { us: 0 };
  const rows = Math.ceil(count / 10);
  let us = Infinity;
  for (let i = 0; i < FLUSHES; i++) {
    await write(rows, 32_452_843);
    us = Math.min(us, (await measure({ run: db.flush, rows })).us);
    await db.settle?.();
  }
  return { us };
}

function execute(command) {
  if (command.fill) return fill();
  if (command.flush) return flush();
  const { workload, round } = command;
  return measure(WORKLOADS[workload](randomOf(7_000_000 + round), round));
}

process.on('message', async (command) => process.send(await execute(command)));
process.send({});
