/** Measures the memory and threads of a small database, and what it leaks. It runs the build in a separate process. */

import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';

const PRELUDE = `
  import { readdirSync } from 'node:fs';
  import { join } from 'node:path';
  import { runInNewContext } from 'node:vm';
  const { open } = await import(process.argv[1]);
  const directory = process.argv[2];
  const megabytes = () => process.memoryUsage.rss() / 1e6;
  const threads = () => (process.platform === 'linux' ? readdirSync('/proc/self/task').length : 0);
  const once = async (name, options) => {
    const db = await open(join(directory, name), options);
    await db.put('key', 'value');
    await db.flush();
    return db;
  };
`;

/** Runs a script, and parses its output as JSON. */
function measure(script: string, flags: readonly string[] = []): unknown {
  const library = pathToFileURL(`${ROOT}/dist/index.js`).href;
  const code = ['--input-type=module', '--eval', PRELUDE + script, library, temporaryDirectory()];
  const { stdout, stderr } = runNode([...flags, ...code]);
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

it('a database of one row holds little memory and no thread of its own', () => {
  const { each, more } = measure(`
    const databases = [await once('first')];
    const [memory, before] = [megabytes(), threads()];
    for (let i = 0; i < 12; i++) databases.push(await once('tenant' + i));
    console.log(JSON.stringify({ each: (megabytes() - memory) / 12, more: threads() - before }));
    await Promise.all(databases.map((db) => db.close()));
  `) as { each: number; more: number };
  expect(each).toBeLessThan(4);
  expect(more).toBeLessThan(3);
});

it('a database keeps no reference to the arenas that it has dropped', () => {
  const script = `
    const db = await open(join(directory, 'db'));
    const arenas = [];
    const fill = async () => {
      arenas.push(new WeakRef(db.parts.state().active.memtable.arena.data));
      await db.put('key', 'value');
      db.get('key');
      [...db.scan()];
      await db.flush();
      db.parts.core.pool.clear();
    };
    for (let i = 0; i < 3; i++) await fill();
    await new Promise((resolve) => setImmediate(resolve));
    gc();
    console.log(arenas.filter((arena) => arena.deref() !== undefined).length);
    await db.close();
  `;
  expect(measure(script, ['--expose-gc'])).toBe(0);
});

it.each([
  ['in memory', `':memory:'`],
  ['on disk', `join(directory, 'db' + i)`],
])('a database %s that is dropped without a close is collected', (_, path) => {
  const script = `
    const parts = [];
    const use = async (i) => {
      const db = await open(${path}, { autoCompaction: false });
      await db.put('key', 'value');
      await db.flush();
      db.get('key');
      await db.batch(Array.from({ length: 3000 }, (_, i) => ({ type: 'put', key: 'row' + i, value: 'x'.repeat(1000) })));
      parts.push(new WeakRef(db.parts.core), new WeakRef(db.parts.core.tree.current));
    };
    for (let i = 0; i < 3; i++) await use(i);
    const left = () => parts.filter((part) => part.deref() !== undefined).length;
    const pause = () => new Promise((resolve) => setTimeout(resolve, 250));
    // Short timers may hold a database that has just written.
    for (let i = 0; i < 40 && left() > 0; i++) await pause().then(() => gc());
    const count = left();
    // The dropped databases have left the budgets of the thread.
    const db = await once('last');
    await pause();
    const { neededBytes } = db.stats().cache.index;
    await db.close();
    const alone = await once('alone', { indexCacheBytes: 2 ** 20 });
    console.log(JSON.stringify([count, neededBytes - alone.stats().cache.index.neededBytes]));
    await alone.close();
  `;
  expect(measure(script, ['--expose-gc'])).toEqual([0, 0]);
});

it('tenants that update their rows stay within the memory of a small container', () => {
  const peak = measure(`
    process.constrainedMemory = () => 512 * 2 ** 20;
    const puts = Array.from({ length: 100 }, (_, i) => ({ type: 'put', key: 'row' + i, value: 'x'.repeat(1000) }));
    const tenants = [];
    for (let i = 0; i < 40; i++) tenants.push(await open(join(directory, 'tenant' + i)));
    for (let round = 0; round < 130; round++) {
      await Promise.all(tenants.map((db) => db.batch(puts)));
      // No backlog of flushes builds up, however slow the machine is.
      if (round % 5 === 0) await Promise.all(tenants.map((db) => db.settle()));
    }
    console.log(process.resourceUsage().maxRSS / 1024);
    await Promise.all(tenants.map((db) => db.close()));
  `);
  expect(peak).toBeLessThan(512);
});

/**
 * Imports 400 MB in a container of 1 GiB, beside a database of `otherRows` rows of 1 KB. Returns the peak of resident
 * memory in MiB.
 */
const peakOfImport = (otherRows: number): number =>
  measure(`
    process.constrainedMemory = () => 2 ** 30;
    const value = 'x'.repeat(1000);
    const puts = (first, length) => Array.from({ length }, (_, i) => ({ type: 'put', key: 'row' + (1e8 + first + i), value }));
    const busy = await open(join(directory, 'busy'));
    const other = await open(join(directory, 'other'));
    if (${otherRows} === 0) await other.close();
    else await other.batch(puts(0, ${otherRows}));
    for (let i = 0; i < 400_000; i += 200) {
      await busy.batch(puts(i, 200));
      // No backlog of flushes builds up, however slow the machine is.
      if (i % 10_000 === 0) await busy.settle();
    }
    console.log(process.resourceUsage().maxRSS / 1024);
    await Promise.all([busy.close(), other.close()]);
  `) as number;

it('a second database adds little to the resident memory of an import', () => {
  expect(peakOfImport(1)).toBeLessThan(1.25 * peakOfImport(0));
});

it('databases that import one after the other give their flushed memtables back', () => {
  const grown = measure(`
    process.constrainedMemory = () => 512 * 2 ** 20;
    const puts = Array.from({ length: 200 }, (_, i) => ({ type: 'put', key: 'row' + i, value: 'x'.repeat(1000) }));
    const tenants = [];
    let before;
    for (let i = 0; i < 24; i++) {
      if (i === 8) before = megabytes();
      tenants.push(await open(join(directory, 'tenant' + i)));
      // Each tenant fills one memtable of 16 MiB.
      for (let round = 0; round < 82; round++) await tenants[i].batch(puts);
      await tenants[i].settle();
    }
    console.log(megabytes() - before);
    await Promise.all(tenants.map((db) => db.close()));
  `);
  expect(grown).toBeLessThan(150);
});

it('opening and closing databases leaks no memory', () => {
  const grown = measure(`
    await (await once('first')).close();
    const before = megabytes();
    for (let i = 0; i < 40; i++) await (await once('next' + i)).close();
    console.log(megabytes() - before);
  `);
  expect(grown).toBeLessThan(100);
});

it('a job does not remove the gc function from an application that has exposed it', () => {
  const script = `
    await (await once('first')).close();
    console.log(JSON.stringify(runInNewContext('typeof gc')));
  `;
  expect(measure(script, ['--expose-gc'])).toBe('function');
  expect(measure(script)).toBe('undefined');
});
