/** The operations that defined collections need from an embedded database or a cluster client. All keys and values are bytes. */
import type { Env } from '../base/env.js';
import type { Bounds, RowFormat } from '../encoding/row-format.js';
import type { RowEntry, WriteOptions } from '../engine/requests.js';
import type { Awaitable } from './awaitable.js';
import type { OpenCollections } from './open-collections.js';

export type ByteRange = Bounds<Uint8Array>;

export interface ByteRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** The rows of an embedded scan lack this property. */
  readonly expiresAt?: number;
}

export interface RowScan<R = ByteRow> extends AsyncIterable<R> {
  next(): Awaitable<R | undefined>;
  take(count: number): Awaitable<R[]>;
  seek(key: unknown): void;
  close(): void;
}

/** The reads of a database or of a transaction. */
export interface ByteReads {
  get(key: Uint8Array): Awaitable<Uint8Array | undefined>;
  getEntry(key: Uint8Array, options?: object): Awaitable<RowEntry | undefined>;
  getMany(keys: readonly Uint8Array[]): Awaitable<(Uint8Array | undefined)[]>;
  scan(options: ByteRange & { readonly limit?: number; readonly keysOnly?: boolean }): RowScan;
}

/** The expiry of a put. At most one property is set. */
export interface Expiry {
  readonly ttlMs?: number;
  readonly expiresAt?: number;
}

export interface ByteTransaction extends ByteReads {
  readonly isOpen: boolean;
  /** Like `getMany`, but with the version and the expiry time of each row. */
  getEntries(keys: readonly Uint8Array[]): Awaitable<(RowEntry | undefined)[]>;
  /** True if the time of the snapshot has reached `expiresAt`. Call it after a read. */
  hasReached(expiresAt: number): boolean;
  put(key: Uint8Array, value: Uint8Array, expiry?: Expiry): void;
  del(key: Uint8Array): void;
  /** Only an embedded transaction has this method, because only its rows can have custom versions. */
  delAnyVersion?(key: Uint8Array): void;
  /** Only an embedded transaction has this method. The TTLs of a cluster transaction always start at its commit. */
  startTtlsAtCommit?(ttls: ReadonlyMap<string, number>): void;
  onCommit(callback: () => void): void;
  onRollback(callback: (reason: object) => void): void;
  rollback(): void;
}

export interface RunOptions extends WriteOptions {
  readonly retries?: number;
  readonly timeoutMs?: number;
}

export interface ByteStore extends ByteReads {
  snapshot(): Awaitable<{ close(): void }>;
  count(range: ByteRange, options?: { readonly signal: AbortSignal }): Promise<number>;
  clear(range: ByteRange): Promise<void>;
  view<T>(fn: (transaction: ByteTransaction) => T, options?: RunOptions): Awaitable<Awaited<T>>;
  transaction<T>(
    fn: (transaction: ByteTransaction) => Awaitable<T>,
    options: RunOptions & { readonly isolation: 'serializable' },
  ): Promise<T>;
}

type Call = (...args: unknown[]) => unknown;

/** The decoding reads of a plain collection, or of its view in a transaction. */
export interface DecodedReads extends Record<
  'get' | 'getEntry' | 'getMany' | 'getAsync' | 'getManyAsync' | 'has' | 'page',
  Call
> {
  scan(options?: object): RowScan<{ readonly key: unknown; readonly value: unknown }>;
}

/** A plain collection. */
export type PlainView = DecodedReads &
  Record<
    'count' | 'estimate' | 'watch' | 'snapshot' | 'collection' | 'collections' | 'define',
    Call
  >;

export interface IndexHost {
  readonly env: Pick<Env, 'clock' | 'simulation'>;
  /** True for an embedded database, whose reads return no promises. */
  readonly isEmbedded: boolean;
  /** All collections of a database or client share this object, and its `close` and `sync` wait for it. */
  readonly open: OpenCollections;
  readonly store: ByteStore;
  /** Identifies the database. The handles of a shared database have the same one. */
  readonly database: object;
  /** The key prefix of the collection that contains the defined collections. It is empty for the database itself. */
  readonly prefix: Uint8Array;
  /** Returns a plain collection with this prefix and these encodings. */
  viewOf(format: RowFormat): PlainView;
  /** Returns the view of a transaction on a plain collection. @throws TypeError, RangeError unless `place` is one of this database */
  viewIn(transaction: ByteTransaction, place: unknown): DecodedReads;
}
