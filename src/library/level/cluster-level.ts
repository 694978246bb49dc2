/**
 * An abstract-level database on a cluster. It stores the same rows as `Level`, so it reads a migrated database. The
 * methods with an underscore implement abstract-level's private API, and receive validated, encoded arguments. See
 * docs/guides/level.md.
 */

import type { AbstractDatabaseOptions, AbstractSnapshot as AbstractSnapshotClass } from 'abstract-level';
import { typeError } from '../../base/errors.js';
import type { ConnectOptions } from '../client/reach-cluster.js';
import type { DatabaseOperation, DatabaseRows, DatabaseScan, DatabaseSnapshot } from '../types/database.js';
import { AbstractLevel, AbstractSnapshot } from './abstract.js';
import { ChainedBatch, copyOf, type Operation, type WriteOptions } from './batch.js';
import { clearRange } from './clear.js';
import { type ClusterPlace, isClusterRows, type ReachedPlace, reachPlace, refuseUnusableKey } from './cluster-place.js';
import { LevelError, rethrow } from './errors.js';
import { type Data, decodeTo } from './format.js';
import { EntryIterator, type IterateOptions, KeyIterator, type Source, ValueIterator } from './iterators.js';
import { aborted, type ItemOptions, type Items, type Range, rangeFrom, rangeOf } from './rows.js';
import { WriteGate } from './write-gate.js';

/**
 * The options of abstract-level, such as `keyEncoding` and `valueEncoding`, and `cluster` with the options of
 * `connect`.
 */
export type ClusterLevelOptions<K, V> = AbstractDatabaseOptions<K, V> & {
  /**
   * The options of `connect`, such as `user`, `password` and `timeoutMs`. They apply only if the place is a list of
   * addresses.
   */
  readonly cluster?: ConnectOptions | undefined;
};

interface AtSnapshot {
  readonly snapshot?: AbstractSnapshotClass | null | undefined;
}
type ReadOptions = AtSnapshot & { readonly valueEncoding: string };

/** The supported features, as a level-supports manifest. */
const MANIFEST = {
  encodings: { buffer: true, utf8: true, view: true },
  has: true,
  explicitSnapshots: true,
  signals: { iterators: true },
};

interface ClusterSource {
  readonly rows: DatabaseRows;
  readonly range: Range;
  readonly snapshot: Promise<DatabaseSnapshot>;
  /** True if the iterator has taken the snapshot, and must close it. */
  readonly isOwnSnapshot: boolean;
}

/** The most rows that one call of `nextv` returns. */
const TAKEN_MAX = 1000;

class LevelSnapshot extends AbstractSnapshot {
  readonly taking: Promise<DatabaseSnapshot>;

  constructor(options: object, taking: Promise<DatabaseSnapshot>) {
    // The type declarations omit the constructor arguments for implementations.
    super(...([options] as unknown as []));
    this.taking = taking;
  }

  _close(): Promise<void> {
    return closeSnapshot(this.taking);
  }
}

/**
 * An abstract-level database on a cluster. It stores the same rows as `Level`, so it reads a migrated database. It
 * inherits the calls of [abstract-level](https://github.com/Level/abstract-level), except `getSync`. **`clear()`
 * without a range empties the cluster**, so pass a collection if other applications share it.
 */
export class ClusterLevel<K = string, V = string> extends AbstractLevel<Data, K, V> {
  readonly #place: ClusterPlace;
  readonly #gate = new WriteGate();
  #reached: ReachedPlace | undefined;

