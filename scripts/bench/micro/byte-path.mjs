/**
 * Measures the CPU time of the byte API in several built checkouts, in turns. Prints the median and range in nanoseconds per operation.
 *
 *   node scripts/bench/micro/byte-path.mjs OLD_CHECKOUT NEW_CHECKOUT
 */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

const ROWS = 100_000;
const GROUP = 100;
const ROUNDS = 9;

async function measure(checkout) {
  const { open } = await import(pathToFileURL(resolve(checkout, 'dist/index.js')).href);
  const workdir = mkdtempSync(join(tmpdir(), 'nokv-byte-path-'));
  const db = await open(workdir);
  const value = Buffer.alloc(100, 1);
  const groups = Array.from({ length: ROWS / GROUP }, (_, group) =>
    Array.from({ length: GROUP }, (_, i) =>
      Buffer.from(`user${((group * GROUP + i) * 7919) % ROWS}`),
    ),
  );
  const times = {};
  const time = async (name, passes, call) => {
    const start = process.cpuUsage();
    for (let pass = 0; pass < passes; pass++) for (const keys of groups) await call(keys);
    const { user, system } = process.cpuUsage(start);
    times[name] = Math.round((1000 * (user + system)) / (passes * ROWS));
    await db.compact();
  };
  await time('put', 2, (keys) => keys.map((key) => db.put(key, value)).at(-1));
  await time('batch', 2, (keys) => db.batch(keys.map((key) => ({ type: 'put', key, value }))));
  await time('get', 5, (keys) => keys.map((key) => db.get(key)));
  await time('scan', 10, ([gte]) => [...db.scan({ gte, limit: GROUP })]);
  await db.close();
  rmSync(workdir, { recursive: true });
  return times;
}

function compare(checkouts) {
  const runs = checkouts.map(() => []);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, checkout] of checkouts.entries()) {
      runs[i].push(JSON.parse(execFileSync(process.execPath, [import.meta.filename, checkout])));
    }
  }
  for (const name of Object.keys(runs[0][0])) {
    const cells = runs.map((all) => {
      const sorted = all.map((times) => times[name]).sort((a, b) => a - b);
      return `${sorted[ROUNDS >> 1]} (${sorted[0]} to ${sorted.at(-1)})`;
    });
    console.log([name, ...cells].join('\t'));
  }
}

const checkouts = process.argv.slice(2);
if (checkouts.length > 1) compare(checkouts);
else console.log(JSON.stringify(await measure(checkouts[0] ?? '.')));
