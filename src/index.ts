/**
 * The public API of `nokv`: an embedded, persistent key-value store.
 *
 * @example
 * import { open } from 'nokv';
 * const db = await open('./data');
 * await db.put('hello', 'world');
 * console.log(new TextDecoder().decode(db.get('hello')));
 * await db.close();
 */
import { attachReader, type Reader } from './api/attach.js';
import { type Db, type EncodedOpenOptions, openDb } from './api/open.js';
import type { As, Asked, CallEncodings, TypedEncodings } from './encoding/types.js';
import type { OpenOptions } from './engine/options.js';
import {
  TableWriter,
  type TableWriterOptions,
  type WithAnyCompression,
} from './engine/external/table-writer.js';
import type { DbHandle } from './engine/shared/messages.js';
import type { AttachOptions } from './engine/shared/reader.js';
import { createNodeEnv } from './env/node-env.js';
import type { MetricsServer, MetricsServerOptions } from './metrics/metrics-server.js';

/**
 * Opens the database in `workdir`, and creates it if it does not exist. Keys and values are bytes unless `keyEncoding` or
 * `valueEncoding` is given. See docs/guides/encodings.md. The workdir `:memory:` gives a new database in memory, whose data is lost
 * when it is closed. See docs/guides/development.md.
 * @throws LockedError if another process has the database open; CorruptionError, FormatError, ModeError, IoError; NokvError with
 * code NOKV_INVALID for a bad option. See docs/reference/errors.md.
 */
export function open<KE extends Asked = undefined, VE extends Asked = undefined>(
  workdir: string,
  options: EncodedOpenOptions<KE, VE>,
): Promise<Db<As<Uint8Array, KE>, As<Uint8Array, VE>>>;
export function open<K, V>(
  workdir: string,
  options: OpenOptions & TypedEncodings<K, V>,
): Promise<Db<K, V>>;
export function open(workdir: string, options?: OpenOptions): Promise<Db>;
export function open(workdir: string, options: OpenOptions = {}): Promise<unknown> {
  return openDb(createNodeEnv(), workdir, options);
}

/**
 * Attaches a worker thread to a database that another thread of this process has open. The reader shares that database's memory
 * and files. Pass `db.handle` as `handle`, and close the reader before the thread exits. See docs/reference/api.md.
 * @throws ClosedError, BusyError; TimeoutError if the thread that owns the database does not respond
 */
export function attach<KE extends Asked = undefined, VE extends Asked = undefined>(
  handle: DbHandle,
  options: AttachOptions & CallEncodings<KE, VE>,
): Reader<As<Uint8Array, KE>, As<Uint8Array, VE>>;
export function attach<K, V>(
  handle: DbHandle,
  options: AttachOptions & TypedEncodings<K, V>,
): Reader<K, V>;
export function attach(handle: DbHandle, options?: AttachOptions): Reader;
export function attach(handle: DbHandle, options: AttachOptions = {}): unknown {
  return attachReader(createNodeEnv(), handle, options);
}

/**
 * Creates a writer that builds SST files in `directory` for `Db.ingest`, without a database. Rows must be added in key order.
 * Nothing is written before the first row, and the directory is created if needed. See docs/guides/external-tables.md.
 * @throws NokvError NOKV_INVALID for a bad option
 */
export function openTableWriter(
  directory: string,
  options?: WithAnyCompression<TableWriterOptions>,
): TableWriter;
// TypeScript takes `Parameters<typeof openTableWriter>` from the last overload.
export function openTableWriter(directory: string, options?: TableWriterOptions): TableWriter;
export function openTableWriter(
  directory: string,
  options?: WithAnyCompression<TableWriterOptions>,
): TableWriter {
  return new TableWriter(createNodeEnv(), directory, options);
}

/**
 * Serves the stats of a database over HTTP: /debug/vars, /metrics, /debug/pprof/profile and /debug/pprof/heap. The server listens
 * on 127.0.0.1 by default. Only profiles and the names of hot keys can require a password (docs/reference/stats.md). Node's HTTP
 * module is loaded by this call, not when the library is imported.
 * @throws IoError if the address cannot be bound
 */
export async function startMetricsServer(
  db: Pick<Db, 'stats'>,
  options: MetricsServerOptions = {},
): Promise<MetricsServer> {
  const server = await import('./metrics/metrics-server.js');
  return server.startMetricsServer(db, options);
}

