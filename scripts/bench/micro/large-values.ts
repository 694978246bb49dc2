/**
 * Micro benchmark of reads from the value log: `npm run bench:micro -- large-values`. 50,000 rows of 4 KiB and 16 MiB of cache,
 * so that most reads miss. Groups of 32 keys are read with `get` and with `getMany`, in turns. Prints medians of the
 * processor time per value.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Prng } from '../../../src/base/prng.js';
import { open } from '../../../src/index.js';

const ROWS = 50_000;
const GROUP_KEYS = 32;
const GROUPS = 100;
const ROUNDS = 31;

const random = new Prng(1);
const keys = Array.from({ length: ROWS }, (_, i) => `user${String(i).padStart(12, '0')}`);
const groupFrom = (first: number): string[] => keys.slice(first, first + GROUP_KEYS);
const patterns = {
  neighbours: () => groupFrom(random.below(ROWS - GROUP_KEYS)),
  scattered: () => Array.from({ length: GROUP_KEYS }, () => keys[random.below(ROWS)] as string),
};

function microsPerValue(draw: () => string[], read: (group: string[]) => unknown): number {
  const groups = Array.from({ length: GROUPS }, draw);
  const before = process.cpuUsage();
  for (const group of groups) read(group);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / GROUPS / GROUP_KEYS;
}

function median(figures: number[]): string {
  return (figures.sort((a, b) => a - b)[figures.length >> 1] as number).toFixed(1);
}

const path = mkdtempSync(join(tmpdir(), 'nokv-large-values-'));
const db = await open(path, { cacheBytes: 16 << 20, compression: 'none' });
const value = new Uint8Array(4096).fill(7);
for (let first = 0; first < ROWS; first += GROUP_KEYS) {
  await Promise.all(groupFrom(first).map((key) => db.put(key, value)));
}
await db.compact();
for (const [name, draw] of Object.entries(patterns)) {
  const single: number[] = [];
  const many: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    single.push(microsPerValue(draw, (group) => group.map((key) => db.get(key))));
    many.push(microsPerValue(draw, (group) => db.getMany(group)));
  }
  console.log(`${name.padEnd(12)} get ${median(single)} us, getMany ${median(many)} us`);
}
await db.close();
rmSync(path, { recursive: true });
