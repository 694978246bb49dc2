/** The types of the watch API: change events and watch options. The embedded database and the cluster client share them. */

/** The fields that every change has. */
export interface ChangeOrigin {
  /**
   * A resume token: `watch({ after: token })` continues after this change. It is short, opaque ASCII and stays valid across
   * restarts.
   */
  readonly token: string;
  /**
   * True if no batch or transaction is partly delivered at this point, so the changes up to here can be applied atomically. It is
   * true at least for the last change of each group that arrives together. It is also safe to resume after a change with `false`:
   * the rest of its batch is then delivered first.
   */
  readonly isWhole: boolean;
}

/** A key was set to a value. */
export interface PutChange<K = Uint8Array, V = Uint8Array> extends ChangeOrigin {
  readonly type: 'put';
  readonly key: K;
  readonly value: V;
  /** When the key expires, in milliseconds since the Unix epoch. The expiry itself does not produce a change. */
  readonly expiresAt?: number;
  /** For a managed write, the version that the writer assigned. */
  readonly version?: number;
}

/** A key was deleted. The key may not have existed. */
export interface DeleteChange<K = Uint8Array> extends ChangeOrigin {
  readonly type: 'del';
  readonly key: K;
  readonly version?: number;
}

/** All keys in [start, end) were deleted. The bounds are those of the delete, even if they extend beyond the watched range. */
export interface DeleteRangeChange extends ChangeOrigin {
  readonly type: 'deleteRange';
  readonly start: Uint8Array;
  /** The exclusive end, or undefined if the range has no upper bound. */
  readonly end: Uint8Array | undefined;
  readonly version?: number;
}

/** A range delete in a watch with a key encoding. The bounds remain bytes, because the end of a prefix range is not a valid key. */
export interface TypedDeleteRangeChange<K> extends DeleteRangeChange {
  /** Returns true if the key lies in the deleted range. */
  includes(key: K): boolean;
}

/** One write. The receiver owns all byte arrays in it. */
export type Change<K = Uint8Array, V = Uint8Array> =
  | PutChange<K, V>
  | DeleteChange<K>
  | ([K] extends [Uint8Array] ? DeleteRangeChange : TypedDeleteRangeChange<K>);

/** Selects the key range to watch and where to start: now, or after a token. `Family` is the type of the column family names. */
export interface WatchOptions<Key = Uint8Array | string, Family = string> {
  readonly prefix?: Key;
  readonly gte?: Key;
  readonly gt?: Key;
  readonly lte?: Key;
  readonly lt?: Key;
  readonly columnFamily?: Family;
  /**
   * Delivers every change after this token, without gaps. By default, the watch delivers every write that begins after the call.
   * Rejects with NOKV_HISTORY_GONE if some of the changes are no longer retained, and with NOKV_INVALID if the token is not from
   * this database.
   */
  readonly after?: string;
  /** Aborts the watch. The loop then throws the signal's reason. */
  readonly signal?: AbortSignal;
}

/**
 * A stream of changes, for use in `for await (const change of watch)`. The watch starts when it is created, not at the first
 * `next()`. Leaving the loop or calling `return()` ends the watch and releases its resources.
 */
export interface Watch<T = Change> extends AsyncIterableIterator<T> {
  /**
   * A resume token for the current position: every earlier change was delivered or lies outside the watched range. The token
   * advances even if the range has no writes. Save it after processing the delivered changes, so that an idle range can be
   * resumed too. It is undefined until the position is known.
   */
  readonly token: string | undefined;
  next(): Promise<IteratorResult<T, undefined>>;
  return(): Promise<IteratorResult<T, undefined>>;
  [Symbol.asyncIterator](): this;
}
