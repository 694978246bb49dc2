/**
 * Numbers for stores, regions and whoever needs one, of one leadership of the control plane: none is given out twice. They begin far above
 * those that operators write into topology files, and pass over all that are in use.
 */
import { NokvError } from '../../base/errors.js';
import { EPOCH_MS } from '../../raftstore/region/timestamp.js';

const FIRST_ID = 1_000_000;
/** At once. */
const IDS_MAX = 1_000_000;
/** The durable bound is raised so far ahead; a new leader leaves out what is left. */
const AHEAD = 1_000;
/** A rebuilt PD skips at least so many. */
const UNSEEN = 1_000_000;
/** A cluster uses far fewer than a hundred ids a second, and this rate stays below ID_MAX for as long as timestamps last. */
const MS_PER_ID = 10;
/** Ids of the control plane itself begin far above. */
const ID_MAX = 2 ** 39;

export class Ids {
  #next: number;
  #until: number;

  /** `until`: as the last leadership left it; 0: there was none. */
  constructor(until: number) {
    this.#next = Math.max(FIRST_ID, until);
    this.#until = until;
  }

  /** Somebody has this one. */
  pass(id: number): void {
    if (id >= this.#next && id < ID_MAX) this.#next = id + 1;
  }

  /** True if an id that a PD has given out was passed. */
  get isUsed(): boolean {
    return this.#next > FIRST_ID;
  }

  /**
   * A rebuilt PD calls this after it has passed all reported ids. Its predecessors also gave out ids that no report shows, such as those of
   * merged regions, and they may have been rebuilt too. So it continues at a number that grows with the cluster time.
   */
  skipUnseen(timeMs: number): void {
    this.#next = Math.max(this.#next + UNSEEN, Math.floor((timeMs - EPOCH_MS) / MS_PER_ID));
  }

  /** The first of `count`; 0: the durable bound has to be raised to `boundFor` as many. @throws NokvError NOKV_INVALID */
  take(count: number): number {
    if (!Number.isSafeInteger(count) || count < 1 || count > IDS_MAX) {
      throw new NokvError('NOKV_INVALID', 'Cannot give so many ids, or so few', {
        details: { count },
        hint: `Ask for 1 to ${IDS_MAX} at once`,
      });
    }
    const first = this.#next;
    if (first + count > this.#until) return 0;
    this.#next += count;
    return first;
  }

  boundFor(count: number): number {
    return this.#next + count + AHEAD;
  }

  /** It is durable. */
  raised(until: number): void {
    this.#until = until;
  }
}
