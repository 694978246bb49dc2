/**
 * The digest of a cluster's backup. It is the digest of row-digest.ts with version 0 for every row, because a restore
 * assigns new versions. Expiry times are in wall time. The empty Redis key counts as in empty-key.ts, wherever it is
 * stored.
 */

import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM, KEY_TERMINATOR } from '../key.js';
import { digestText, NO_ROWS, RowDigest, type RowTotals, sumOf } from './row-digest.js';

/** The row count and the digest of a table or of a whole backup. */
export interface BackupTotals {
  readonly rows: number;
  /** 16 hexadecimal digits, as `digestText` writes them. */
  readonly digest: string;
}

const EMPTY_KEY = Uint8Array.of(FAMILY_DEFAULT, KEY_TERMINATOR);

export class BackupDigest {
  readonly #digest = new RowDigest();

  /** Adds a row, given as an encoded key and a value. A row of a hidden column family must be the empty Redis key. */
  add(
    key: Uint8Array,
    keyStart: number,
    keyLength: number,
    expiresAt: number,
    value: Uint8Array,
    valueStart: number,
    valueLength: number,
  ): void {
    const family = key[keyStart];
    if (family === FAMILY_REPLICATED_SYSTEM || family === FAMILY_SYSTEM) {
      this.#digest.add(EMPTY_KEY, 0, EMPTY_KEY.length, 0, expiresAt, value, valueStart, valueLength);
    } else {
      this.#digest.add(key, keyStart, keyLength, 0, expiresAt, value, valueStart, valueLength);
    }
  }

  get totals(): BackupTotals {
    return { rows: this.#digest.rows, digest: digestText(this.#digest) };
  }
}

/** Adds the totals of disjoint sets of rows. */
export function sumOfTotals(parts: readonly BackupTotals[]): BackupTotals {
  const sum = parts.reduce<RowTotals>((before, { rows, digest }) => {
    const high = Number.parseInt(digest.slice(0, 8), 16);
    const low = Number.parseInt(digest.slice(8), 16);
    return sumOf(before, { ...NO_ROWS, rows, high, low });
  }, NO_ROWS);
  return { rows: sum.rows, digest: digestText(sum) };
}
