/**
 * The public types of the embedded database, its collections, transactions, readers and table writers. calls.ts
 * declares the calls that a cluster has too. This file has only types.
 */

import type { BackupOptions, BackupResult } from '../../backup/create-backup.js';
import type { BackupFollower, FollowBackupOptions } from '../../backup/log/follow-database.js';
import type { Key, Value, WriteOptions } from '../../base/arguments/types.js';
import type { CollectOptions, SegmentReport } from '../../engine/compaction/gc-picker.js';
import type { RecoveryReport } from '../../engine/core/recovery-report.js';
import type { Db as EngineDb } from '../../engine/db.js';
import type { BuiltTable } from '../../engine/external/built-table.js';
import type { ExportTablesOptions } from '../../engine/external/export-tables.js';
import type { IngestOptions, IngestResult } from '../../engine/external/ingest.js';
import type { TableDeleteOptions, TablePutOptions } from '../../engine/external/table-writer.js';
import type { Options } from '../../engine/options.js';
import type { DbParts } from '../../engine/parts.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import type { StoredEntry } from '../../engine/read/entry-scan.js';
import type { GetOptions, ReadOptions } from '../../engine/requests.js';
import type { DbHandle } from '../../engine/shared/messages.js';
import type { Stats } from '../../engine/stats.js';
import type { VersionsOptions } from '../../engine/txn/versions.js';
import type { Given } from '../encoding/encoding.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { As, Asked, CallEncodings, CollectionEncodings, Place, TypedEncodings } from '../encoding/types.js';
import type { Page } from '../queries/page-types.js';
import type { HandleCalls, TransactionCalls } from './calls.js';
import type { DefineCalls } from './database.js';
import type { OperationIn, OperationThatFitsItsCollection, OwnOperation } from './operations.js';
import type { DbIterator, IteratorOptions, KeyRange, KeyVersion, PageOptions, Scan, ScanOptions } from './rows.js';
import type { HasView, ViewBox, ViewOf } from './view-types.js';

/** The method `iterator`. `Past` names the options that a transaction does not accept. */
interface Iterates<K, V, Past extends string = never> {
  /**
   * Returns a cursor that moves in both directions over one snapshot of a range. It is not on a row until `first`,
   * `last` or a seek is called. Close it when you are done.
   * @example
   * ```ts
   * for (const key of ['a', 'c', 'e']) await db.put(key, 1);
   * const iterator = db.iterator();
   * if (iterator.seek('b')) console.log(iterator.key); // c
   * if (iterator.prev()) console.log(iterator.key); // a
   * iterator.close();
   * ```
   * @throws the errors of `get`, also while the iterator moves
   */
  iterator<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: Omit<IteratorOptions<As<K, KE>>, Past> & CallEncodings<KE, VE>,
  ): DbIterator<As<K, KE>, As<V, VE>>;
  iterator(options?: Omit<IteratorOptions<K>, Past>): DbIterator<K, V>;
}

