/**
 * The rows with an expiry time that a transaction has read, at any isolation level. Embedded and cluster transactions
 * share this class.
 *
 * An update (row-update.ts) creates its key if that is absent at the commit. If the transaction has read the row, and
 * the row has expired since, the update would bring it back without its expiry. The commit therefore gives such an
 * update the expiry that was read.
 *
 * The record has a fixed size limit, because a transaction with snapshot isolation may read any amount. Beyond the
 * limit, every key that is not recorded counts as read.
 */

import { MIB } from '../limits.js';

/**
 * Stands for the expiry time of a row that may have been read. The commit must look it up in the transaction's
 * snapshot.
 */
export const EXPIRY_UNKNOWN = -1;

const BYTES_MAX = 8 * MIB;
/** Heap overhead of a key: a string, a number and a map entry. */
const KEY_BYTES = 112;

export class ExpiringReads {
  /**
   * Maps the name of a row, which is any string that identifies it, to its expiry time. Undefined while it would be
   * empty.
   */
  #expiries: Map<string, number> | undefined = undefined;
  #bytes = 0;

  /** True if `add` records no more rows, so that a caller need not compute their names. */
  get isFull(): boolean {
    return this.#bytes >= BYTES_MAX;
  }

  /** Records a row that was read. `expiresAt` is in wall milliseconds or EXPIRY_UNKNOWN, but not 0. */
  add(name: string, expiresAt: number): void {
    if (this.isFull || this.#expiries?.has(name) === true) return;
    (this.#expiries ??= new Map()).set(name, expiresAt);
    this.#bytes += KEY_BYTES + name.length;
  }

  /**
   * Returns the expiry time with which a row was read, EXPIRY_UNKNOWN, or 0 if no expiring row of this name was read.
   */
  expiryOf(name: string): number {
    return this.#expiries?.get(name) ?? (this.isFull ? EXPIRY_UNKNOWN : 0);
  }

  clear(): void {
    this.#expiries = undefined;
    this.#bytes = 0;
  }
}
