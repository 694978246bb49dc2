/**
 * Which tables and key ranges running compactions hold. A job claims its input files, and per level the key
 * range it takes from or writes to; a claim is released as a whole, by its number, so nothing can be
 * left behind, whether source and output level are the same or not.
 *
 * Owned by the foreground thread.
 */

import { assert } from '../../base/assert.js';
import type { EncodedRange } from '../../base/key-range.js';
import { rangesMeet } from '../encoded-ranges.js';
import type { TableMeta } from '../sst/table-meta.js';

interface LevelRange extends EncodedRange {
  readonly level: number;
}

interface Claim {
  readonly files: readonly number[];
  readonly ranges: readonly LevelRange[];
}

/** What a job takes: satisfied by a CompactionPick. */
export interface Claimable extends EncodedRange {
  readonly inputs: readonly { readonly level: number; readonly meta: TableMeta }[];
  readonly outputLevel: number;
}

export class Claims {
  /** The numbers of the corrupt tables and value-log segments, which only a salvage may read (region/salvager.ts). */
  readonly quarantined = new Set<number>();
  readonly #claims = new Map<number, Claim>();
  readonly #files = new Set<number>();
  #lastNumber = 0;
  /** The callers of `untilRelease`. */
  readonly #waiters: (() => void)[] = [];

  /** Number of claims held. */
  get count(): number {
    return this.#claims.size;
  }

  /** Claims a job's inputs and output range; the returned number releases them. */
  claim(job: Claimable): number {
    const files = job.inputs.map((input) => input.meta.fileNumber);
    assert(!files.some((file) => this.#files.has(file)), 'claims: a table is claimed twice');
    for (const file of files) this.#files.add(file);
    const { lower, upper } = job;
    const levels = new Set([...job.inputs.map((input) => input.level), job.outputLevel]);
    const ranges = [...levels].map((level) => ({ level, lower, upper }));
    this.#lastNumber++;
    this.#claims.set(this.#lastNumber, { files, ranges });
    return this.#lastNumber;
  }

  /** Gives everything back that `claim` took. Requires a number that was not released yet. */
  release(number: number): void {
    const claim = this.#claims.get(number);
    assert(claim !== undefined, 'claims: released twice');
    this.#claims.delete(number);
    for (const file of claim.files) this.#files.delete(file);
    for (const resolve of this.#waiters.splice(0)) resolve();
  }

  /** Resolves when the next claim is released. Returns undefined if none is held. */
  untilRelease(): Promise<void> | undefined {
    return this.count === 0 ? undefined : new Promise((resolve) => this.#waiters.push(resolve));
  }

  /** True if no compaction may pick the table. */
  hasTable(meta: TableMeta): boolean {
    return this.isClaimed(meta) || this.quarantined.has(meta.fileNumber);
  }

  /** True if a running job holds the table. */
  isClaimed(meta: TableMeta): boolean {
    return this.#files.has(meta.fileNumber);
  }

  /** Returns true if a running job reads or writes this range of the level. */
  hasRange(level: number, range: EncodedRange): boolean {
    for (const claim of this.#claims.values()) {
      for (const held of claim.ranges) {
        if (held.level === level && rangesMeet(held, range)) return true;
      }
    }
    return false;
  }
}
