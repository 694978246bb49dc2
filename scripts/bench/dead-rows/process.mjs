/**
 * One run of bench:dead-rows. It loads the other rows, runs a workload in one engine, and prints the figures as JSON.
 */

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { measure } from '../../lib/children.mjs';
import { ENGINES } from './engines.mjs';
import { keyOf, valuesOf, WORKLOADS } from './workloads.mjs';

const MS_PER_OPERATION = 100;
const OPERATIONS_PER_TURN = 20;
const OPERATIONS_PER_DISK_SAMPLE = 2000;
const LOAD_ROWS = 1000;

const settings = JSON.parse(process.argv[2]);
const { directory, operations, otherRows } = settings;
// The monotonic clock advances too, because NoKV would otherwise distrust the leaps of the wall clock.
const [startMs, realMs] = [Date.now(), performance.now.bind(performance)];
let simulatedMs = 0;
Date.now = () => startMs + simulatedMs;
performance.now = () => realMs() + simulatedMs;

/** The bytes that this process has passed to write calls. No engine here writes through a memory map. */
const writtenBytes = () => Number(/^wchar: (\d+)$/m.exec(readFileSync('/proc/self/io', 'latin1'))[1]);

function diskBytes() {
  const blocksOf = (name) => statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0;
  return 512 * readdirSync(directory, { recursive: true }).reduce((sum, name) => sum + blocksOf(name), 0);
}

const db = await ENGINES[settings.engine](settings);
const [orders, value] = [await db.table('orders'), valuesOf(100)];
for (let at = 0; at < otherRows; at += LOAD_ROWS) {
  const length = Math.min(LOAD_ROWS, otherRows - at);
  await orders.load(Array.from({ length }, (_, i) => [keyOf(at + i), value()]));
}
await db.compact?.();
await db.settle?.();
const loadedBytes = diskBytes();
const operate = await WORKLOADS[settings.workload](db);
let [done, peakBytes] = [0, loadedBytes];

async function run(count) {
  let sum = 0;
  for (let left = count - 1; left >= 0; left--) {
    simulatedMs += MS_PER_OPERATION;
    sum += await operate(done++);
    if (left % OPERATIONS_PER_TURN === 0) await nextTurn();
    if (left % OPERATIONS_PER_DISK_SAMPLE === 0) peakBytes = Math.max(peakBytes, diskBytes());
  }
  await db.settle?.();
  return sum;
}

await run(Math.ceil(operations / 5));
const delays = monitorEventLoopDelay({ resolution: 1 });
const writtenBefore = writtenBytes();
delays.enable();
const { sum, us } = await measure({ run: () => run(operations), rows: operations });
delays.disable();
const figures = {
  'CPU, us': us,
  'written, bytes': (writtenBytes() - writtenBefore) / operations,
  'disk, MB': (peakBytes - loadedBytes) / 1e6,
  'longest block, ms': delays.max / 1e6,
};
await db.close();
console.log(JSON.stringify({ sum, ...figures }));
