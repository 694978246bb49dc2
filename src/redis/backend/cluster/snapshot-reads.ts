/**
 * The data that a batch has fetched at one snapshot (SnapshotReads), and the data that its command closures still need
 * (Wants). A closure that needs something else is aborted with MISSING, and runs again after the fetch.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { KEY_BYTES_MAX } from '../../../base/limits.js';
import type { ReadSnapshot } from '../../../cluster/rpc/messages/kv.js';
import type { Contention } from '../../../library/client/write/contention.js';
import { type KeyCounts, type StoredValue, watchName } from '../../backend.js';
import type { DeclaredRows } from './declared-rows.js';

/** A view throws this to abort a closure. One shared instance avoids the cost of capturing a stack trace. */
export const MISSING = new Error('not read yet');

/** Consecutive live keys of a database, without the empty key. */
export interface KeyListing {
  readonly db: number;
  /** The listing starts after this key, or at the first key if it is undefined. */
  readonly after: Uint8Array | undefined;
  readonly keys: Uint8Array[];
  /** True if the database has no further keys. */
  isEnd: boolean;
}

export interface RowsAhead {
  /** Returns the value of a row, null if the row is known to be absent, and undefined if it was not read ahead. */
  find(key: Uint8Array): StoredValue | null | undefined;
}

/**
 * The fetched data. Rows are indexed by key name (`watchName`), and an undefined value means that the row is absent.
 */
export class SnapshotReads {
  /** The leader's wall time in milliseconds, or 0 if it is not known yet. */
  nowMs: number;
  readonly rows = new Map<string, StoredValue | undefined>();
  readonly #listings: KeyListing[] = [];
  /** The key counts, by database. */
  readonly counts = new Map<number, KeyCounts>();
  /** A random key for each database, or undefined for an empty database. */
  readonly drawn = new Map<number, Uint8Array | undefined>();
  /**
   * The ids of newly created collections, as `watchName` gives them. Nothing is stored under them, so their rows need
   * no fetch.
   */
  readonly unused = new Set<string>();
  /** Further fetched rows, until a closure misses a row. Only a batch of read groups has them. */
  declared: DeclaredRows | undefined = undefined;
  /** The rows that were fetched although no closure had asked for them (read-ahead.ts). */
  ahead: RowsAhead | undefined = undefined;
  /**
   * The place of the batch in the leaders' queues. The reads name it, so that they count as those of a holder during
   * its turn.
   */
  contention: Contention | undefined = undefined;
  /** The total size of the fetched values. */
  bytes = 0;
  /** True once a store has answered one of these reads. */
  hasAnswer = false;
  /** True once a closure has treated hash fields as expired by `nowMs`. */
  hasExpiredFields = false;
  #at: ReadSnapshot | undefined = undefined;

  constructor(nowMs: number) {
    this.nowMs = nowMs;
  }

  /** The snapshot, or undefined before the first fetch. */
  get at(): ReadSnapshot | undefined {
    return this.#at;
  }

  /**
   * Returns the listing in which a scan continues after a key, which is a new and empty listing if none reaches that
   * key. The steps of one scan thus share a listing, and its growth saves them a fetch each.
   */
  listingAfter(db: number, after: Uint8Array | undefined): KeyListing {
    const known = this.#listings.find((listing) => listing.db === db && reaches(listing, after));
    if (known !== undefined) return known;
    const listing = { db, after, keys: [], isEnd: false };
    this.#listings.push(listing);
    return listing;
  }

  /** Moves the rows of `declared` to `rows`, where the later rounds and their limits expect all fetched rows. */
  absorbDeclared(): void {
    if (this.declared === undefined) return;
    const { keys, values } = this.declared;
    this.declared = undefined;
    for (const [i, value] of values.entries()) this.rows.set(watchName(keys[i] as Uint8Array), value ?? undefined);
  }

  /** Adds a row to `rows` if it was read ahead. */
  takeFromAhead(name: string, key: Uint8Array): boolean {
    const value = this.ahead?.find(key);
    if (value !== undefined) this.rows.set(name, value ?? undefined);
    return value !== undefined;
  }

  /** Fixes the snapshot and the current time of these reads. */
  begin(at: ReadSnapshot, nowMs: number): void {
    this.#at = at;
    this.nowMs = nowMs;
  }
}

function reaches({ after, keys, isEnd }: KeyListing, key: Uint8Array | undefined): boolean {
  if (key === undefined) return after === undefined;
  if (after !== undefined && compareArrays(key, after) < 0) return false;
  const last = keys.at(-1) ?? after;
  return isEnd || (last !== undefined && compareArrays(key, last) <= 0);
}

/** The data to fetch before the closures run again. */
export class Wants {
  /** The key listings that must be extended. */
  readonly listings = new Set<KeyListing>();
  hasTime = false;
  /** The databases whose keys must be counted. */
  readonly counts = new Set<number>();
  /** The databases from which a random key is needed, each with the random source of the command. */
  readonly draws = new Map<number, () => number>();

  /** `keys` has the rows, by key name. */
  constructor(readonly keys = new Map<string, Uint8Array>()) {}

  /** A key that is too long is left out, so that it fails only its own command. */
  add(keys: readonly Uint8Array[]): void {
    for (const key of keys) if (key.length <= KEY_BYTES_MAX) this.keys.set(watchName(key), key);
  }
}
