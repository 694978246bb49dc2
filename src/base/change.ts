/**
 * Changes that a watcher is told of, and what it asks for: the same for the embedded database and for the client of a
 * cluster. Only types. What may be relied on stands with each field.
 */

/** What every change has. */
export interface ChangeOrigin {
  /** Go on behind this change: `watch({ after: token })`. Opaque, short, plain ASCII; survives a restart. */
  readonly token: string;
  /**
   * No batch or transaction is half delivered up to this change: all up to here can be applied at once. It is true at least of the last
   * change of what came together; a change with `false` is safe to resume behind, too, and the rest then comes next.
   */
  readonly isWhole: boolean;
}

/** A key has this value now. */
export interface PutChange<K = Uint8Array, V = Uint8Array> extends ChangeOrigin {
  readonly type: 'put';
  readonly key: K;
  readonly value: V;
  /** Wall milliseconds at which the key is gone. That it expires is no change of its own. */
  readonly expiresAt?: number;
  /** Of a managed write: the version that its writer gave it. */
  readonly version?: number;
}

/** A key is gone; perhaps it was not there. */
export interface DeleteChange<K = Uint8Array> extends ChangeOrigin {
  readonly type: 'del';
  readonly key: K;
  readonly version?: number;
}

/** All keys of [start, end) are gone. The bounds are those of the delete, also where they reach beyond the range that is watched. */
export interface DeleteRangeChange extends ChangeOrigin {
  readonly type: 'deleteRange';
  readonly start: Uint8Array;
  /** undefined: up to the last key. */
  readonly end: Uint8Array | undefined;
  readonly version?: number;
}

/** Where keys have an encoding, the bounds stay bytes: the end of a prefix is no key. */
export interface TypedDeleteRangeChange<K> extends DeleteRangeChange {
  /** Is this key among those that are gone? */
  includes(key: K): boolean;
}

/** One write. All bytes are the receiver's own. */
export type Change<K = Uint8Array, V = Uint8Array> =
  | PutChange<K, V>
  | DeleteChange<K>
  | ([K] extends [Uint8Array] ? DeleteRangeChange : TypedDeleteRangeChange<K>);

/** Which changes: those of a range of keys, from now on or behind a token. `Family` names the column families there are. */
export interface WatchOptions<Key = Uint8Array | string, Family = string> {
  readonly prefix?: Key;
  readonly gte?: Key;
  readonly gt?: Key;
  readonly lte?: Key;
  readonly lt?: Key;
  readonly columnFamily?: Family;
  /**
   * All changes behind this one, without a gap. Default: every write that begins after the call. Rejects with
   * NOKV_HISTORY_GONE when they are not all kept any more, with NOKV_INVALID when it is no token of this database.
   */
  readonly after?: string;
  /** Ends the loop with its reason as the error. */
  readonly signal?: AbortSignal;
}

/**
 * `for await (const change of watch)`. It begins with the call that made it, not with the first `next()`. Leaving the loop, or
 * `return()`, ends it and frees what it holds.
 */
export interface Watch<T = Change> extends AsyncIterableIterator<T> {
  /**
   * How far it has come: everything up to here was handed out, or is not in its range. So it moves on also where nothing changes: keep
   * it when what was handed out is done with, and a quiet range can be resumed like a busy one. undefined: not known yet.
   */
  readonly token: string | undefined;
  next(): Promise<IteratorResult<T, undefined>>;
  return(): Promise<IteratorResult<T, undefined>>;
  [Symbol.asyncIterator](): this;
}
