/**
 * The types of the watch API: change events and watch options. The embedded database and the cluster client share them.
 */

/** The fields that every change has. */
export interface ChangeOrigin {
  /**
   * A resume token: `watch({ after: token })` continues after this change. It is short, opaque ASCII and stays valid
   * across restarts.
   */
  readonly token: string;
  /**
   * True if no batch or transaction is partly delivered at this point, so the changes up to here can be applied
   * atomically. It is true at least for the last change of each group that arrives together. It is also safe to resume
   * after a change with `false`:
   * the rest of its batch is then delivered first.
   */
  readonly isWhole: boolean;
}

/** A key was set to a value. */
export interface PutChange<K = Uint8Array, V = Uint8Array> extends ChangeOrigin {
  /** Identifies the kind of change. */
  readonly type: 'put';
  /** The key that was written. */
  readonly key: K;
  /** The new value. */
  readonly value: V;
  /** When the key expires, in milliseconds since the Unix epoch. The expiry itself does not produce a change. */
  readonly expiresAt?: number;
  /** The custom version of the write, if it has one. */
  readonly version?: number;
}

/** A key was deleted. The key may not have existed. */
export interface DeleteChange<K = Uint8Array> extends ChangeOrigin {
  /** Identifies the kind of change. */
  readonly type: 'del';
  /** The key that was deleted. */
  readonly key: K;
  /** The custom version of the write, if it has one. */
  readonly version?: number;
}

/**
 * All keys in [start, end) were deleted. The bounds are those of the delete, even if they extend beyond the watched
 * range.
 */
export interface DeleteRangeChange extends ChangeOrigin {
  /** Identifies the kind of change. */
  readonly type: 'deleteRange';
  /** The inclusive start of the range. */
  readonly start: Uint8Array;
  /** The exclusive end, or undefined if the range has no upper bound. */
  readonly end: Uint8Array | undefined;
  /** The custom version of the write, if it has one. */
  readonly version?: number;
}

/**
 * A range delete in a watch with a key encoding. The bounds remain bytes, because the end of a prefix range is not a
 * valid key.
 */
export interface TypedDeleteRangeChange<K> extends DeleteRangeChange {
  /** Returns true if the key lies in the deleted range. */
  includes(key: K): boolean;
}

/**
 * One write, as a watch delivers it: a `PutChange`, a `DeleteChange` or a `DeleteRangeChange`. With a key encoding, the
 * last is a `TypedDeleteRangeChange`. The receiver owns all byte arrays in it.
 */
export type Change<K = Uint8Array, V = Uint8Array> =
  | PutChange<K, V>
  | DeleteChange<K>
  | ([K] extends [Uint8Array] ? DeleteRangeChange : TypedDeleteRangeChange<K>);

/**
 * Selects the key range to watch and where to start: now, or after a token. `Family` is the type of the column family
 * names.
 */
export interface WatchOptions<Key = Uint8Array | string, Family = string> {
  /** Only keys that start with this prefix. With the encoding `ordered`, an array matches whole leading elements. */
  readonly prefix?: Key | undefined;
  /** Only keys that are greater than or equal to this one. */
  readonly gte?: Key | undefined;
  /** Only keys that are greater than this one. */
  readonly gt?: Key | undefined;
  /** Only keys that are less than or equal to this one. */
  readonly lte?: Key | undefined;
  /** Only keys that are less than this one. */
  readonly lt?: Key | undefined;
  /** The column family. Default: `default`. */
  readonly columnFamily?: Family | undefined;
  /**
   * Delivers every change after this token, without gaps. The token is that of a change or of an earlier watch.
   * Default: the watch delivers every write that begins after the call.
   */
  readonly after?: string | undefined;
  /** Aborts the watch. The loop then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/**
 * A stream of changes, for use in `for await (const change of watch)`. The watch starts when it is created, not at the
 * first `next()`. Leaving the loop or calling `return()` ends the watch and releases its resources.
 */
export interface Watch<T = Change> extends AsyncIterableIterator<T> {
  /**
   * A resume token for the current position: every earlier change was delivered or lies outside the watched range. The
   * token advances even if the range has no writes. Save it after processing the delivered changes, so that an idle
   * range can be resumed too. It is undefined until the position is known. Directly after the first `watch()` of an
   * embedded database, reading it blocks the thread for a few syncs, which make the token survive a crash.
   */
  readonly token: string | undefined;
  /** Waits for the next change. */
  next(): Promise<IteratorResult<T, undefined>>;
  /** Ends the watch, and with it any `for await` loop over it. */
  return(): Promise<IteratorResult<T, undefined>>;
  /** Makes the watch usable in `for await`. Leaving the loop ends the watch. */
  [Symbol.asyncIterator](): this;
}
