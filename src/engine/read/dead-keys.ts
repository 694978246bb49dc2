/**
 * Limits what dead keys cost a scan. A key is dead if its deciding entry is a delete, has expired, or lies under a
 * range tombstone. A cursor reports each dead key that it passes, and there are two remedies:
 *
 * - If a range tombstone is newer than every entry of a source, that source skips the tombstone's range with one seek.
 *   The other sources need not move with it, because the tombstone also covers every entry that a skipped one has
 *   shadowed.
 * - Otherwise only a flush or a compaction helps. The steps are charged to the source, and the background work starts
 *   once they have cost as much as that work would (background/background.ts).
 */

import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { DeadKeyObserver, ProgressListener } from '../iterators/entry-cursor.js';
import type { TombstoneSet } from '../range-tombstones.js';
import type { ReadState } from '../read-state/read-view.js';
import type { RowQuery } from '../tree/flat-cursor.js';
import type { Level } from '../tree/tree-version.js';

/** A seek is tried at one of this many dead keys, because it costs more than the few steps over a short range. */
const SKIP_KEYS = 16;
/**
 * Dead keys are charged in units of this many, so a scan that passes fewer causes no background work. A multiple of
 * SKIP_KEYS.
 */
const CHARGED_KEYS = 1024;
/** A seek into a table costs about as much as the steps over this many keys. */
const KEYS_PER_SEEK = 32;

export class DeadKeys implements DeadKeyObserver {
  listener: ProgressListener | undefined = undefined;
  readonly #state: ReadState;
  readonly #sortedRuns: readonly Level[];
  readonly #tombstones: readonly TombstoneSet[];
  readonly #query: RowQuery;
  /** It starts so that the second dead key tries a seek. */
  #count = SKIP_KEYS - 2;
  /** The entries that have been passed since the listener was last called. */
  #unreported = 0;
  /** The skipped range in which the listener was last called. */
  #reportedSkip: EncodedRange | undefined = undefined;

  /**
   * The sources of the cursor are ranked in this order: the active memtable, the sealed memtables, and `sortedRuns`.
   */
  constructor(state: ReadState, sortedRuns: readonly Level[], tombstones: readonly TombstoneSet[], query: RowQuery) {
    this.#state = state;
    this.#sortedRuns = sortedRuns;
    this.#tombstones = tombstones;
    this.#query = query;
  }

  pass(rank: number, key: Uint8Array, start: number, length: number): EncodedRange | undefined {
    if (++this.#count % SKIP_KEYS !== 0) return undefined;
    const { active, sealed, tree } = this.#state;
    const inMemory = rank === 0 ? active : sealed[rank - 1];
    const sortedRun = this.#sortedRuns[Math.max(0, rank - 1 - sealed.length)] as Level;
    if (this.#count % CHARGED_KEYS === 0) {
      const file = inMemory?.logNumber ?? sortedRun.metas[sortedRun.indexFor(key, start, length)]?.fileNumber;
      if (file !== undefined) tree.deadKeyCosts.add(file, CHARGED_KEYS / KEYS_PER_SEEK);
    }
    const skip = this.#findSkip(key, start, length, inMemory?.memtable.maxEntryVersion ?? sortedRun.maxVersion);
    this.#unreported += SKIP_KEYS;
    // Each skipped range is reported once, because a seek to a later key in it would make every source fetch blocks
    // there again.
    if (skip !== undefined && holds(this.#reportedSkip, key, start, length)) return skip;
    this.#reportedSkip = skip ?? this.#reportedSkip;
    this.#report(key, start, length);
    return skip;
  }

  passNewer(key: Uint8Array, start: number, length: number): void {
    if (++this.#unreported >= SKIP_KEYS) this.#report(key, start, length);
  }

  #report(key: Uint8Array, start: number, length: number): void {
    const count = this.#unreported;
    this.#unreported = 0;
    this.listener?.onProgress(count, key, start, length);
  }

  /** Returns a range around the key in which all entries up to the version `newest` are covered. */
  #findSkip(key: Uint8Array, start: number, length: number, newest: number): EncodedRange | undefined {
    const { lower, upper, seqMax, versionMax } = this.#query;
    for (const tombstones of this.#tombstones) {
      const cover = tombstones.findCover(key, start, length, newest, Infinity, seqMax, versionMax);
      if (cover === undefined) continue;
      return {
        lower: compareArrays(cover.lower, lower) > 0 ? cover.lower : lower,
        upper: compareArrays(cover.upper, upper) < 0 ? cover.upper : upper,
      };
    }
    return undefined;
  }
}

function holds(range: EncodedRange | undefined, key: Uint8Array, start: number, length: number): boolean {
  const compareWith = (bound: Uint8Array): number => compareBytes(key, start, length, bound, 0, bound.length);
  return range !== undefined && compareWith(range.lower) >= 0 && compareWith(range.upper) < 0;
}