/** The methods that databases and collections share. */
export interface RowCalls<K, V>
  extends HandleCalls<K, V, 'sync', Transaction<K, V>>, DefineCalls<'sync'>, Iterates<K, V> {
  /**
   * Returns a collection: a named key space with the same calls for rows, transactions, watches and locks. It inherits
   * the encodings that `options` does not set. A collection is only a key prefix, so it needs no creating or closing.
   * See docs/guides/encodings.md.
   * @example
   * ```ts
   * const users = db.collection('users');
   * const emails = db.collection('emails', { valueEncoding: 'utf8' });
   * await db.batch([
   *   { type: 'put', in: users, key: 'u1', value: { name: 'Ada' } },
   *   { type: 'put', in: emails, key: 'ada@example.com', value: 'u1' },
   * ]);
   * console.log(emails.get('ada@example.com')); // u1
   * console.log(db.has('u1')); // false
   * ```
   * @throws NOKV_INVALID if the name does not have 1 to 1,024 bytes, if an encoding is unknown, or if `define` has
   * created the collection.
   */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): Collection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): Collection<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): Collection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): Collection<CK, CV>;

  /**
   * Applies all operations atomically and in order, so the last write of a key wins. The keys and values are copied
   * before the call returns.
   *
   * - `{ type: 'put', key, value }` takes the options of `put`.
   * - `{ type: 'del', key }` takes the options of `del`.
   * - `{ type: 'deleteRange', start, end }` takes the options of `deleteRange`.
   * - `{ type: 'add', key, value }` takes the options of `add`, and `value` is the operand. The types `min` and `max`
   *   work alike.
   *
   * An operation takes no `durability` of its own. With `in: collection`, it applies to that collection. All conditions
   * must hold in the state before the batch, and all TTLs count from one instant.
   * @example
   * ```ts
   * await db.batch([
   *   { type: 'put', key: 'order:1', value: { cents: 450 }, ifAbsent: true },
   *   { type: 'add', key: 'revenue', value: 450 },
   *   { type: 'del', key: 'cart:1' },
   * ]);
   * console.log(db.get('revenue')); // 450
   * ```
   * @throws NOKV_CONFLICT if a condition does not hold. Nothing was written.
   * @throws the errors of `put`, `add` and `deleteRange`
   * @cluster A batch is atomic across regions too. It fails with NOKV_INVALID if it exceeds 16 MiB or 100,000
   * operations.
   */
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: OperationIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly OwnOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & CallEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly OperationThatFitsItsCollection<K, V>[], options?: WriteOptions): Promise<void>;
  // The first overload is repeated. The first attempt decides the inferred type of a nested generic call such as
  // `rows.map(…)`, and TypeScript 7 explains only the last attempt, which must name the wrong field of a row.
  batch<const P extends readonly unknown[]>(
    operations: readonly [...{ [I in keyof P]: OperationIn<P[I], K, V> }],
    options?: WriteOptions,
  ): Promise<void>;

  /**
   * Yields the stored versions of a key as of this call, newest first, including deletes. Compaction may have dropped
   * old versions, but it keeps custom versions and those that an open snapshot sees. The generator pins its data until
   * it finishes or `return()` is called.
   */
  versions<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: VersionsOptions & CallEncodings<KE, VE>,
  ): Generator<KeyVersion<As<V, VE>>, void, void>;
  versions(key: Given<K>, options?: VersionsOptions): Generator<KeyVersion<V>, void, void>;
}

/** A named key space within a database. `Db.collection` returns it. */
export interface Collection<K = Uint8Array, V = Uint8Array> extends RowCalls<K, V> {
  /** The name that was passed to `collection`. */
  readonly name: string;
}

/**
 * An open database with keys of type `K` and values of type `V`. Both default to bytes.
 *
 * Reads are synchronous, and writes return a promise. A write resolves when it is synced, and so survives a power loss.
 * With `durability: 'os'`, it resolves sooner and survives only a crash of the process. See
 * docs/reference/guarantees.md.
 * @cluster `connect` returns a `ClusterClient`, or a `TypedClient` if it is given encodings. Their reads return
 * promises.
 */
export interface Db<K = Uint8Array, V = Uint8Array> extends RowCalls<K, V> {
  /** The path of the directory that holds the database. */
  readonly workdir: string;

  /** The effective options, with the defaults filled in. */
  readonly options: Options;

  /** Describes what recovery found and did when the database was opened. */
  readonly recovery: RecoveryReport;

  /**
   * The value that another thread of this process passes to `attach` in order to read the database.
   * @throws NOKV_READ_ONLY if the database is read-only.
   */
  readonly handle: DbHandle;

  /**
   * True once `close` has ended all reads.
   * @cluster It is true once `close` has been called.
   */
  readonly isClosed: boolean;

  /**
   * Adds a backup to `directory`, which is created if needed and may be `s3://bucket/prefix`. The backup has every
   * write that was acknowledged before the call. Writes continue meanwhile, and a failure does not affect earlier
   * backups. See docs/operations/backups.md.
   *
   * Files are copied, by a reflink where the file system has one. A backup on the database's own disk is lost with
   * that disk.
   * @example
   * ```ts
   * await db.put('user:42', 'Ada');
   * const { id } = await db.backup('./backups');
   * console.log(id); // 1
   * ```
   * @throws NOKV_LOCKED if another backup or a prune is writing to the target.
   * @throws NOKV_MODE if the workdir belongs to a cluster.
   * @throws NOKV_CORRUPTION if a file of the database is corrupt.
   * @throws NOKV_IO or NOKV_NO_SPACE if the target cannot be written, or the copy would take the database's reserve.
   */
  backup(directory: string, options?: BackupOptions): Promise<BackupResult>;

