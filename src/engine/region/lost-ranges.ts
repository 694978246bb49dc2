/**
 * The ranges of user keys whose rows on this store are incomplete or wrong. A salvage has dropped unreadable entries
 * there, so a read could miss a row or see an older version. The store refuses such reads until a Raft snapshot has
 * replaced the range.
 *
 * A loss in one family counts for all families, because a missing lock or commit record also makes the locked row
 * unreliable. The ranges belong to keys and not to regions, so they need no care in a split or a merge. They are stored
 * in one system row (docs/internals/formats/cluster-rows.md).
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { CorruptionError } from '../../base/errors.js';
import type { EncodedRange, UserRange } from '../../base/key-range.js';
import type { BatchOperation } from '../batch.js';
import { joinRanges, outsideOf, rangesMeet } from '../encoded-ranges.js';
import { KIND_PUT } from '../entry.js';
import { encodeKey, FAMILY_DEFAULT, FAMILY_SYSTEM, keySuccessor, REGION_FAMILIES } from '../key.js';
import type { Durability } from '../options.js';
import { rangeIn } from '../read/changes-since.js';
import type { EntryReader } from '../read/entry-reader.js';
import { decodeLostRanges, encodeLostRanges, LOST_RANGES_KEY, type LostRange } from '../store-rows/lost-ranges-row.js';

/** The part of the database that holds the system row. */
interface RowStore {
  readonly workdir: string;
  entryReader(): EntryReader;
  commit(operations: readonly BatchOperation[], durability: Durability): Promise<void>;
}

export class LostRanges {
  readonly #db: RowStore;
  #all: readonly LostRange[] = [];

  constructor(db: RowStore) {
    this.#db = db;
  }

  /** The array is replaced at each change. */
  get all(): readonly LostRange[] {
    return this.#all;
  }

  get isEmpty(): boolean {
    return this.#all.length === 0;
  }

  /** @throws CorruptionError, IoError */
  load(): void {
    const bytes = this.#db.entryReader().get(FAMILY_SYSTEM, LOST_RANGES_KEY, 1);
    if (bytes !== undefined) this.#all = decodeLostRanges(bytes, this.#db.workdir);
  }

  /** Returns the error of a lost range that overlaps `range`, if there is one. */
  errorIn(range: UserRange): CorruptionError | undefined {
    return this.isEmpty ? undefined : this.#find(encodedRangeOf(range));
  }

  /** @throws CorruptionError if a key of the range is lost */
  checkRange(range: UserRange): void {
    const error = this.errorIn(range);
    if (error !== undefined) throw error;
  }

  /** @throws CorruptionError if the key is lost */
  checkKey(key: Uint8Array): void {
    const lower = encodeKey(FAMILY_DEFAULT, key);
    const error = this.#find({ lower, upper: keySuccessor(lower) });
    if (error !== undefined) throw error;
  }

  /**
   * Adds ranges in memory. They replace the parts of earlier ones that they overlap, so a repeated call adds nothing.
   */
  add(ranges: readonly EncodedRange[], error: CorruptionError, isStored: boolean): void {
    // A stored range must not give way to one that a restart forgets.
    const earlier = this.#all.flatMap((lost) => (lost.isStored && !isStored ? [lost] : without(lost, ranges)));
    const added = ranges.map(({ lower, upper }) => ({ lower, upper, error, isStored }));
    this.#all = [...earlier, ...added];
  }

  /** Makes the current ranges durable. @throws (rejects) the errors of a commit */
  save(): Promise<void> {
    const value = encodeLostRanges(this.#all.filter(({ isStored }) => isStored));
    const row = { family: FAMILY_SYSTEM, key: LOST_RANGES_KEY, value, expiresAt: 0, version: 0 };
    return this.#db.commit([{ kind: KIND_PUT, ...row }], 'disk');
  }

  /**
   * Takes `range` out of the lost ranges in `known`, because its rows have been replaced or are no longer needed. A
   * range that is not in `known` stays, because it may be a loss among the new rows.
   */
  remove(range: EncodedRange, known: readonly LostRange[]): void {
    const removed = new Set(known.filter((lost) => rangesMeet(lost, range)));
    if (removed.size === 0) return;
    this.#all = this.#all.flatMap((lost) => (removed.has(lost) ? without(lost, [range]) : [lost]));
    // If the write fails, the next start of the store only repairs the range once more.
    if ([...removed].some(({ isStored }) => isStored)) this.save().catch(() => undefined);
  }

  #find(range: EncodedRange): CorruptionError | undefined {
    return this.#all.find((lost) => rangesMeet(lost, range))?.error;
  }
}

/** `ranges` are sorted and disjoint. A range that they do not touch keeps its identity, by which `remove` knows it. */
const without = (lost: LostRange, ranges: readonly EncodedRange[]): LostRange[] =>
  ranges.some((range) => rangesMeet(range, lost))
    ? outsideOf(lost, ranges).map((piece) => ({ ...lost, ...piece }))
    : [lost];

/** Encodes a range of user keys in the form of a LostRange. */
export function encodedRangeOf({ start, end }: UserRange): EncodedRange {
  return rangeIn(FAMILY_DEFAULT, start, end);
}

/**
 * Returns the user keys that ranges of encoded keys cover in any family of a region, as sorted, disjoint ranges of the
 * default family.
 */
export function userKeysOf(ranges: readonly EncodedRange[]): EncodedRange[] {
  const all = encodedRangeOf({ start: undefined, end: undefined });
  const moved = (bound: Uint8Array): Uint8Array => Uint8Array.from(bound).fill(FAMILY_DEFAULT, 0, 1);
  const pieces = REGION_FAMILIES.flatMap((family) => {
    const whole = { lower: Uint8Array.of(family), upper: Uint8Array.of(family + 1) };
    return ranges
      .filter((range) => rangesMeet(range, whole))
      .map(({ lower, upper }) => ({
        lower: compareArrays(lower, whole.lower) <= 0 ? all.lower : moved(lower),
        upper: compareArrays(upper, whole.upper) >= 0 ? all.upper : moved(upper),
      }));
  });
  return joinRanges(pieces);
}
