/**
 * What differs between the embedded database (`sync`), a cluster (`async`) and their common interface (`either`): the
 * options and the results of the calls in calls.ts. This file has only types.
 */

import type {
  DeleteOptions as ByteDeleteOptions,
  DeleteRangeOptions,
  PutOptions as BytePutOptions,
  WriteOptions,
} from '../../base/arguments/types.js';
import type { Change, DeleteChange, PutChange, Watch, WatchOptions } from '../../base/rows/change.js';
import type { Savepoint } from '../../engine/concurrency/write-set.js';
import type { FamilyName } from '../../engine/options.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import type { GetOptions, ReadOptions } from '../../engine/requests.js';
import type { BeginOptions } from '../../engine/txn/oracle.js';
import type { TransactionOptions, UpdateOptions } from '../../engine/txn/run.js';
import type { CommitOptions, TxnDeleteOptions, TxnPutOptions, TxnReadOptions } from '../../engine/txn/transaction.js';
import type { NamesEncoding, Range, WithKeys, WithValue } from '../encoding/types.js';
import type { Page, Paged } from '../queries/page-types.js';
import type {
  AsOf,
  ClusterBeginOptions,
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterDeleteRangeOptions,
  ClusterGetOptions,
  ClusterPageOptions,
  ClusterPutOptions,
  ClusterRange,
  ClusterReadOptions,
  ClusterScanOptions,
  ClusterTransactionOptions,
  ClusterWatchOptions,
  TransactionPutOptions,
  TypedScanOptions,
} from './cluster-options.js';
import type { ClusterPage, ClusterSnapshot, TypedScan } from './cluster-reads.js';
import type { DatabaseScan, DatabaseSnapshot } from './database-reads.js';
import type { Awaitable } from './overloads.js';
import type {
  ClearOptions,
  CountOptions,
  CountRange,
  DeleteOptions,
  KeyRange,
  PageOptions,
  PutOptions,
  Scan,
  ScanOptions,
} from './rows.js';

/** The results of the calls. */
export interface Results<K, V> {
  sync: {
    scan: Scan<K, V>;
    page: Page<K, V>;
    watch: Watch<Change<K, V>>;
    snapshot: Snapshot;
    savepoint: Savepoint;
  };
  async: {
    scan: TypedScan<K, V>;
    page: Promise<ClusterPage<K, V>>;
    watch: Watch<RowChange<K, V>>;
    snapshot: ClusterSnapshot;
    savepoint: Savepoint;
  };
  either: {
    scan: DatabaseScan<K, V>;
    page: Awaitable<Page<K, V>>;
    watch: Watch<Change<K, V>>;
    snapshot: DatabaseSnapshot;
    savepoint: object;
  };
}

type RowChange<K, V> = PutChange<K, V> | DeleteChange<K>;

/**
 * The options of the plain overloads. TypeScript can call a method of a union, such as the type of
 * `isLocal ? await open(path) : await connect(address)`, only if it finds a common signature. So those of a client lack
 * `asOf` and `staleMs`, for which `PastReads` in cluster.ts adds a third overload.
 */
export interface PlainOptions<K, V> {
  sync: { handle: EmbeddedOptions<K, V>; transaction: EmbeddedTxnOptions<K> };
  async: { handle: ClientOptions<K, V, 'asOf' | 'staleMs'>; transaction: ClientTxnOptions<K> };
  either: { handle: CommonOptions<K, V>; transaction: CommonTxnOptions<K> };
}

/** The options of the generic overloads. Those of a client apply only to a call that names an encoding. */
export interface EncodedOptions<K, V> extends Omit<PlainOptions<K, V>, 'async'> {
  async: { handle: Encoded<ClientOptions<K, V>>; transaction: ClientTxnOptions<K> };
}

type Encoded<O> = { [M in keyof O]: O[M] & NamesEncoding };

// In each table, `read` stands for all point reads except `get`, and `find` has the options that the call shares with a
// scan, apart from the range.

interface EmbeddedOptions<K, V> {
  get: GetOptions;
  read: ReadOptions;
  scan: ScanOptions<K>;
  page: PageOptions<K>;
  find: Pick<ScanOptions, 'columnFamily' | 'keysOnly' | 'snapshot' | 'version'>;
  put: PutOptions<V>;
  del: DeleteOptions<V>;
  deleteRange: DeleteRangeOptions;
  range: KeyRange<K>;
  clearOptions: ClearOptions;
  countRange: CountRange<K>;
  countOptions: CountOptions;
  watch: KeyRange<K> & Pick<WatchOptions, 'after' | 'signal'>;
  begin: BeginOptions;
  transaction: TransactionOptions;
  update: UpdateOptions;
  view: Omit<BeginOptions, 'readOnly' | 'isolation'>;
}