  /**
   * Creates a database on a cluster. `place` is the address of a node, or several addresses. It may also be a client or
   * a collection without encodings, which this database never closes.
   * @example
   * ```ts
   * import { ClusterLevel } from 'nokv/level';
   *
   * const level = new ClusterLevel('10.0.0.1:20170', { valueEncoding: 'json' });
   * await level.put('ada', { born: 1815 });
   * console.log((await level.get('ada')).born); // 1815
   * await level.close();
   * ```
   * @throws TypeError if `place` is none of these, or if the options have an `encryptionKey`.
   */
  constructor(place: ClusterPlace, options?: ClusterLevelOptions<K, V>) {
    if (typeof place !== 'string' && !Array.isArray(place) && !isClusterRows(place)) {
      throw typeError('Cannot open: give the addresses of a cluster, or a client or collection without encodings');
    }
    refuseUnusableKey(options);
    super(MANIFEST, options);
    this.#place = place;
  }

  /**
   * The underlying client or collection. Its keys include their sublevel prefix.
   * @throws `LEVEL_DATABASE_NOT_OPEN` unless the database is open.
   */
  get nokv(): DatabaseRows {
    if (this.#reached !== undefined) return this.#reached.rows;
    throw new LevelError('Database is not open', 'LEVEL_DATABASE_NOT_OPEN');
  }

  /** @internal */
  async _open({ cluster }: ClusterLevelOptions<K, V>): Promise<void> {
    this.#reached = await reachPlace(this.#place, cluster).catch(rethrow);
  }

  /** @internal */
  async _close(): Promise<void> {
    const reached = this.#reached;
    this.#reached = undefined;
    // The writes that wait at the gate start first, and the client then waits for them.
    await this.#gate.pass(async () => reached?.close()).catch(rethrow);
  }

  /** @internal */
  async _get(key: Data, options: ReadOptions): Promise<Data | undefined> {
    return (await this._getMany([key], options))[0];
  }

  /** @internal */
  async _getMany(keys: Data[], options: ReadOptions): Promise<(Data | undefined)[]> {
    const own = keys.map(copyOf);
    const values = await this.#read(options, async (rows, at) => rows.getMany(own, at));
    const decode = decodeTo(options.valueEncoding);
    return values.map((value) => value && decode(value));
  }

  /** @internal */
  _has(key: Data, options: AtSnapshot): Promise<boolean> {
    const own = copyOf(key);
    return this.#read(options, async (rows, at) => rows.has(own, at));
  }

  /** One request with the values is cheaper than a request for each key. @internal */
  async _hasMany(keys: Data[], options: AtSnapshot): Promise<boolean[]> {
    const values = await this._getMany(keys, { snapshot: options.snapshot, valueEncoding: 'view' });
    return values.map((value) => value !== undefined);
  }

  #read<T>(
    options: AtSnapshot,
    read: (rows: DatabaseRows, at: { snapshot?: DatabaseSnapshot }) => Promise<T>,
  ): Promise<T> {
    const rows = this.nokv;
    const atSnapshot = takenBy(options)?.then((snapshot) => read(rows, { snapshot }));
    return (atSnapshot ?? read(rows, {})).catch(rethrow);
  }

  /** @internal */
  _put(key: Data, value: Data, options: WriteOptions): Promise<void> {
    return this._batch([{ ...options, type: 'put', key, value }]);
  }

  /** @internal */
  _del(key: Data): Promise<void> {
    return this._batch([{ type: 'del', key }]);
  }

  /** @internal */
  _batch(operations: readonly Operation[]): Promise<void> {
    const [rows, own] = [this.nokv, operations.map(ownOperation)];
    return this.#gate.pass(() => rows.batch(own)).catch(rethrow);
  }

  /** @internal */
  _chainedBatch(): ChainedBatch {
    return new ChainedBatch(this);
  }

  /** A clear reads its keys first, so later writes wait for it. @internal */
  _clear(options: Range & AtSnapshot): Promise<void> {
    const [rows, range, taking] = [this.nokv, rangeOf(options), takenBy(options)];
    const clearing = this.#gate.pass(async () => clearRange(rows, range, await taking));
    return this.#gate.hold(clearing).catch(rethrow);
  }

