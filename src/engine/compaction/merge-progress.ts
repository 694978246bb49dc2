/**
 * Estimates how much of a manual compaction is done, from the sizes of the levels. The compaction merges each level
 * into the next one that has tables, and finally rewrites the tables of the last level that still have garbage.
 */

import { sumOfBytes, type TableMeta } from '../sst/table-meta.js';

export interface LevelSize {
  readonly bytes: number;
  /** The part of `bytes` that a rewrite may still have to read. It matters only for the last level. */
  readonly staleBytes: number;
}

export class MergeProgress {
  /** The bytes that the merges must read in all. */
  readonly totalBytes: number;
  /** For each level above the last one, the bytes that the merges read to take one of its bytes to the last level. */
  readonly #costs: number[];
  /** The same for a stale byte of the last level. It is 0 if the merges rewrite those bytes on their way. */
  readonly #staleCost: number;
  #share = 0;

  /** `levels` are all levels at the start, from L0 down. */
  constructor(levels: readonly LevelSize[]) {
    const lastLevel = levels.length - 1;
    this.#costs = Array.from({ length: lastLevel }, () => 0);
    let carried = 0;
    for (const [level, { bytes }] of levels.entries()) {
      if (carried > 0 && (bytes > 0 || level === lastLevel)) {
        this.#costs = this.#costs.map((cost, above) => cost + (above < level ? (carried + bytes) / carried : 0));
      }
      carried += bytes;
    }
    const { bytes = 0, staleBytes = 0 } = levels[lastLevel] ?? {};
    this.#staleCost = carried === bytes && staleBytes > 0 ? bytes / staleBytes : 0;
    this.totalBytes = this.#bytesLeft(levels);
  }

  /** Returns a number from 0 to 1. It never falls, although new writes fill the upper levels again. */
  shareDone(levels: readonly LevelSize[]): number {
    if (this.totalBytes > 0) this.#share = Math.max(this.#share, 1 - this.#bytesLeft(levels) / this.totalBytes);
    return this.#share;
  }

  #bytesLeft(levels: readonly LevelSize[]): number {
    const merges = this.#costs.reduce((sum, cost, level) => sum + cost * (levels[level]?.bytes ?? 0), 0);
    return merges + this.#staleCost * (levels.at(-1)?.staleBytes ?? 0);
  }
}

/** Follows the compaction of the tables that `levelsOf` returns, from now on. */
export function followMerge(levelsOf: () => readonly (readonly TableMeta[])[]): {
  readonly totalBytes: number;
  shareDone(): number;
} {
  const first = new Set(levelsOf().flatMap((tables) => tables.map(({ fileNumber }) => fileNumber)));
  const sizes = (): LevelSize[] =>
    levelsOf().map((tables) => ({
      bytes: sumOfBytes(tables),
      staleBytes: sumOfBytes(tables.filter(({ fileNumber }) => first.has(fileNumber))),
    }));
  const progress = new MergeProgress(sizes());
  return { totalBytes: progress.totalBytes, shareDone: () => progress.shareDone(sizes()) };
}
