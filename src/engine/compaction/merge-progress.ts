/**
 * Estimates how much of a manual compaction is done, from the sizes of the levels. The compaction merges each level
 * into the next one that has tables, and finally rewrites the tables of the last level that still have garbage.
 */

import { sumOfBytes, type TableMeta } from '../sst/table-meta.js';

export interface LevelSize {
  readonly bytes: number;
  /** The part of `bytes` that the compaction has not replaced yet. It matters only for the last level. */
  readonly staleBytes: number;
}

export class MergeProgress {
  /** The bytes that the merges must read in all. */
  readonly #totalBytes: number;
  /** For each level above the last one, the bytes that the merges read to take one of its bytes to the last level. */
  readonly #costs: number[];
  #share = 0;

  /** `levels` are all levels at the start, from L0 down. */
  constructor(levels: readonly LevelSize[]) {
    const upper = levels.slice(0, -1);
    // The merge into the last level reads each byte once more. That level's own tables count as its stale bytes.
    this.#costs = upper.map(() => 1);
    let carried = 0;
    for (const [level, { bytes }] of upper.entries()) {
      if (carried > 0 && bytes > 0) {
        this.#costs = this.#costs.map((cost, above) => cost + (above < level ? (carried + bytes) / carried : 0));
      }
      carried += bytes;
    }
    this.#totalBytes = this.#bytesLeft(levels);
  }

  /** Returns a number from 0 to 1. It never falls, although new writes fill the upper levels again. */
  shareDone(levels: readonly LevelSize[]): number {
    if (this.#totalBytes > 0) this.#share = Math.max(this.#share, 1 - this.#bytesLeft(levels) / this.#totalBytes);
    return this.#share;
  }

  #bytesLeft(levels: readonly LevelSize[]): number {
    const merges = this.#costs.reduce((sum, cost, level) => sum + cost * (levels[level]?.bytes ?? 0), 0);
    return merges + (levels.at(-1)?.staleBytes ?? 0);
  }
}

/** Follows the compaction of the tables that `levelsOf` returns. The result tells the share that is done since. */
export function followMerge(levelsOf: () => readonly (readonly TableMeta[])[]): () => number {
  const first = new Set(levelsOf().flatMap((tables) => tables.map(({ fileNumber }) => fileNumber)));
  const sizes = (): LevelSize[] =>
    levelsOf().map((tables) => ({
      bytes: sumOfBytes(tables),
      staleBytes: sumOfBytes(tables.filter(({ fileNumber }) => first.has(fileNumber))),
    }));
  const progress = new MergeProgress(sizes());
  return () => progress.shareDone(sizes());
}