interface EmbeddedTxnOptions<K> {
  get: TxnReadOptions;
  read: TxnReadOptions;
  scan: Omit<ScanOptions<K>, 'snapshot' | 'version' | 'reuse'>;
  page: Omit<PageOptions<K>, 'snapshot' | 'version' | 'reuse'>;
  find: Pick<ScanOptions, 'columnFamily' | 'keysOnly'>;
  put: TxnPutOptions;
  del: TxnDeleteOptions;
  deleteRange: TxnDeleteOptions;
  range: KeyRange<K>;
  clearOptions: Pick<TxnDeleteOptions, 'version'>;
  commit: CommitOptions;
}

/** `X` names the options to leave out. */
interface ClientOptions<K, V, X extends string = never> {
  get: Omit<ClusterGetOptions, X>;
  read: Omit<ClusterReadOptions, X>;
  scan: Omit<TypedScanOptions<K>, X>;
  page: WithKeys<Omit<ClusterPageOptions, X>, K>;
  find: Omit<Pick<ClusterScanOptions, 'columnFamily' | 'keysOnly' | keyof AsOf>, X>;
  put: WithValue<ClusterPutOptions, V>;
  del: WithValue<ClusterDeleteOptions, V>;
  deleteRange: ClusterDeleteRangeOptions;
  range: WithKeys<ClusterRange, K>;
  clearOptions: WriteOptions;
  countRange: WithKeys<Omit<ClusterCountRange, X>, K>;
  countOptions: ClusterCountOptions;
  watch: WithKeys<ClusterWatchOptions, K>;
  begin: ClusterBeginOptions;
  transaction: ClusterTransactionOptions;
  update: Omit<ClusterTransactionOptions, 'retries'>;
  view: Omit<ClusterBeginOptions, 'readOnly' | 'isolation'>;
}

interface ClientTxnOptions<K> extends Pick<EmbeddedTxnOptions<K>, 'get' | 'read' | 'scan' | 'page' | 'find' | 'range'> {
  put: TransactionPutOptions;
  del: TxnReadOptions;
  deleteRange: TxnReadOptions;
  clearOptions: object;
  commit: WriteOptions;
}

export interface InFamily {
  /** The column family. Default: `default`. */
  readonly columnFamily?: FamilyName | undefined;
}
interface AtSnapshot extends InFamily {
  /** Reads from this snapshot. Default: the current state. */
  readonly snapshot?: DatabaseSnapshot | undefined;
}
type ScanRange<K> = Range<K> & Pick<ScanOptions, 'reverse' | 'limit' | 'keysOnly'>;
export type RowPutOptions<V> = WithValue<Omit<BytePutOptions, 'version'>, V>;
export type RowDeleteOptions<V> = WithValue<Omit<ByteDeleteOptions, 'version'>, V>;

export interface TxnOptions {
  /**
   * A read-only transaction rejects writes, and no write makes it conflict. On a cluster, a read still fails with
   * `NOKV_CONFLICT` if its snapshot is too old, or if a row that it has read changes around an outage of PD
   * (docs/reference/guarantees.md). Default: false.
   */
  readonly readOnly?: boolean | undefined;
  /** The isolation level. Default: `serializable`, unless the cluster has another setting. */
  readonly isolation?: 'snapshot' | 'serializable' | undefined;
  /** The transaction expires if it stays open for longer than this many milliseconds. 0 means no limit. */
  readonly timeoutMs?: number | undefined;
  /** If false, the commit ignores concurrent writes, so the last writer wins. Default: true. */
  readonly detectConflicts?: boolean | undefined;
}
export type TxnUpdateOptions = Omit<TxnOptions, 'readOnly'> & WriteOptions;

interface CommonOptions<K, V> {
  get: AtSnapshot;
  read: AtSnapshot;
  scan: AtSnapshot & ScanRange<K>;
  page: AtSnapshot & Paged<ScanRange<K>>;
  find: AtSnapshot & Pick<ScanOptions, 'keysOnly'>;
  put: RowPutOptions<V>;
  del: RowDeleteOptions<V>;
  deleteRange: WriteOptions & InFamily;
  range: Range<K> & InFamily;
  clearOptions: WriteOptions;
  countRange: Range<K> & AtSnapshot;
  countOptions: CountOptions;
  watch: Range<K> & InFamily & Pick<WatchOptions, 'after' | 'signal'>;
  begin: TxnOptions;
  transaction: TxnUpdateOptions & Pick<TransactionOptions, 'retries'>;
  update: TxnUpdateOptions;
  view: Pick<TxnOptions, 'timeoutMs'>;
}

interface CommonTxnOptions<K> {
  get: InFamily;
  read: InFamily;
  scan: InFamily & ScanRange<K>;
  page: InFamily & Paged<ScanRange<K>>;
  find: InFamily & Pick<ScanOptions, 'keysOnly'>;
  put: Pick<BytePutOptions, 'ttlMs' | 'expiresAt' | 'keepExpiry' | 'columnFamily'>;
  del: InFamily;
  deleteRange: InFamily;
  range: Range<K> & InFamily;
  clearOptions: undefined;
  commit: WriteOptions;
}
