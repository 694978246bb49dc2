/** Builds and corrupts the workdirs of the tests of the tree. */

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { open } from '../../../src/index.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const keysFrom = (first: number, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `k${String(first + i).padStart(4, '0')}`);

/** Returns bytes that depend only on the seed, and do not compress. */
export const noise = (seed: string, outputLength: number): Buffer =>
  createHash('shake128', { outputLength }).update(seed).digest();

export const puts = (first: number, count: number, bytes = 100) =>
  keysFrom(first, count).map((key) => ({ type: 'put' as const, key, value: noise(key, bytes) }));

export const deletes = (first: number, count: number) =>
  keysFrom(first, count).map((key) => ({ type: 'del' as const, key }));

/**
 * Returns a closed workdir. It has flushed 400 rows, then the deletes of 100 rows among them, and has compacted both
 * tables into one.
 */
export async function writeHistory(): Promise<string> {
  const workdir = join(temporaryDirectory(), 'data');
  const db = await open(workdir, { autoCompaction: false });
  for (const operations of [puts(0, 400), deletes(100, 100)]) {
    await db.batch(operations);
    await db.flush();
  }
  await db.compact();
  await db.close();
  return workdir;
}

export const tableFiles = (workdir: string): string[] =>
  readdirSync(workdir)
    .filter((name) => name.endsWith('.sst'))
    .map((name) => join(workdir, name));

export function flipByte(path: string, offset: number): void {
  const bytes = readFileSync(path);
  bytes[offset] = bytes[offset]! ^ 0xff;
  writeFileSync(path, bytes);
}
