/**
 * The store under the gateway: atomic read-modify-write of a set of keys, scans, expiry. Commands see it through
 * keyspace/keyspace.ts; an embedded database implements it with everything at hand (nothing to wait for but the commit), a
 * cluster client with reads ahead of `body` and retries around it.
 *
 * A key is the row key of keyspace/row-keys.ts, which also says its database: 0 ... KEY_BYTES_MAX bytes, compared as bytes.
 * A value is a string of bytes and maybe the wall time in
 * milliseconds at which it is gone; an expired value is absent for everybody from that millisecond on.
 */
import type { BoundedSpan } from './keyspace/row-keys.js';
import type { Relay } from './relay.js';
import type { BorrowedBytes } from './protocol/reply.js';

export interface StoredValue {
  /** The store's: not to be altered, valid until the body returns or, when it is replied, until it is written. */
  readonly bytes: Uint8Array;
  /** Wall milliseconds, or NO_EXPIRY. */
  readonly expiresAt: number;
}

export const NO_EXPIRY = 0;

/** Which reads of a command are counted as lookups of its client (keyspace_hits, keyspace_misses). */
export const COUNT_NONE = 0;
/** `get` and `borrow`: what a write looks at beside is its own business. */
export const COUNT_VALUES = 1;
export const COUNT_ALL = 2;
export type Counting = typeof COUNT_NONE | typeof COUNT_VALUES | typeof COUNT_ALL;

/** Since the start, or CONFIG RESETSTAT. */
export interface Lookups {
  hits: number;
  misses: number;
}

/** Named keys as of one moment, with the changes made through it so far. */
export interface View {
  /** The moment, wall milliseconds; the same throughout one body. */
  readonly nowMs: number;
  /** Set before each command. */
  counting?: Counting;
  /** Called before each command, with its flags. Only a view that notes reads for client tracking has it. */
  onCommand?(flags: readonly string[]): void;
  /** The rows that one body may change, where the store has such a limit. */
  readonly writeRowsMax?: number;
  get(key: Uint8Array): StoredValue | undefined;
  /** As `get`, of the value alone, for the reply to a command that asks for nothing else. */
  borrow?(key: Uint8Array): Uint8Array | BorrowedBytes | undefined;
  /** As `get`, for the type and the expiry: of a value longer than HEAD_BYTES_MAX it may leave out the bytes. */
  peek(key: Uint8Array): StoredValue | undefined;
  /** Without reading the value, where the store can. */
  has(key: Uint8Array): boolean;
  /**
   * A value whose expiresAt is not after nowMs is deleted instead. Key and value are the view's from now on: nobody
   * alters them any more.
   */
  set(key: Uint8Array, value: Uint8Array, expiresAt: number): void;
  /** As `set`; the value was made for this call, and nobody else has its memory: it may be altered by `alterByte`. */
  setFresh?(key: Uint8Array, value: Uint8Array, expiresAt: number): void;
  /**
   * Sets (`isOn`) or clears the bits of `mask` in a byte of a value. Returns the byte as it was; undefined when nothing was
   * done because the value has to be written anew.
   */
  alterByte?(key: Uint8Array, at: number, mask: number, isOn: boolean): number | undefined;
  /** Was it there? */
  delete(key: Uint8Array): boolean;

  /**
   * Rows that are not keys. They do not expire, and are neither counted nor watched. A conflict is not seen in them: whoever
   * changes one also changes the key that leads to it.
   */
  getRow(key: Uint8Array): Uint8Array | undefined;
  putRow(key: Uint8Array, value: Uint8Array): void;
  /** Also for a key that is absent: an expired value then stays away, whatever happens to the clock. */
  deleteRow(key: Uint8Array): void;
  /** These keys or rows are read next. */
  prefetch?(keys: readonly Uint8Array[]): void;
  /** The rows of a collection that was made just now: nothing is stored there. */
  markUnused?(span: BoundedSpan): void;
  /** In [0, 1). A body that runs again gets the same numbers. */
  random(): number;
}

