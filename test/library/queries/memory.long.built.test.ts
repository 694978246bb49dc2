/** Measures what ended live lists leave behind. It runs the build in a separate process. */

import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { ROOT, runNode } from '../../commands/support/spawn.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

/**
 * The lists end with `break`, with a signal of their own and with an error. Those that break share a signal that never
 * aborts.
 */
const SCRIPT = `
  const { open } = await import(process.argv[1]);
  const db = await open(process.argv[2], { multiProcess: process.argv[3] === 'true' });
  const rows = await db.define('rows');
  const byN = await rows.index('n', { fields: ['n'] });
  await rows.put('row', { n: 1 }, { ttlMs: 3_600_000 });
  const { signal } = new AbortController();
  let filters = [];
  const use = async (i) => {
    const controller = new AbortController();
    const filter = () => i % 3 !== 2 || undefined();
    filters.push(new WeakRef(filter));
    const options = { filter, signal: i % 3 === 1 ? controller.signal : signal };
    try {
      for await (const _ of i % 2 === 0 ? byN.live(options) : rows.live({ gte: 'a' + i, ...options })) {
        if (i % 3 === 0) break;
        controller.abort();
      }
    } catch {}
  };
  const round = async (first) => {
    await Promise.all(Array.from({ length: 1000 }, (_, i) => use(first + i)));
    await db.settle();
    await new Promise((resolve) => setImmediate(resolve));
    gc();
    const alive = filters.filter((filter) => filter.deref() !== undefined).length;
    filters = [];
    await new Promise((resolve) => setImmediate(resolve));
    gc();
    return { alive, bytes: process.memoryUsage().heapUsed };
  };
  // The heap grows during the first rounds, while the compiler optimizes the code.
  let before, after;
  for (let i = 0; i < 6; i++) before = await round(1000 * i);
  for (let i = 6; i < 14; i++) after = await round(1000 * i);
  console.log(JSON.stringify({ alive: after.alive, bytesPerList: (after.bytes - before.bytes) / 8000 }));
  await db.close();
`;

it.each([false, true])('a thousand ended lists leave no memory behind (multiProcess: %s)', (multiProcess) => {
  const library = pathToFileURL(`${ROOT}/dist/index.js`).href;
  const args = [SCRIPT, library, temporaryDirectory(), String(multiProcess)];
  // V8 holds a closure while a background thread optimizes it, which would keep that list's filter alive.
  const flags = ['--expose-gc', '--no-concurrent-recompilation', '--input-type=module'];
  const { stdout, stderr } = runNode([...flags, '--eval', ...args]);
  // Node would also warn here if each list added its own listener to the shared signal.
  expect(stderr).toBe('');
  const { alive, bytesPerList } = JSON.parse(stdout) as { alive: number; bytesPerList: number };
  expect(alive).toBe(0);
  // The compiler's output accounts for a few bytes. A list that stayed reachable would hold several thousand.
  expect(bytesPerList).toBeLessThan(150);
});
