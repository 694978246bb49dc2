/**
 * The allocator of store and region ids during one PD term. No id is allocated twice. Ids start far above those that
 * operators write into topology files, and skip every id that is reported as in use.
 */

import { assert } from '../../../base/assert.js';
import { NokvError } from '../../../base/errors.js';
import { EPOCH_MS } from '../../../base/time/timestamp.js';

const FIRST_ID = 1_000_000;
/** The most ids that one request may allocate. */
const IDS_MAX = 1_000_000;
/** The persisted bound is raised this far ahead. A new leader skips the unused rest. */
const AHEAD = 1_000;
/** A rebuilt PD skips at least this many ids. */
const UNSEEN = 1_000_000;
/**
 * A cluster uses far fewer than a hundred ids a second, and this rate stays below ID_MAX for as long as timestamps
 * last.
 */
const MS_PER_ID = 10;
/** The ids of PD's own members and region are above this limit. */
const ID_MAX = 2 ** 39;

export class Ids {
  #next: number;
  #until: number;
  /** The highest id that this leader has allocated, or 0. */
  #last = 0;

  /** `until` is the bound that the previous leader persisted, or 0 if there was none. */
  constructor(until: number) {
    this.#next = Math.max(FIRST_ID, until);
    this.#until = until;
  }

  /** Records that an id is in use, so that only higher ids are allocated. */
  markUsed(id: number): void {
    if (id >= this.#next && id < ID_MAX) this.#next = id + 1;
  }

  /** True if an id from PD's range is known to be in use. */
  get isUsed(): boolean {
    return this.#next > FIRST_ID;
  }

  /**
   * A rebuilt PD calls this after it has passed all reported ids. Its predecessors also gave out ids that no report
   * shows, such as those of merged regions, and they may have been rebuilt too. So it continues at a number that grows
   * with the cluster time.
   */
  skipUnseen(timeMs: number): void {
    this.#next = Math.max(this.#next + UNSEEN, Math.floor((timeMs - EPOCH_MS) / MS_PER_ID));
  }

  /**
   * Allocates `count` ids and returns the first. Returns 0 if the persisted bound must first be raised to
   * `boundFor(count)`.
   * @throws NokvError NOKV_INVALID
   */
  take(count: number): number {
    if (!Number.isSafeInteger(count) || count < 1 || count > IDS_MAX) {
      throw new NokvError('NOKV_INVALID', 'Cannot allocate ids: the count is out of range', {
        details: { count },
        hint: `Ask for 1 to ${IDS_MAX} at once`,
      });
    }
    const first = this.#next;
    if (first + count > this.#until) return 0;
    this.#next += count;
    this.#last = this.#next - 1;
    return first;
  }

  boundFor(count: number): number {
    return this.#next + count + AHEAD;
  }

  /** Asserts that neither this leader nor the next one would allocate an id again. */
  checkInvariants(): void {
    assert(this.#last < this.#next, 'ids: none is allocated twice');
    assert(this.#last === 0 || this.#last < this.#until, 'ids: all are below the persisted bound');
  }

  /** Records that this bound is durable. */
  raised(until: number): void {
    this.#until = until;
  }
}
