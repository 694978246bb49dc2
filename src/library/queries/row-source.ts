/**
 * The rows that `find`, `live` and a filtered count examine. library/embedded/scan-source.ts and chunk-source.ts
 * implement this interface.
 */

import type { PagePlan } from './page-plan.js';

export interface ByteRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The rows of an embedded scan lack this property. */
  readonly expiresAt?: number;
}

export interface ListedRow {
  readonly key: unknown;
  readonly value: unknown;
}

/**
 * Stands for a row that fails `PagePlan.mayMatch`, and for an index entry that has outlived its row or lies in a gap of
 * its range.
 */
export const SKIPPED = Symbol('skipped');
/** Tells the caller to await `RowSource.wait` before it asks for the row again. */
export const PENDING = Symbol('pending');

/** The most rows that a source fetches at once, or delivers in one turn of the event loop. */
export const CHUNK_ROWS_MAX = 1000;

/** The rows of a range in scan order, all from one snapshot. A row is decoded only when it is requested. */
export interface RowSource<R extends ListedRow = ListedRow> {
  readonly plan: PagePlan;
  /** The expiry time of the row that `next` has just returned, or 0. */
  readonly expiresAt: number;
  /** Returns the next row, or undefined at the end. */
  next(): R | undefined | typeof SKIPPED | typeof PENDING;
  wait(): Promise<void>;
  /**
   * Returns the stored key of the row or index entry that `next` has just passed, or undefined if the range is known to
   * end with it. Only `close` may follow this call.
   */
  position(): Uint8Array | undefined;
  close(): void;
}
