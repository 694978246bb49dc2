/** One engine of bench:app-reads. It executes the commands that its parent sends, and responds to each. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { below, dataSetOf, randomOf, zipfianOf } from './data-sets.mjs';
import { ENGINES } from './engines.mjs';

const BATCH_ROWS = 10_000;
const GETS_PER_TURN = 200;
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
  for (let at = 0; at < rows; at += BATCH_ROWS) {
    const numbers = Array.from(
      { length: Math.min(BATCH_ROWS, rows - at) },
      (_, i) => ((at + i) * stride) % count,
    );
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

function gets(draw) {
  const keys = Array.from({ length: 20_000 * work }, () => keyOf(draw()));
  const run = async () => {
    let sum = 0;
    for (let at = 0; at < keys.length; at += GETS_PER_TURN, await nextTurn())
      sum += sumOfGets(keys, at);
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

const WORKLOADS = {
  // V8 optimizes the code that opens a scan only after thousands of calls.
  'short pages': (random) => pagesOf(random, 8000, () => 3),
  hot: (random) => gets(() => zipfian(random)),
  uniform: (random) => gets(() => below(random, count)),
  page: (random) => pagesOf(random, 400 * work, () => 20 + below(random, 81)),
  scan: (_, round) => ranges([[(round % SCAN_PARTS) * partRows, partRows]]),
};

async function measure({ workload, round }) {
  const { run, rows } = WORKLOADS[workload](randomOf(7_000_000 + round), round);
  const before = process.cpuUsage();
  const sum = await run();
  const { user, system } = process.cpuUsage(before);
  return { sum, us: (user + system) / rows };
}

process.on('message', async (command) =>
  process.send(await (command.fill ? fill() : measure(command))),
);
process.send({});