  /**
   * Writes every change to a log in the backup target, about once a second, so that any time from now on can be
   * restored. It takes a full backup whenever the log needs one. The promise resolves when the target has accepted the
   * log. Later errors are retried and never fail a write, so monitor the follower's `stats().lagMs`.
   *
   * - Call it right after `open`. It continues the previous log, but the times at which no follower ran cannot be
   *   restored.
   * - `db.close()` stops the follower like `BackupFollower.stop`. A follower does not keep the process alive.
   * - The follower counts as a watcher, so the change history bridges outages. After a longer outage, the log has a
   *   gap.
   * - After a gap, the log starts again from a full backup.
   * - A write with a custom `version` ends the log, so use `backup` for such a database.
   * @example
   * ```ts
   * const follower = await db.followBackup('./backups', { fullBackupEveryMs: 24 * 3_600_000 });
   * await db.put('order:1', 'paid');
   * await follower.checkpoint(); // waits until the target can restore this write
   * console.log(follower.stats().gaps); // 0
   * await follower.stop();
   * ```
   * @throws NOKV_INVALID if this database already has a follower, with `multiProcess` also in another process.
   * @throws NOKV_LOCKED if the target has another follower.
   * @throws NOKV_IO if the target cannot be written at the start.
   * @throws NOKV_READ_ONLY if the database is read-only.
   * @throws NOKV_MODE if the workdir belongs to a cluster.
   */
  followBackup(target: string, options?: FollowBackupOptions): Promise<BackupFollower>;

  /**
   * Adds external SST files, from `openTableWriter` or `exportTables`, atomically and durably. The files must not
   * overlap each other. Their rows are newer than every write before the call. If they have keys of a defined
   * collection, its indexes cannot be read until you call its `rebuild`. See docs/guides/external-tables.md.
   * @throws NOKV_INVALID if the files overlap, or if a higher custom version would hide one of their rows.
   * @throws NOKV_INVALID if their rows contradict the `version` or the `key` of a defined collection.
   * @throws NOKV_UNHEALTHY if the rows are ingested, but a defined collection needs the step that the hint names.
   * @throws NOKV_NOT_FOUND if a file does not exist.
   * @throws NOKV_CORRUPTION or NOKV_FORMAT if a file is corrupt or too new. The error names it.
   * @throws NOKV_IO or NOKV_READ_ONLY if the workdir cannot be written.
   */
  ingest(paths: readonly string[], options?: IngestOptions): Promise<IngestResult>;

  /**
   * Writes a consistent snapshot of a range to SST files, for `ingest`. See docs/guides/external-tables.md.
   * @throws NOKV_INVALID, NOKV_CORRUPTION or NOKV_IO. A failed export leaves no files behind.
   */
  exportTables(range: KeyRange<K>, directory: string, options?: ExportTablesOptions): Promise<BuiltTable[]>;

  /**
   * Yields every stored entry of every column family, including old versions and tombstones, as of this call. The
   * generator pins memtables and tables until it finishes or `return()` is called.
   */
  storedEntries(): Generator<StoredEntry, void, void>;

  /**
   * Makes a read-only database catch up with the process that writes to the same workdir. Returns false if there was
   * nothing new. Open scans and snapshots are not affected. After an error, reads still see the previous state or a
   * later consistent one.
   * @example
   * ```ts
   * import { open } from 'nokv';
   *
   * const reader = await open(db.workdir, { readOnly: true });
   * await db.put('news', 'today');
   * console.log(reader.has('news'), reader.refresh(), reader.has('news')); // false true true
   * await reader.close();
   * ```
   * @throws NOKV_CHANGED if the files kept changing, or the workdir was replaced. Call again if the error is
   * `retryable`, and otherwise reopen.
   * @throws NOKV_INVALID if the database is not read-only.
   * @throws NOKV_CORRUPTION or NOKV_IO if a file cannot be read.
   */
  refresh(): boolean;

