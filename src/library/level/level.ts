/**
 * An abstract-level database on the engine, compatible with classic-level. A `Level` holds one `Db` from `open` to
 * `close`. The methods with an underscore implement abstract-level's private API, and receive validated, encoded
 * arguments. See docs/guides/level.md.
 */

import type {
  AbstractBatchOperation,
  AbstractBatchOptions,
  AbstractChainedBatch,
  AbstractDelOptions,
  AbstractPutOptions,
  AbstractSnapshot as AbstractSnapshotClass,
} from 'abstract-level';
import { NO_SYNC } from '../../base/arguments/checks.js';
import type { PutOptions } from '../../base/arguments/types.js';
import type { Env } from '../../base/env.js';
import { typeError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import { createNodeEnv } from '../../env/node-env.js';
import { mayBeShared } from '../handles/root/root-writes.js';
import type { Db } from '../types/embedded.js';
import { AbstractLevel, AbstractSnapshot } from './abstract.js';
import { batchOperation, ChainedBatch, inputOf, type Operation, type WriteOptions } from './batch.js';
import { clearRange } from './clear.js';
import { LevelError, levelError, rethrow } from './errors.js';
import { type Data, decodeTo, valueOf } from './format.js';
import { EntryIterator, type IterateOptions, KeyIterator, type Source, ValueIterator } from './iterators.js';
import { destroyAt, type OpenLocation, openAt, repairAt } from './location.js';
import type { LevelOpenOptions, LevelOptions, LevelWriteOptions } from './options.js';
import { type Range, rangeOf, Rows } from './rows.js';

interface ReadOptions {
  readonly keyEncoding: string;
  readonly valueEncoding: string;
  readonly snapshot?: AbstractSnapshotClass;
}

/**
 * A read returns a promise only while the disk is slow, because a blocking read from the page cache is several times
 * cheaper.
 */
type Awaitable<T> = T | Promise<T>;

/** The supported features, as a level-supports manifest. */
const MANIFEST = {
  encodings: { buffer: true, utf8: true, view: true },
  has: true,
  getSync: true,
  createIfMissing: true,
  errorIfExists: true,
  explicitSnapshots: true,
  additionalMethods: { approximateSize: true, compactRange: true },
  signals: { iterators: true },
};

const SYNCED = { durability: 'disk' } as const;

const FILES_AT_LEVEL = 'leveldb.num-files-at-level';

class LevelSnapshot extends AbstractSnapshot {
  readonly pinned: Snapshot;

  constructor(options: object, pinned: Snapshot) {
    // The type declarations omit the constructor arguments for implementations.
    super(...([options] as unknown as []));
    this.pinned = pinned;
  }

  _close(): void {
    this.pinned.close();
  }
}

/**
 * An abstract-level database in a local directory, which can replace classic-level. It inherits `get`, `put`, `del`,
 * `batch`, `iterator`, `sublevel` and the other calls of [abstract-level](https://github.com/Level/abstract-level).
 * Errors have the codes of classic-level, with the error of NoKV as their `cause`.
 */
export class Level<K = string, V = string> extends AbstractLevel<Data, K, V> {
  readonly #location: string;
  #open: OpenLocation | undefined;

  /**
   * Creates a database in the directory `location`, which is created if needed. It opens in the background, and calls
   * wait for that.
   * @example
   * ```ts
   * import { Level } from 'nokv/level';
   *
   * const level = new Level('./level');
   * const users = level.sublevel('users', { valueEncoding: 'json' });
   * await users.put('ada', { born: 1815 });
   * for await (const [name, { born }] of users.iterator()) {
   *   console.log(name, born); // ada 1815
   * }
   * await level.close();
   * ```
   * @throws TypeError if `location` is not a non-empty string.
   */
  constructor(location: string, options?: LevelOptions<K, V>) {
    if (typeof location !== 'string' || location === '') {
      throw typeError("The first argument 'location' must be a non-empty string");
    }
    super(MANIFEST, options);
    this.#location = location;
  }

  /** The directory that was passed to the constructor. */
  get location(): string {
    return this.#location;
  }

  /**
   * The underlying `Db` of docs/reference/api/nokv.md, for backups, transactions and watches. Its keys include their
   * sublevel prefix.
   * @throws `LEVEL_DATABASE_NOT_OPEN` unless the database is open.
   */
  get nokv(): Db {
    if (this.#open === undefined) {
      throw new LevelError('Database is not open', 'LEVEL_DATABASE_NOT_OPEN');
    }
    return this.#open.db;
  }

  /** Writes a row. */
  override put(key: K, value: V): Promise<void>;
  override put<Key = K, Value = V>(
    key: Key,
    value: Value,
    options: AbstractPutOptions<Key, Value> & LevelWriteOptions,
  ): Promise<void>;
  override put(key: K, value: V, options?: LevelWriteOptions): Promise<void> {
    return super.put(key, value, options as object);
  }

  /** Deletes a row. */
  override del(key: K): Promise<void>;
  override del<Key = K>(key: Key, options: AbstractDelOptions<Key> & LevelWriteOptions): Promise<void>;
  override del(key: K, options?: LevelWriteOptions): Promise<void> {
    return super.del(key, options as object);
  }

  /** Applies several writes atomically. Without arguments, it returns a chained batch. */
  override batch(operations: AbstractBatchOperation<this, K, V>[]): Promise<void>;
  override batch<Key = K, Value = V>(
    operations: AbstractBatchOperation<this, Key, Value>[],
    options: AbstractBatchOptions<Key, Value> & LevelWriteOptions,
  ): Promise<void>;
  override batch(): AbstractChainedBatch<this, K, V>;
  override batch(...args: unknown[]): unknown {
    // abstract-level tells the two forms apart by the number of arguments.
    return super.batch(...(args as []));
  }

  /** Estimates the bytes that the rows from `start` up to, but not including, `end` take. */
  async approximateSize(
    start: K,
    end: K,
    options?: {
      /** The encoding of `start` and `end`. Default: that of the database. */
      keyEncoding?: string | undefined;
    },
  ): Promise<number> {
    if (arguments.length < 2) throw typeError("The arguments 'start' and 'end' are required");
    if (this.status === 'opening') {
      return this.deferAsync(() => this.approximateSize(start, end, options));
    }
    const keys = this.keyEncoding(options?.keyEncoding as 'utf8');
    return this.nokv.estimate({ gte: keys.encode(start as string), lt: keys.encode(end as string) }).bytes;
  }

  /** Compacts the whole database to reclaim space. The range arguments are required but do not limit the compaction. */
  async compactRange(
    start: K,
    end: K,
    options?: {
      /** The encoding of `start` and `end`. Default: that of the database. */
      keyEncoding?: string | undefined;
    },
  ): Promise<void> {
    if (arguments.length < 2) throw typeError("The arguments 'start' and 'end' are required");
    if (this.status === 'opening') {
      return this.deferAsync(() => this.compactRange(start, end, options));
    }
    return this.nokv.compact().catch(rethrow);
  }

  /**
   * Returns the LevelDB property `leveldb.stats`, `leveldb.sstables` or `leveldb.num-files-at-levelN`. Any other name
   * gives an empty string.
   */
  getProperty(property: string): string {
    if (typeof property !== 'string') {
      throw typeError("The first argument 'property' must be a string");
    }
    return propertyOf(this.nokv, property);
  }

  /** Deletes the files of a closed database, and its directory if nothing else is in it. */
  static async destroy(location: string): Promise<void> {
    await Promise.resolve(location).then(destroyAt).catch(rethrow);
  }

  /** Replaces a corrupt database with the data that can be recovered. The original is kept as LOCATION.damaged. */
  static repair(location: string): Promise<void> {
    return repairAt(location).catch(rethrow);
  }

  /** For tests: another disk or clock. Called once for each opening. @internal */
  protected createEnv(): Env {
    return createNodeEnv();
  }

  /** @internal */
  async _open(options: LevelOpenOptions): Promise<void> {
    this.#open = await openAt(this.createEnv(), this.#location, options).catch(rethrow);
  }

  /** @internal */
  async _close(): Promise<void> {
    const open = this.#open;
    this.#open = undefined;
    await open?.close().catch(rethrow);
  }

  /** @internal */
  _getSync(key: Data, { valueEncoding, snapshot }: ReadOptions): Data | undefined {
    const { db } = this.#open as OpenLocation;
    let value: Uint8Array | undefined;
    try {
      value = snapshot === undefined ? db.get(key) : db.get(key, pinnedBy(snapshot));
    } catch (error) {
      throw levelError(error);
    }
    return value === undefined ? undefined : decodeTo(valueEncoding)(value);
  }

  /** @internal */
  _get(key: Data, options: ReadOptions): Awaitable<Data | undefined> {
    const { db } = this.#open as OpenLocation;
    if (!db.parts.asyncReader.isDiskSlow) return this._getSync(key, options);
    const decode = decodeTo(options.valueEncoding);
    return db.getAsync(key, pinnedBy(options.snapshot)).then((value) => value && decode(value), rethrow);
  }

  /** @internal */
  _getMany(keys: Data[], { valueEncoding, snapshot }: ReadOptions): Awaitable<(Data | undefined)[]> {
    const decode = decodeTo(valueEncoding);
    const decodeAll = (values: (Uint8Array | undefined)[]): (Data | undefined)[] =>
      values.map((value) => value && decode(value));
    try {
      const [db, pinned] = [this.nokv, pinnedBy(snapshot)];
      if (!db.parts.asyncReader.isDiskSlow) return decodeAll(db.getMany(keys, pinned));
      return db.getManyAsync(keys, pinned).then(decodeAll, rethrow);
    } catch (error) {
      throw levelError(error);
    }
  }

  /** @internal */
  _has(key: Data, options: ReadOptions): Awaitable<boolean> {
    const found = this._hasMany([key], options);
    return found instanceof Promise ? found.then((all) => all.includes(true)) : found.includes(true);
  }

  /** @internal */
  _hasMany(keys: Data[], options: ReadOptions): Awaitable<boolean[]> {
    try {
      const [db, pinned] = [this.nokv, pinnedBy(options.snapshot)];
      const { asyncReader } = db.parts;
      // With multiProcess, separate calls of `has` could see a part of another process's batch.
      if (!asyncReader.isDiskSlow && db.options.multiProcess !== true) return keys.map((key) => db.has(key, pinned));
      return Promise.resolve(asyncReader.hasMany(keys, pinned)).catch(rethrow);
    } catch (error) {
      throw levelError(error);
    }
  }

  /** @internal */
  _put(key: Data, value: Data, options: WriteOptions): Promise<void> {
    return this.nokv.put(key, valueOf(value), putOptionsOf(options)).catch(rethrow);
  }

  /** @internal */
  _del(key: Data, options: WriteOptions): Promise<void> {
    return this.nokv.del(key, syncOptionsOf(options)).catch(rethrow);
  }

  /** @internal */
  _batch(operations: readonly Operation[], options: WriteOptions): Promise<void> {
    const db = this.nokv;
    const nowMs = db.parts.env.clock.nowMs();
    const checked = operations.map((operation) => batchOperation(operation, nowMs));
    // Only `batch` treats a key that may lie among those of collections as a key of the root.
    if (checked.some(({ key }) => mayBeShared(key, undefined))) {
      return db.batch(checked.map(inputOf), syncOptionsOf(options)).catch(rethrow);
    }
    return db.engine.commit(checked, syncOptionsOf(options)?.durability ?? db.options.durability).catch(rethrow);
  }

  /** @internal */
  _chainedBatch(): ChainedBatch {
    return new ChainedBatch(this);
  }

  /** @internal */
  _clear(options: Range & { snapshot?: AbstractSnapshotClass }): Promise<void> {
    const { snapshot } = pinnedBy(options.snapshot) ?? {};
    const db = this.nokv;
    return clearRange(db, rangeOf(options), snapshot, db.options.durability).catch(rethrow);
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
    return new LevelSnapshot(options, this.nokv.snapshot());
  }

  #sourceOf(options: IterateOptions & { snapshot?: AbstractSnapshotClass }): Source {
    const { snapshot } = pinnedBy(options.snapshot) ?? {};
    const [db, range] = [this.nokv, rangeOf(options)];
    return (items) => new Rows(db, { range, snapshot, ...items });
  }
}

