/**
 * The snapshots and scans of the common interface (database.ts), which defined collections use too. This file has only
 * types.
 */

import type { Given } from '../encoding/encoding.js';
import type { Awaitable } from './overloads.js';

/** A consistent state of all keys. Close it, because an open snapshot keeps old versions on disk. */
export interface DatabaseSnapshot {
  /** The wall time in milliseconds at which reads with this snapshot evaluate expiry. */
  readonly createdMs: number;
  /** True until the snapshot or its database is closed. */
  readonly isOpen: boolean;
  /** Releases the versions that only this snapshot sees. It may be called repeatedly. */
  close(): void;
  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/** A row of a `DatabaseScan`. */
export interface DatabaseRow<K = Uint8Array, V = Uint8Array> {
  /** The key of the row. */
  readonly key: K;
  /** In a keys-only scan, this is empty, or undefined if the rows have an encoding. */
  readonly value: V;
}

/** The rows of a range, read from one snapshot. Iterate with `for await`, or call `next` or `take` and then `close`. */
export interface DatabaseScan<K = Uint8Array, V = Uint8Array> extends AsyncIterable<DatabaseRow<K, V>> {
  /** Returns the next row. At the end, closes the scan and returns undefined. */
  next(): Awaitable<DatabaseRow<K, V> | undefined>;
  /** Returns the next `count` rows, or fewer if the scan ends. */
  take(count: number): Awaitable<DatabaseRow<K, V>[]>;
  /** Returns all remaining rows, and closes the scan. */
  toArray(): Awaitable<DatabaseRow<K, V>[]>;
  /**
   * Continues at the first row at or after `key` in scan direction, within the scan's range. A finished scan stays
   * finished.
   */
  seek(key: Given<K>): void;
  close(): void;
  [Symbol.dispose](): void;
}