  /**
   * Makes every write that was acknowledged so far survive a power loss.
   * @throws NOKV_IO if the sync fails. The database is then read-only.
   * @throws NOKV_READ_ONLY if the database is read-only.
   * @cluster The promise resolves when the writes in flight have settled. A majority has synced each one that
   * succeeded.
   */
  sync(): Promise<void>;

  /**
   * Writes all memtables to tables. Writes that arrive after the call may stay in memory. A flush also runs in the
   * background, and `sync` is enough for durability.
   * @throws NOKV_IO, NOKV_NO_SPACE or NOKV_READ_ONLY if the tables cannot be written.
   */
  flush(): Promise<void>;

  /**
   * Flushes the memtables, and compacts the whole tree. This removes the rows that were deleted, replaced or expired
   * before the call, unless a snapshot still sees them. Compaction also runs in the background.
   * @throws the errors of `flush`
   */
  compact(): Promise<void>;

  /**
   * Reclaims space in the value log by rewriting the segments whose share of garbage is at least `ratio`. It resolves
   * to a report on every segment that the value log has afterwards. Collection also runs in the background.
   * @throws the errors of `flush`
   */
  collectValueLog(options?: CollectOptions): Promise<SegmentReport[]>;

  /**
   * Resolves when pending writes and background work have finished and obsolete files are deleted. It may resolve
   * before writes that arrive after the call, and the work that they cause, have finished. It also lets the loops of
   * waiting watches handle the earlier changes, for at most five seconds (docs/guides/watch.md).
   */
  settle(): Promise<void>;

  /**
   * Resolves when writes are no longer slowed down or stalled. A bulk load can wait for this between its batches.
   * @throws the error that blocks the background work, as a stalled write does
   */
  untilUnthrottled(): Promise<void>;

  /**
   * Returns the current metrics of the engine, such as those of writes, compaction, caches and the value log.
   * docs/reference/stats.md explains the fields.
   * @example
   * ```ts
   * await db.put('user:42', 'Ada');
   * const { write, txns_active } = db.stats();
   * console.log(write.entries_total > 0, txns_active); // true 0
   * ```
   */
  stats(): Stats;

  /**
   * Finishes the pending writes and point reads, syncs everything, and releases the workdir. It rolls back open
   * transactions, and ends scans, snapshots and watches. Before that, it lets the loops of watches handle the
   * acknowledged changes, for at most five seconds (docs/guides/watch.md). It may be called repeatedly.
   * @example
   * ```ts
   * await db.close();
   * console.log(db.isClosed); // true
   * ```
   * @throws NOKV_IO if the last writes cannot be synced.
   * @throws NOKV_TIMEOUT if the target of `followBackup` lacks the last changes after 10 seconds.
   * @throws AggregateError with the code of the first error, if several steps fail.
   * @cluster The client refuses new calls, ends all watches, waits for the calls in flight, and closes the connections.
   * A call of several steps, such as `clear` or a transaction, rejects with NOKV_CLOSED at its next step.
   */
  close(): Promise<void>;

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void>;

  /** The byte-level database that this handle holds. @internal */
  readonly engine: EngineDb;
  /** The parts of `engine`. @internal */
  readonly parts: DbParts;
  /** The prefix and the encodings of this handle. @internal */
  readonly format: RowFormat;
}

/**
 * A group of reads and writes that commits atomically. Its reads see one snapshot and its own writes, and its writes
 * are buffered until the commit. A scan sees only the writes that were made before it opened.
 *
 * `Db.transaction` and `Db.begin` create a transaction. See docs/guides/transactions.md.
 * @throws NOKV_TXN_DONE or NOKV_TXN_EXPIRED from every read and write after the transaction has ended.
 * @cluster The commit is atomic across regions too. The client buffers the writes, and the first read takes the
 * snapshot. A read fails with NOKV_CONFLICT if that snapshot can no longer be read.
 */