/** Keys by numbers, for clients; scan-cursors.ts. */
export interface CursorStore {
  /** `before`: the cursor that the step went on from; 0: none. */
  keep(key: Uint8Array, before: number): string;
  find(cursor: number): Uint8Array | undefined;
}

/** Instead of a key: very many keys that are gone were passed. Those that follow come after `key`. */
export class PassedKeys {
  constructor(readonly key: Uint8Array) {}
}

/** Live keys of a database, and how many of them expire. */
export interface KeyCounts {
  readonly keys: number;
  readonly expiring: number;
}

export interface RowPage {
  readonly keys: readonly Uint8Array[];
  /** Where the next page starts; undefined: there is none. */
  readonly next: Uint8Array | undefined;
}

/** Whole databases as of one moment. */
export interface KeyspaceView extends View {
  /** Live keys, exactly, without a scan. */
  size(db: number): number;
  /** Those of them that expire. */
  expiring(db: number): number;
  /**
   * Live keys in byte order from the first one that is greater than `after` (all, when undefined), changes of this
   * view included. Keys are copies.
   */
  keysAfter(db: number, after: Uint8Array | undefined): Iterable<Uint8Array>;
  /** As keysAfter, and tells where it is when it has found nothing for long. */
  stepsAfter?(db: number, after: Uint8Array | undefined): Iterable<Uint8Array | PassedKeys>;
  /** Some live key, any; undefined when there is none. `random` gives numbers in [0, 1). */
  randomKey(db: number, random: () => number): Uint8Array | undefined;
  /** Deletes every key. */
  clear(db: number): void;
  /** Where SCAN keeps its places, for all views of a store. Without, it tells all keys at once. */
  readonly cursors?: CursorStore;
}

/** Instead of a list of keys: the body may touch any. */
export const ALL_KEYS = Symbol('all keys');

/** What a key was at some moment: equal stamps mean that nobody wrote or expired it in between. Opaque. */
export type Stamp = string | number;

/** Nothing was done: a watched key had changed. */
export const CHANGED = Symbol('changed');

/** Ask by `updateAtOnce`. */
export const UNSETTLED = Symbol('unsettled');

/** bytes[start, start + length) of memory of the store. */
export interface FoundBytes {
  readonly bytes: Uint8Array;
  /** Over all of `bytes`, where there is one at hand. */
  readonly view: DataView | undefined;
  readonly start: number;
  readonly length: number;
}

/** Somebody who waits for a commit. */
export interface CommitWaiter {
  onCommitted(): void;
  onCommitFailed(error: unknown): void;
}

/** A commit that is under way. */
export interface CommitSignal {
  /** Calls the waiter when it is over, after those that came before. */
  notify(waiter: CommitWaiter): void;
}

export interface Backend {
  /**
   * Calls `body` with a view of the keys, and commits all its changes or none. Bodies run one after another as far as
   * anybody can see; `body` may be called again after a conflict, so it has no effects but through the view. What it
   * throws is thrown on (or rejects), with nothing changed.
   *
   * The result comes back at once when there is nothing to wait for. It is held back until the changes of this body,
   * and every change that it read, are as durable as configured: nobody is told what a crash could take back.
   *
   * `caller`: whoever it is for. Bodies of one caller are done in the order in which they came; those of several that wait at the same time
   * in any. Without it all are of one.
   * @throws NokvError (rejects) when the commit fails: the changes may have happened only if its outcome is 'unknown'
   */
  update<T>(keys: readonly Uint8Array[], body: (view: View) => T, caller?: object): T | Promise<T>;
  update<T>(
    keys: typeof ALL_KEYS,
    body: (view: KeyspaceView) => T,
    caller?: object,
  ): T | Promise<T>;

