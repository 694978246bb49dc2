/**
 * Records which data blocks of one table a count may skip through. A block is *plain* if it has no delete, no key
 * twice, and a restart point after exactly every RESTART_INTERVAL entries, which the format does not promise. If a
 * reader sees all entries of such a block, the number of rows between two restart points is known without decoding
 * them.
 *
 * The record takes one byte for each block. Only a count creates it, and it is evicted with the index of its table.
 */

const UNKNOWN = 0;
const PLAIN = 1;
/** The block is plain, and has rows with an expiry time. */
const EXPIRING = 2;
const MIXED = 3;

/** What one pass over a plain block has found. */
export interface BlockSummary {
  /** The highest sequence number or version. */
  readonly highest: number;
  /** The earliest expiry time, or Infinity. */
  readonly expiresAt: number;
}

export class BlockSummaries {
  readonly #states: Uint8Array;
  /** The extremes of all plain blocks so far. */
  #highest = 0;
  #expiresAt = Infinity;

  constructor(blocks: number) {
    this.#states = new Uint8Array(blocks);
  }

  has(block: number): boolean {
    return this.#states[block] !== UNKNOWN;
  }

  /** `summary` is undefined unless the block is plain. A row that has expired already spoils only its own block. */
  set(block: number, summary: BlockSummary | undefined, nowMs: number): void {
    this.#states[block] = MIXED;
    if (summary === undefined || summary.expiresAt <= nowMs) return;
    this.#states[block] = summary.expiresAt === Infinity ? PLAIN : EXPIRING;
    this.#highest = Math.max(this.#highest, summary.highest);
    this.#expiresAt = Math.min(this.#expiresAt, summary.expiresAt);
  }

  /**
   * True if every entry of the block is known to be a live row for a reader with this limit on sequence numbers and
   * versions.
   */
  isLive(block: number, highest: number, nowMs: number): boolean {
    const state = this.#states[block];
    return this.#highest <= highest && (state === PLAIN || (state === EXPIRING && this.#expiresAt > nowMs));
  }
}
