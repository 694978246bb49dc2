/**
 * Compares the CPU time of `for await` with that of `for`, over cached pages of 20 rows. Needs a build.
 *
 *   npm run bench:async-scans -- [--pages 2000] [--rounds 21] [--json]
 *
 * Each kind of value has a database of 10,000 rows in tables. A round reads --pages pages with each loop, and the time
 * includes all threads. The figures are medians of alternating rounds, and each ratio is taken within one round. Five
 * earlier rounds warm the caches and the compiler. The least ratio is what the language itself costs: it adds to `for`
 * the time of `for await` over rows that are ready.
 */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { open } from '../../dist/index.js';
import { inTemporaryDirectory, median, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const ROWS = 10_000;
const PAGE_ROWS = 20;
const WARM_ROUNDS = 5;

const flags = flagsOf(import.meta.url, {
  pages: { type: 'string', default: '2000' },
  rounds: { type: 'string', default: '21' },
  json: { type: 'boolean', default: false },
});
const { pages, rounds } = orUsage(import.meta.url, () => ({
  pages: integerOf(flags, 'pages', 1, 10_000_000),
  rounds: integerOf(flags, 'rounds', 1, 1000),
}));

const textOf = (length) => randomBytes(length / 2).toString('hex');
const KINDS = {
  '50 bytes': { valueOf: () => randomBytes(50) },
  '1,000 bytes': { valueOf: () => randomBytes(1000) },
  '3,000 bytes': { valueOf: () => randomBytes(3000) },
  'JSON of 500 bytes': {
    options: { valueEncoding: 'json' },
    valueOf: (id) => ({ id, name: textOf(20), tags: [textOf(8), textOf(8)], text: textOf(416) }),
  },
};

/** Each loop returns the number of rows that have a value. */
const LOOPS = {
  plain(scan) {
    let count = 0;
    for (const { value } of scan) if (value !== undefined) count++;
    return count;
  },
  async awaited(scan) {
    let count = 0;
    for await (const { value } of scan) if (value !== undefined) count++;
    return count;
  },
  /** A function of its own, so that V8 does not compile `awaited` for two kinds of iterators. */
  async bare(rows) {
    let count = 0;
    for await (const { value } of rows) if (value !== undefined) count++;
    return count;
  },
};

/** Stands for a database whose pages cost nothing, apart from the promise of each row. */
const READY_ROWS = {
  scan() {
    let left = PAGE_ROWS;
    const next = () => Promise.resolve({ value: READY_ROW, done: left-- === 0 });
    return { [Symbol.asyncIterator]: () => ({ next }) };
  },
};
const READY_ROW = { value: 0 };

const keyOf = (id) => `doc:${String(id).padStart(6, '0')}`;

/** Returns the microseconds of CPU time per page. */
async function measure(db, loop) {
  const before = process.cpuUsage();
  for (let page = 0; page < pages; page++) {
    const gte = keyOf((page * 3571) % (ROWS - PAGE_ROWS));
    const count = await loop(db.scan({ gte, limit: PAGE_ROWS }));
    if (count !== PAGE_ROWS) throw new Error(`The page at ${gte} has ${count} rows`);
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / pages;
}

async function compare(workdir, { options, valueOf }) {
  const db = await open(workdir, options);
  try {
    await Promise.all(Array.from({ length: ROWS }, (_, id) => db.put(keyOf(id), valueOf(id))));
    await db.flush();
    await db.settle();
    const pairs = [];
    for (let round = -WARM_ROUNDS; round < rounds; round++) {
      const pair = {};
      for (const name of round % 2 === 0 ? ['plain', 'awaited'] : ['awaited', 'plain']) {
        pair[name] = await measure(db, LOOPS[name]);
      }
      pair.bare = await measure(READY_ROWS, LOOPS.bare);
      if (round >= 0) pairs.push(pair);
    }
    return {
      for: median(pairs.map(({ plain }) => plain)),
      'for await': median(pairs.map(({ awaited }) => awaited)),
      ratio: median(pairs.map(({ plain, awaited }) => awaited / plain)),
      'least ratio': median(pairs.map(({ plain, bare }) => (plain + bare) / plain)),
    };
  } finally {
    await db.close();
  }
}

await inTemporaryDirectory(async (base) => {
  const rows = {};
  for (const [name, kind] of Object.entries(KINDS)) rows[name] = await compare(join(base, name), kind);
  printTable(`Microseconds of CPU time per page of ${PAGE_ROWS} rows`, rows, flags.json);
});
