/** Reads the costs of a process from /proc. */

import { readFileSync } from 'node:fs';

/** /proc counts CPU time in hundredths of a second. */
const TICK_MS = 10;

/** Returns the CPU time, the resident memory, and the bytes that the process has read from files and sockets. */
export function costsOf({ process: { pid } }) {
  const read = (name) => readFileSync(`/proc/${pid}/${name}`, 'utf8');
  const fields = read('stat').split(') ').at(-1).split(' ');
  return {
    ms: performance.now(),
    cpuMs: (Number(fields[11]) + Number(fields[12])) * TICK_MS,
    residentBytes: Number(/VmRSS:\s+(\d+)/.exec(read('status'))[1]) * 1024,
    readBytes: Number(/rchar: (\d+)/.exec(read('io'))[1]),
  };
}

/** The growth of one cost per second between two readings. */
export const rateOf = (name, before, after) => (1000 * (after[name] - before[name])) / (after.ms - before.ms);

export const rounded = (number) => Number(number.toPrecision(3));

/** Keys that divide the key space into `regions` regions. Region i holds the keys that begin with `prefixOf(i)`. */
export const prefixOf = (region) => `table/${String(region).padStart(10, '0')}`;
export const splitKeysOf = (regions) => Array.from({ length: regions - 1 }, (_, i) => prefixOf(i + 1));
