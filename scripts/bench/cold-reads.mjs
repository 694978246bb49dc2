/**
 * Measures random reads that miss every cache, on a simulated slow disk: their rate, and the delay of the event loop.
 *
 *   npm run bench:cold-reads
 *   UV_THREADPOOL_SIZE=32 npm run bench:cold-reads
 *
 *   --rows N        the rows of the database, which have 1,000 bytes each, default 100000
 *   --callers N     the concurrent callers, default 64
 *   --latency-us N  the time that the disk takes for one read, default 500
 *   --ms N          the length of one round, default 3000
 *   --rounds N      the rounds of each way of reading, default 3
 *
 * It compares `get`, `getAsync` and the Level adapter, which chooses between the two, in alternating rounds, and prints
 * the medians. The files are real and in the page cache, and the database has no cache. A blocking read sleeps for the
 * latency. An asynchronous read occupies one of the pool's threads for the latency. That wait is modelled by polling on
 * the main thread, so CPU time means nothing here.
 */

import { randomBytes, randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { createNodeEnv, open } from '../../dist/index.js';
import { Level } from '../../dist/level/index.js';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const ROW_BYTES = 1000;
const BATCH_ROWS = 1000;

const flags = flagsOf(import.meta.url, {
  rows: { type: 'string', default: '100000' },
  callers: { type: 'string', default: '64' },
  'latency-us': { type: 'string', default: '500' },
  ms: { type: 'string', default: '3000' },
  rounds: { type: 'string', default: '3' },
});
const { rows, callers, latencyMs, roundMs, rounds } = orUsage(import.meta.url, () => ({
  rows: integerOf(flags, 'rows', 1, 100_000_000),
  callers: integerOf(flags, 'callers', 1, 100_000),
  latencyMs: integerOf(flags, 'latency-us', 1, 1_000_000) / 1000,
  roundMs: integerOf(flags, 'ms', 1, 3_600_000),
  rounds: integerOf(flags, 'rounds', 1, 100),
}));

const keyOf = (n) => `user${String(n).padStart(12, '0')}`;
const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];

/** A disk that answers any number of reads at once, each after the same latency, behind a pool of threads. */
class SlowDisk {
  /** The time at which each thread becomes free. The threads take the reads in turn. */
  #freeMs;
  #reads = 0;
  /** The unfinished reads, in the order in which they end. */
  #waiting = [];
  #sleeper = new Int32Array(new SharedArrayBuffer(4));

  constructor(threads) {
    this.#freeMs = new Array(threads).fill(0);
  }

  /** Makes the reads of the files that `fs` opens for reading slow. */
  attachTo(fs) {
    const openFile = fs.open.bind(fs);
    fs.open = (path, mode) => {
      const file = openFile(path, mode);
      if (mode !== 'read') return file;
      const [read, readAsync] = [file.read.bind(file), file.readAsync.bind(file)];
      file.read = (...range) => {
        this.#block();
        return read(...range);
      };
      file.readAsync = async (...range) => (await Promise.all([readAsync(...range), this.#wait()]))[0];
      return file;
    };
  }

  /**
   * A sleep ends late, which would flatter the asynchronous reads. So the thread sleeps for half of the latency, and
   * then spins.
   */
  #block() {
    const endMs = performance.now() + latencyMs;
    Atomics.wait(this.#sleeper, 0, 0, latencyMs / 2);
    while (performance.now() < endMs) continue;
  }

  #wait() {
    const thread = this.#reads++ % this.#freeMs.length;
    const endMs = Math.max(performance.now(), this.#freeMs[thread]) + latencyMs;
    this.#freeMs[thread] = endMs;
    if (this.#waiting.length === 0) setImmediate(() => this.#poll());
    return new Promise((resolve) => this.#waiting.push({ endMs, resolve }));
  }

  #poll() {
    const nowMs = performance.now();
    while (this.#waiting[0]?.endMs <= nowMs) this.#waiting.shift().resolve();
    if (this.#waiting.length > 0) setImmediate(() => this.#poll());
  }
}

const threads = createNodeEnv().host.poolThreads ?? 4;

class SlowLevel extends Level {
  createEnv() {
    const env = createNodeEnv();
    new SlowDisk(threads).attachTo(env.fs);
    return env;
  }
}

async function fill(workdir) {
  const db = await open(workdir, { durability: 'os' });
  for (let first = 0; first < rows; first += BATCH_ROWS) {
    const length = Math.min(BATCH_ROWS, rows - first);
    const put = (_, i) => ({ type: 'put', key: keyOf(first + i), value: randomBytes(ROW_BYTES) });
    await db.batch(Array.from({ length }, put));
  }
  await db.compact();
  await db.close();
}

/**
 * Each caller stands for a connection of a server: it reads one row, and gets its next request in a later turn of the
 * event loop.
 */
async function measure(read) {
  const delay = monitorEventLoopDelay({ resolution: 1 });
  delay.enable();
  await sleep(2);
  const startMs = performance.now();
  let count = 0;
  const call = async () => {
    for (; performance.now() - startMs < roundMs; count++) {
      const value = await read(keyOf(randomInt(rows)));
      if (value?.length !== ROW_BYTES) throw new Error('a read has returned a wrong value');
      await nextTurn();
    }
  };
  await Promise.all(Array.from({ length: callers }, call));
  const perSecond = (1000 * count) / (performance.now() - startMs);
  delay.disable();
  return { perSecond, delayMs: delay.percentile(99) / 1e6 };
}

const workdir = mkdtempSync(join(tmpdir(), 'nokv-cold-reads-'));
try {
  await fill(workdir);
  const level = new SlowLevel(workdir, { valueEncoding: 'view', cacheBytes: 0 });
  await level.open();
  const ways = [
    { name: 'get', read: (key) => level.nokv.get(key), results: [] },
    { name: 'getAsync', read: (key) => level.nokv.getAsync(key), results: [] },
    { name: 'Level get', read: (key) => level.get(key), results: [] },
  ];
  // Load the indexes of all tables.
  for (let n = 0; n < rows; n += BATCH_ROWS) level.nokv.get(keyOf(n));
  for (let round = 0; round < rounds; round++) {
    for (const { read, results } of ways) results.push(await measure(read));
  }
  await level.close();
  console.log(`${callers} callers, ${latencyMs} ms per read, ${threads} threads in the pool`);
  const rateOf = ({ results }) => median(results.map(({ perSecond }) => perSecond));
  const lineOf = (way) => ({
    'reads per second': Math.round(rateOf(way)),
    'times get': Number((rateOf(way) / rateOf(ways[0])).toFixed(1)),
    'event-loop delay p99, ms': Number(median(way.results.map(({ delayMs }) => delayMs)).toFixed(1)),
  });
  console.table(Object.fromEntries(ways.map((way) => [way.name, lineOf(way)])));
} finally {
  rmSync(workdir, { recursive: true, force: true });
}
