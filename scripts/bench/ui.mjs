/**
 * Measures `nokv ui` in Chromium, beside an application that writes 100 rows a second with `multiProcess`. Needs a
 * build, and Linux.
 *
 *   npm run bench:ui -- [--rows 1000000,10000000] [--tables 10000] [--rounds 5] [--chromium PATH] [--json]
 *
 * The rows are orders of about 100 bytes with one index. Each round starts the command and a new browser profile.
 * "first rows" runs from opening the link until the table has been drawn, and "next page" from the click until then.
 * "while searching" turns the pages in one tab while another searches all rows. The memory is the largest resident size
 * of the command after its search. The figures are medians.
 *
 * The view of the tree is measured on a closed database with at least --tables small tables. "first picture" runs from
 * opening the link until the levels have been drawn, and the others from the click. An empty --rows, or --tables 0,
 * leaves that part out.
 */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import { killAll } from '../lib/children.mjs';
import { PROGRAM } from '../lib/nokv.mjs';
import { inTemporaryDirectory, mapValues, median, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const flags = flagsOf(import.meta.url, {
  rows: { type: 'string', default: '1000000,10000000' },
  tables: { type: 'string', default: '10000' },
  rounds: { type: 'string', default: '5' },
  chromium: { type: 'string', default: '/usr/bin/chromium' },
  json: { type: 'boolean', default: false },
});
const [rounds, sizes, tables] = orUsage(import.meta.url, () => [
  integerOf(flags, 'rounds', 1, 100),
  flags.rows
    .split(',')
    .filter(Boolean)
    .map((rows) => integerOf({ rows }, 'rows', 2000, 1e9)),
  integerOf(flags, 'tables', 0, 1e6),
]);

const BATCH_ROWS = 2000;
const TURNS = 10;
const { open } = createRequire(import.meta.url)('../../entry/index.cjs');

const keyOf = (i) => `o-${String(i).padStart(9, '0')}`;
const orderOf = (i) => ({
  customer: `customer ${i >> 4}`,
  status: ['open', 'paid', 'shipped'][i % 3],
  cents: 100 + (i % 9973),
  placed: new Date(1.7e12 + i * 1000),
  address: { city: `city ${i % 211}`, zip: String(10_000 + (i % 80_000)) },
});

async function fill(db, count) {
  const orders = await db.define('orders');
  await orders.index('byPlaced', { fields: ['placed'] });
  for (let first = 0; first < count; first += BATCH_ROWS) {
    const numbers = Array.from({ length: Math.min(BATCH_ROWS, count - first) }, (_, i) => first + i);
    await orders.batch(numbers.map((i) => ({ type: 'put', key: keyOf(i), value: orderOf(i) })));
  }
  await orders.put(keyOf(count - 1), { ...orderOf(count - 1), cents: -1 });
  return orders;
}

/**
 * Runs in the page. It clicks a button, if one is named, and resolves to the milliseconds until a new first row has
 * been drawn.
 */
async function untilDrawn(label) {
  const firstKey = () => document.querySelector('[aria-busy=false] tbody th')?.title;
  const [before, start] = label ? [firstKey(), performance.now()] : [undefined, 0];
  if (label) document.querySelector(`[aria-label="${label}"]`).click();
  while (firstKey() === undefined || firstKey() === before) await new Promise(requestAnimationFrame);
  await new Promise((resolve) => setTimeout(resolve));
  return performance.now() - start;
}

async function turnPages(page) {
  const times = [];
  for (let turn = 0; turn < TURNS; turn++) times.push(await page.evaluate(untilDrawn, 'Next page'));
  return median(times);
}

async function timed(work) {
  const start = performance.now();
  await work();
  return performance.now() - start;
}

/**
 * Starts the command and a browser profile, and resolves to the times that `measure` returns, with the memory of the
 * command.
 */
async function round(browser, workdir, measure) {
  const stdio = ['ignore', 'pipe', 'inherit'];
  const args = [PROGRAM, 'ui', '--workdir', workdir, '--json', '--quiet'];
  const server = spawn(process.execPath, args, { stdio });
  const context = await browser.newContext();
  try {
    const { link } = JSON.parse((await once(server.stdout, 'data'))[0]);
    context.setDefaultTimeout(0);
    const times = await measure(await context.newPage(), link);
    const status = readFileSync(`/proc/${server.pid}/status`, 'utf8');
    return { ...times, 'memory, MiB': Number(/VmHWM:\s*(\d+)/.exec(status)[1]) / 1024 };
  } finally {
    await context.close();
    await killAll([server]);
  }
}

async function mediansOf(browser, workdir, measure) {
  const results = [];
  for (let i = 0; i < rounds; i++) results.push(await round(browser, workdir, measure));
  return mapValues(results[0], (_, name) => median(results.map((one) => one[name])));
}

async function measureRows(page, link) {
  await page.goto(link);
  const first = await page.evaluate(untilDrawn);
  const next = await turnPages(page);
  const other = await page.context().newPage();
  const address = `${new URL(link).origin}/#collection=orders`;
  const found = () => other.getByText(/^1 match in [\d,]+ rows$/).waitFor();
  const search = await timed(() => other.goto(`${address}&where=cents<0`).then(found));
  await other.reload();
  await page.bringToFront();
  return {
    'first rows, ms': first,
    'next page, ms': next,
    'while searching, ms': await turnPages(page),
    'search of all rows, s': search / 1000,
  };
}

/**
 * Writes random keys, so that the levels overlap, and the history has flushes and compactions. Returns the number of
 * tables.
 */
async function fillTree(workdir) {
  const options = { tableBytes: 16 * 1024, memtableBytes: 16 << 20, baseLevelBytes: 16 << 20, durability: 'os' };
  const count = () => readdirSync(workdir).filter((name) => name.endsWith('.sst')).length;
  const put = () => ({
    type: 'put',
    key: randomBytes(8).toString('hex'),
    value: randomBytes(1000),
  });
  do {
    const db = await open(workdir, options);
    for (let batch = 0; batch < Math.min(20, tables / 200); batch++) {
      await db.batch(Array.from({ length: BATCH_ROWS }, put));
    }
    await db.flush();
    await db.close();
  } while (count() < tables);
  return count();
}

/**
 * Runs in the page. It clicks an element, if one is named, and resolves to the milliseconds until `awaited` has been
 * drawn.
 */
async function untilShown([clicked, awaited]) {
  const start = clicked ? performance.now() : 0;
  if (clicked) document.querySelector(clicked).click();
  do await new Promise(requestAnimationFrame);
  while (!document.querySelector(awaited));
  await new Promise((resolve) => setTimeout(resolve));
  return performance.now() - start;
}

async function measureTree(page, link) {
  await page.goto(`${link}&tree`);
  const first = await page.evaluate(untilShown, [undefined, '.lane .block']);
  await page.locator('.spinner').first().waitFor({ state: 'detached' });
  const repeated = async (label, times) => {
    const all = [];
    while (all.length < times) all.push(await page.evaluate(untilShown, [`[aria-label="${label}"]`, '.plot']));
    return median(all);
  };
  const step = await repeated('Previous edit', TURNS);
  await repeated('Last edit', 1);
  return {
    'first picture, ms': first,
    'step, ms': step,
    'zoom, ms': await repeated('Zoom in', 5),
    'panel, ms': await page.evaluate(untilShown, ['.level:last-child .level-head', '.panel h3']),
  };
}

await inTemporaryDirectory(async (base) => {
  const [table, tree] = [{}, {}];
  const browser = await chromium.launch({
    executablePath: flags.chromium,
    args: ['--disable-gpu'],
  });
  try {
    for (const count of sizes) {
      const db = await open(join(base, `rows-${count}`), { multiProcess: true, durability: 'os' });
      const orders = await fill(db, count);
      let written = 0;
      const write = (i) => orders.put(keyOf(i), { ...orderOf(i), status: `update ${written}` });
      const timer = setInterval(() => void write((7919 * written++) % (count - 1)), 10);
      try {
        table[`${count.toLocaleString('en')} rows`] = await mediansOf(browser, db.workdir, measureRows);
      } finally {
        clearInterval(timer);
        await db.close();
      }
    }
    if (tables > 0) {
      const workdir = join(base, 'tree');
      const count = await fillTree(workdir);
      tree[`${count.toLocaleString('en')} tables`] = await mediansOf(browser, workdir, measureTree);
    }
  } finally {
    await browser.close();
  }
  printTable('nokv ui, durability os', { ...table, ...tree }, flags.json);
});