  /**
   * As `update` of any keys, for callers that wait without a promise: the body is called once, what it returns or
   * throws comes back at once, and until the next call `waitsFor` is what the answer has to wait for, if anything. Only
   * where everything is at hand. `wallMs`: what a clock has shown just now.
   */
  updateAtOnce?<T>(body: (view: KeyspaceView) => T, wallMs: number): T;
  readonly waitsFor?: CommitSignal | undefined;

  /**
   * The value of the key bytes[start, start + length), which is not empty, as GET tells it: valid until the next call of the
   * store. UNSETTLED: it may have a change that is not committed, or is no plain string; nothing was counted. `wallMs` as above.
   */
  find?(
    bytes: Uint8Array,
    start: number,
    length: number,
    wallMs: number,
  ): FoundBytes | typeof UNSETTLED | undefined;

  /**
   * As `update` of any keys, unless one of the watched keys is no longer what its stamp says: then CHANGED. `keys`: what the body
   * will want, for stores that read ahead.
   */
  updateUnchanged<T>(
    watched: ReadonlyMap<string, Stamp>,
    body: (view: KeyspaceView) => T,
    keys?: readonly Uint8Array[] | typeof ALL_KEYS,
    caller?: object,
  ): T | typeof CHANGED | Promise<T | typeof CHANGED>;

  /** The stamp of a key now. The key of the map of `updateUnchanged` is `watchName(key)`. */
  stamp(key: Uint8Array): Stamp | Promise<Stamp>;

  /** Where other gateways serve the same keys. */
  readonly relay?: Relay;

  /** The last commit failed. */
  readonly hasFailed?: boolean;

  /** Written by whoever resets the statistics, too. */
  readonly lookups?: Lookups;

  /** Keys that have expired since the start, as far as they were noticed. */
  readonly expiredKeys?: number;

  /**
   * Calls `visit` for every live key, as of one moment between the call and its end, in byte order, until it says false.
   * Others are served meanwhile; who calls it, too, comes after this one. `forget`: what was visited so far does not count, and all begins
   * anew as of a later moment.
   * @throws NokvError (rejects) when a write that may have been seen fails
   */
  visitKeys?(db: number, visit: (key: Uint8Array) => boolean, forget: () => void): Promise<void>;

  /** `randomKey` of a view, where that is cheaper than with a count of all keys. */
  drawKey?(db: number, random: () => number): Promise<Uint8Array | undefined>;

  /** `size` and `expiring` of each database, maybe of a while ago, where an exact count takes long. */
  aboutCounts?(): Promise<readonly KeyCounts[]>;

  /** The keys of committed rows in a span, `max` at most. */
  listRows(span: BoundedSpan, max: number): Promise<RowPage>;

  /** Deletes rows that nobody reads or writes any more, not all at one moment. */
  dropRows(spans: readonly BoundedSpan[]): Promise<void>;

  /** Counts the databases that were cleared. */
  readonly clears?: number;

  /** Set by the server: told of each key that was counted out as expired, when that is committed. */
  onExpired?: ((key: Uint8Array) => void) | undefined;

  /** Everything acknowledged so far survives a power loss once it resolves (once a second under `everysec`). */
  sync(): Promise<void>;

  /** Does a due piece of the work of forgetting expired keys; false when nothing was due. Called by the server's timer. */
  expireSome(): boolean | Promise<boolean>;

  /** What an answer waits for from now on: `disk` = survives a power loss, `os` = survives the death of the process. */
  setDurability?(durability: 'os' | 'disk'): void;

  /** Waits for what is under way. The database under it is the caller's to close. */
  close(): Promise<void>;
}

/** A key as a name in maps: one character a byte. */
export function watchName(key: Uint8Array): string {
  // A view costs more than the string.
  const bytes = key instanceof Buffer ? key : Buffer.from(key.buffer, key.byteOffset, key.length);
  return bytes.toString('latin1');
}
