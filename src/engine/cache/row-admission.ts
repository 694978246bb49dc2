/**
 * Decides whether a value that a point read has found enters the row cache, if it came from a memtable or the value
 * log.
 *
 * A later hit saves a fixed amount of work, whereas the copy costs in proportion to the value, mostly for touching cold
 * memory. A large value is therefore admitted only now and then, once the cache is full. Rows that are read often still
 * enter within a few reads. The choice is pseudo-random, so that it does not follow a pattern in the reads, and it
 * depends only on the sequence of calls.
 */

/**
 * A value of at most this size is always admitted. The chance of a larger one is inversely proportional to its size.
 */
const CHEAP_BYTES = 512;
/** The lowest chance is one in this many. */
const ODDS_MAX = 8;

export class RowAdmission {
  /** State of the xorshift generator. Never 0. */
  #state = 0x2545_f491;

  /** `hasRoom` says that the cache has unused memory. */
  admits(valueBytes: number, hasRoom: boolean): boolean {
    if (valueBytes <= CHEAP_BYTES || hasRoom) return true;
    let state = this.#state;
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    this.#state = state;
    const draw = (state >>> 16) / 0x1_0000;
    return draw * Math.min(valueBytes, ODDS_MAX * CHEAP_BYTES) < CHEAP_BYTES;
  }
}