export interface Transaction<K = Uint8Array, V = Uint8Array>
  extends TransactionCalls<K, V, 'sync'>, Iterates<K, V, 'snapshot' | 'version'> {
  /** The snapshot that the transaction reads. It is closed when no longer needed, but its `seq` stays valid. */
  readonly snapshot: Snapshot;
  /** The highest sequence number of the transaction's writes. It is 0 before the commit, and if nothing was written. */
  readonly commitSeq: number;
  /** The number of the transaction's scans and iterators that are open. @internal */
  readonly openScans: number;

  /**
   * Returns a view of this transaction that reads and writes the rows of a collection, or of a database that was opened
   * with encodings. For a defined collection, the view is a `DefinedTransaction`. For an index, it has the calls of
   * `IndexReads`.
   * @example
   * ```ts
   * const users = db.collection('users');
   * await db.transaction((txn) => {
   *   txn.in(users).put('u1', { name: 'Ada' });
   *   txn.add('user count', 1);
   * });
   * console.log(users.get('u1').name); // Ada
   * ```
   */
  in<CK, CV, B extends ViewBox = [unknown]>(place: Place<CK, CV> | HasView<B>): ViewOf<B, Transaction<CK, CV>>;
}

/** The read methods of a database or collection in a worker thread. They behave like the same methods of `Db`. */
export interface ReaderRows<K = Uint8Array, V = Uint8Array> {
  get(key: Given<K>, options?: GetOptions): V | undefined;
  getMany(keys: readonly Given<K>[], options?: ReadOptions): (V | undefined)[];
  has(key: Given<K>, options?: ReadOptions): boolean;
  scan(options?: ScanOptions<K>): Scan<K, V>;
  page(options?: PageOptions<K>): Page<K, V>;
  snapshot(): Snapshot;
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): ReaderRows<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): ReaderRows<CK, CV>;
  collection<CK, CV>(name: string, options: CollectionEncodings<K, V, CK, CV>): ReaderRows<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): ReaderRows<CK, CV>;
}

/**
 * The reader that `attach` returns. Each read sees every write that was acknowledged before it. Its calls take no
 * encodings of their own.
 *
 * Close unfinished scans and snapshots, because they pin files and memory. Those of a terminated thread are released
 * within a second on Linux, and elsewhere when the database closes.
 * @throws NOKV_CLOSED from every read once the database is closed or, on Linux, its thread has ended.
 */
export interface Reader<K = Uint8Array, V = Uint8Array> extends ReaderRows<K, V> {
  /** The path of the directory that holds the database. */
  readonly workdir: string;
  /** Detaches from the database, which stays open, and closes this reader's scans and snapshots. Idempotent. */
  close(): void;
  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void;
}

/** Builds SST files for `Db.ingest` from rows in key order. `openTableWriter` returns it. */
export interface TableWriter {
  /** The number of rows and deletes that were added, without range deletes. */
  readonly entries: number;

  /** The approximate size of all tables so far, in bytes. */
  readonly bytes: number;

  /**
   * Adds a row, whose key must sort after the previous one. The key and the value are copied. With `version`, a key may
   * be added several times, with the highest version first.
   * @throws NOKV_INVALID if the key is out of order.
   * @throws NOKV_IO if a file cannot be written.
   * @throws NOKV_CLOSED after `finish` or `abort`.
   */
  put(key: Key, value: Value, options?: TablePutOptions): void;

  /** Adds a delete, which applies to the data that the database holds before the ingest. @throws the errors of `put` */
  del(key: Key, options?: TableDeleteOptions): void;

  /**
   * Adds a delete of everything that the database holds in [start, end) before the ingest. Rows of the same tables are
   * not affected. Call it before adding any row at or after `start`. @throws the errors of `put`
   */
  deleteRange(start: Key, end: Key, options?: TableDeleteOptions): void;

  /**
   * Ends the last table, and resolves when the files and their directory are durable. If nothing was added, it creates
   * no file.
   * @throws NOKV_IO if a file cannot be written or synced.
   */
  finish(): Promise<BuiltTable[]>;

  /** Removes the written files. It is idempotent, and does nothing after `finish`. */
  abort(): Promise<void>;
}