export {
  describeBackups,
  listBackups,
  pruneBackups,
  restoreBackup,
  verifyBackups,
} from './backup/backups.js';
/** Loads options from a TOML file: `open(dir, await loadOptions('nokv.toml'))`. Only this call loads the TOML parser. */
export { loadOptions } from './api/open-workdir.js';
/** Like `open`, but with a custom environment: the caller supplies the log, file system, clock and executor. */
export { openDb as openWithEnv } from './api/open.js';
/** Creates the environment that `open` uses, for example to replace its log. See docs/internals/architecture.md. */
export { createNodeEnv } from './env/node-env.js';
export type { NodeEnvOptions } from './env/node-env.js';
export type {
  Change,
  DeleteChange,
  DeleteRangeChange,
  PutChange,
  TypedDeleteRangeChange,
  Watch,
  WatchOptions,
} from './base/rows/change.js';
export type {
  Clock,
  Connection,
  ConnectionHandler,
  DirectoryLock,
  Env,
  Executor,
  Fs,
  FsFile,
  Host,
  ListenAddress,
  Listener,
  Log,
  LogFields,
  LogLevel,
  Net,
  Random,
  Timer,
  TlsMaterial,
} from './base/env.js';
export type { BackupOptions, BackupResult } from './backup/create-backup.js';
export type {
  BackupEntry,
  BackupInfo,
  DescribeOptions,
  TargetDescription,
} from './backup/list-backups.js';
export type { PruneOptions, PruneResult } from './backup/prune-backups.js';
export type { BackupDamage, VerifyOptions, VerifyReport } from './backup/verify-backups.js';
export type { S3Options } from './base/object-store.js';
export type { BackupFollower, FollowBackupOptions } from './backup/log/follow-database.js';
export type { FollowerStats } from './engine/backup-log-stats.js';
export type { RestoreOptions } from './backup/restore/restore-workdir.js';
export type { RestoredBackup } from './backup/restore/restore-result.js';
export type { StoredEntry } from './engine/read/entry-scan.js';
export type { Db } from './api/open.js';
export type {
  Awaitable,
  Database,
  DatabaseCollection,
  DatabaseOperation,
  DatabaseRow,
  DatabaseRows,
  DatabaseScan,
  DatabaseSnapshot,
  DatabaseTransaction,
} from './api/database.js';
export type { ClearOptions } from './api/clear.js';
export type { CountOptions } from './api/count.js';
export type { RangeEstimate } from './engine/read/range-estimate.js';
export type { Collection, Transaction } from './api/row-calls.js';
export type { BatchInput } from './api/operations.js';
export type {
  CountRange,
  DbIterator,
  DeleteOptions,
  KeyRange,
  KeyVersion,
  PutOptions,
  Row,
  Scan,
  ScanOptions,
} from './api/types.js';
export type { Codec, Encoding, EncodingName } from './encoding/encoding.js';
export type { OrderedKey } from './encoding/ordered.js';
export type { CollectOptions, SegmentReport } from './engine/vlog/gc-picker.js';
export type { BuiltTable } from './engine/external/built-table.js';
export type { ExportRange, ExportTablesOptions } from './engine/external/export-tables.js';
export type { IngestedTable, IngestOptions, IngestResult } from './engine/external/ingest.js';
export type {
  TableDeleteOptions,
  TablePutOptions,
  TableWriter,
  TableWriterOptions,
} from './engine/external/table-writer.js';
export type {
  AtomicOptions,
  DeleteRangeOptions,
  GetOptions,
  Key,
  ReadOptions,
  RowEntry,
  TxnAtomicOptions,
  Value,
  WriteConditions,
  WriteOptions,
} from './engine/requests.js';
export type {
  CompactionPolicy,
  Compression,
  Durability,
  FamilyName,
  MemtableKind,
  OpenOptions,
  Options,
  PrefixFilter,
  ValuePolicy,
} from './engine/options.js';
export type { MetricsServer, MetricsServerOptions } from './metrics/metrics-server.js';
export type { Reader, ReaderRows } from './api/attach.js';
export type { AttachOptions } from './engine/shared/reader.js';
export type { DbHandle } from './engine/shared/messages.js';
export type { Snapshot } from './engine/read/snapshot.js';
export type { BeginOptions } from './engine/txn/oracle.js';
export type { TransactionOptions, UpdateOptions } from './engine/txn/run.js';
export type {
  CommitOptions,
  Isolation,
  RollbackReason,
  TxnDeleteOptions,
  TxnPutOptions,
  TxnReadOptions,
  TxnScanOptions,
} from './engine/txn/transaction.js';
export type { VersionsOptions } from './engine/txn/versions.js';
export type { Savepoint } from './engine/txn/write-set.js';
export type {
  Election,
  GuardedTransactionOptions,
  Leader,
  Leadership,
  Lock,
  LockOptions,
} from './locks/types.js';
export type { Stats } from './engine/stats.js';
export {
  BusyError,
  ChangedError,
  ClosedError,
  ConflictError,
  type ConflictReason,
  CorruptionError,
  FormatError,
  hasCode,
  IoError,
  LockedError,
  ModeError,
  NokvError,
  type NokvErrorCode,
  ReadOnlyError,
  TimeoutError,
  TransactionDoneError,
  type TransactionEnd,
  TransactionTooLargeError,
} from './base/errors.js';
