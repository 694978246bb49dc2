/**
 * What watchers cost: CPU time of a write with its delivery, and memory. Each watcher checks that it gets its changes once and in order.
 *
 *   node --expose-gc scripts/bench/micro/watchers.mjs
 */
import assert from 'node:assert';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { open } from '../../../dist/index.js';

const WATCHERS = 1000;
const GROUP = 100;
const ROUNDS = 3;
/** Write n goes to prefix n % WATCHERS. Watcher i expects the writes from `first(i)` on, in steps of `step`. */
const CASES = [
  { name: 'no watcher', watchers: 0, writes: 200_000 },
  { name: 'other keys', writes: 200_000, prefix: (i) => `x${i}:`, first: () => Infinity },
  {
    name: 'one prefix each',
    writes: 200_000,
    prefix: (i) => `${i}:`,
    first: (i) => i,
    step: WATCHERS,
  },
  { name: 'all keys', writes: 300, prefix: () => '', first: () => 0, step: 1 },
];

async function follow(watch, first, step, writes) {
  for (let n = first; n < writes; n += step) {
    const { value: change } = await watch.next();
    assert.equal((change.value[0] << 16) | (change.value[1] << 8) | change.value[2], n);
  }
}

function heapBytes() {
  globalThis.gc();
  return process.memoryUsage().heapUsed;
}

async function measure({ watchers = WATCHERS, writes, prefix, first, step }) {
  const workdir = mkdtempSync(join(tmpdir(), 'nokv-watchers-'));
  const db = await open(workdir);
  const before = heapBytes();
  const loops = Array.from({ length: watchers }, (_, i) =>
    follow(db.watch({ prefix: prefix(i) }), first(i), step, writes),
  );
  const heapMb = (heapBytes() - before) / 1e6;
  const value = Buffer.alloc(100);
  const start = process.cpuUsage();
  for (let n = 0; n < writes; n++) {
    value.writeUIntBE(n, 0, 3);
    const written = db.put(`${n % WATCHERS}:${n}`, value);
    if ((n + 1) % GROUP === 0) await written;
  }
  await Promise.all(loops);
  const { user, system } = process.cpuUsage(start);
  await db.close();
  rmSync(workdir, { recursive: true });
  return { us: (user + system) / writes, heapMb };
}

const results = CASES.map(() => []);
for (let round = 0; round < ROUNDS; round++) {
  for (const [i, one] of CASES.entries()) results[i].push(await measure(one));
}
for (const [i, { name }] of CASES.entries()) {
  const { us, heapMb } = results[i].sort((a, b) => a.us - b.us)[ROUNDS >> 1];
  console.log(`${name.padEnd(16)} ${us.toFixed(1)} us a write, ${heapMb.toFixed(1)} MB of heap`);
}