  /** @internal */
  _iterator(options: IterateOptions): EntryIterator {
    return new EntryIterator(this as never, this.#sourceOf(options), options);
  }

  /** @internal */
  _keys(options: IterateOptions): KeyIterator {
    return new KeyIterator(this as never, this.#sourceOf(options), options);
  }

  /** @internal */
  _values(options: IterateOptions): ValueIterator {
    return new ValueIterator(this as never, this.#sourceOf(options), options);
  }

  /** @internal */
  _snapshot(options: object): AbstractSnapshotClass {
    return new LevelSnapshot(options, this.#takeSnapshot());
  }

  #takeSnapshot(): Promise<DatabaseSnapshot> {
    return this.#gate.hold(Promise.resolve(this.nokv.snapshot()));
  }

  #sourceOf(options: IterateOptions & AtSnapshot): Source {
    const given = takenBy(options);
    const [rows, range, isOwnSnapshot] = [this.nokv, rangeOf(options), given === undefined];
    return (items) => new ClusterRows({ rows, range, isOwnSnapshot, snapshot: given ?? this.#takeSnapshot() }, items);
  }
}

/** @throws TypeError if the snapshot belongs to another kind of database */
function takenBy({ snapshot }: AtSnapshot): Promise<DatabaseSnapshot> | undefined {
  if (snapshot === undefined || snapshot === null) return undefined;
  if (snapshot instanceof LevelSnapshot) return snapshot.taking;
  throw typeError('Cannot read from this snapshot: it belongs to another database');
}

/**
 * Converts an operation for the client. It copies the key and the value, because the write may have to wait at the
 * gate.
 */
function ownOperation({ type, key, value, ttlMs, expiresAt }: Operation): DatabaseOperation {
  if (type === 'del') return { type, key: copyOf(key) };
  return {
    type,
    key: copyOf(key),
    value: Buffer.from(value as Data),
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(expiresAt === undefined ? {} : { expiresAt }),
  };
}

/**
 * The row source of a `ClusterLevel`'s three iterators. It reads one snapshot, and opens a new scan after each seek.
 */
class ClusterRows<T> implements Items<T> {
  readonly #source: ClusterSource;
  readonly #options: ItemOptions<T>;
  /** The range from the last seek on, or undefined if that seek has left the iterator's range. */
  #range: Range | undefined;
  #scan: DatabaseScan | undefined;

  constructor(source: ClusterSource, options: ItemOptions<T>) {
    this.#source = source;
    this.#options = options;
    this.#range = source.range;
  }

  async next(): Promise<T | undefined> {
    return (await this.take(1))[0];
  }

  async take(count: number): Promise<T[]> {
    const items = await this.#read(Math.min(count, TAKEN_MAX)).catch(rethrow);
    if (this.#options.signal?.aborted === true) throw aborted();
    return items;
  }

  /** abstract-level neither seeks nor closes an iterator while the promise is pending. */
  async #read(count: number): Promise<T[]> {
    if (this.#range === undefined) return [];
    const { keysOnly, itemOf } = this.#options;
    const { limit, ...bounds } = this.#range;
    const snapshot = await this.#source.snapshot;
    const options = { keysOnly, snapshot, limit: limit < 0 ? Infinity : limit, ...bounds };
    this.#scan ??= this.#source.rows.scan(options);
    return (await this.#scan.take(count)).map(itemOf);
  }

  seek(target: Data): void {
    this.#scan?.close();
    this.#scan = undefined;
    // The scan is opened later, and the caller may reuse its buffer.
    this.#range = rangeFrom(this.#source.range, Buffer.from(target));
  }

  async close(): Promise<void> {
    this.#scan?.close();
    if (this.#source.isOwnSnapshot) await closeSnapshot(this.#source.snapshot);
  }
}

/** Closes a snapshot once it has been taken. Only reads report that it could not be taken. */
async function closeSnapshot(taking: Promise<DatabaseSnapshot>): Promise<void> {
  (await taking.catch(() => undefined))?.close();
}