/** @throws TypeError when it is of another kind of database */
function pinnedBy(snapshot: AbstractSnapshotClass | null | undefined): { readonly snapshot: Snapshot } | undefined {
  if (snapshot === undefined || snapshot === null) return undefined;
  if (snapshot instanceof LevelSnapshot) return { snapshot: snapshot.pinned };
  throw typeError('Cannot read from this snapshot: it belongs to another database');
}

/** Translates the option `sync`. A write without it has the durability of the database. */
function syncOptionsOf({ sync }: WriteOptions): Pick<PutOptions, 'durability'> | undefined {
  if (sync === true) return SYNCED;
  return sync === false ? NO_SYNC : undefined;
}

function putOptionsOf(options: WriteOptions): PutOptions | undefined {
  const { ttlMs, expiresAt } = options;
  if (ttlMs === undefined && expiresAt === undefined) return syncOptionsOf(options);
  return {
    ...syncOptionsOf(options),
    ...(ttlMs === undefined ? {} : { ttlMs }),
    ...(expiresAt === undefined ? {} : { expiresAt }),
  };
}

/** Emulates LevelDB's text properties from the database's statistics. */
function propertyOf(db: Db, name: string): string {
  const { levels } = db.stats().lsm;
  if (name.startsWith(FILES_AT_LEVEL)) {
    const level = levels[Number(name.slice(FILES_AT_LEVEL.length))];
    return level === undefined ? '' : String(level.tables);
  }
  if (name !== 'leveldb.stats' && name !== 'leveldb.sstables') return '';
  const lines = levels
    .filter(({ tables }) => tables > 0)
    .map(({ level, tables, size_bytes }) =>
      [level, tables, (size_bytes / MIB).toFixed(1)].map((cell) => String(cell).padStart(8)).join(''),
    );
  return ['   Level   Files Size(MB)', ...lines, ''].join('\n');
}
