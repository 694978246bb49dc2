/**
 * The options of the cluster client. They are those of the embedded database, without the features that a cluster
 * lacks, and with reads of past states. This file has only types.
 */

import type {
  BatchInput,
  DeleteOptions,
  DeleteRangeOptions,
  Key,
  PutOptions,
  WriteOptions,
} from '../../base/arguments/types.js';
import type { WatchOptions } from '../../base/rows/change.js';
import type { Unchecked } from '../../base/unchecked.js';
import type { RangeOptions } from '../../engine/key-range.js';
import type { FamilyName } from '../../engine/options.js';
import type { GetOptions, ReadOptions, ScanOptions } from '../../engine/requests.js';
import type { BeginOptions } from '../../engine/txn/oracle.js';
import type { TransactionOptions } from '../../engine/txn/run.js';
import type { Isolation, TxnReadOptions } from '../../engine/txn/transaction.js';
import type { Range } from '../encoding/types.js';
import type { Paged } from '../queries/page-types.js';
import type { CountOptions } from './rows.js';

/** Options for reading a past state. At most one of them may be set. */
export interface AsOf {
  // Only the call checks the value, because programs pass these options to an embedded database too, whose snapshots
  // have another type.
  /** Reads from a `ClusterSnapshot` of the same client. Default: the current state. */
  readonly snapshot?: Unchecked;
  /**
   * Reads the state at this wall time, in milliseconds since 1970. It must lie in the cluster's history window.
   * Default: the present.
   */
  readonly asOf?: number | undefined;
  /**
   * Allows a stale read: any replica may respond, with the state of this many milliseconds ago (100 to 600,000). By
   * default, the region leader responds with the latest state.
   */
  readonly staleMs?: number | undefined;
}

/**
 * The options of `getEntry`, `getMany` and `has`. At most one of `snapshot`, `asOf` and `staleMs` may be set.
 * @interface
 */
export type ClusterReadOptions = Omit<ReadOptions, 'snapshot' | 'version'> & AsOf;
/**
 * The options of `get`. `reuse` is accepted and has no effect, because a value always stays valid.
 * @interface
 */
export type ClusterGetOptions = ClusterReadOptions & Pick<GetOptions, 'reuse'>;
/**
 * The range and the options of `scan`.
 * @interface
 */
export type ClusterScanOptions = Omit<ScanOptions, 'snapshot' | 'version'> & AsOf;
/** The range and the options of `scan` for keys of type `K`. */
export type TypedScanOptions<K> = Omit<ClusterScanOptions, keyof Range> & Range<K>;
/**
 * The range and the options of `page`.
 * @interface
 */
export type ClusterPageOptions = Paged<ClusterScanOptions>;
/**
 * A key range in a column family. All given bounds apply. Without bounds, the range covers all keys.
 * @interface
 */
export type ClusterRange = RangeOptions;
/**
 * The range of `count`, which may name a past state to read.
 * @interface
 */
export type ClusterCountRange = RangeOptions & AsOf;
/** The options of `count`. */
export type ClusterCountOptions = CountOptions;
/**
 * The options of `put`.
 * @interface
 */
export type ClusterPutOptions = Omit<PutOptions, 'version'>;
/**
 * The options of `del`.
 * @interface
 */
export type ClusterDeleteOptions = Omit<DeleteOptions, 'version'>;
/**
 * The options of `deleteRange`.
 * @interface
 */
export type ClusterDeleteRangeOptions = Omit<DeleteRangeOptions, 'version'>;
/** A put or a delete in a batch. `DatabaseOperation` also includes range deletes. */
export type ClusterBatchInput = Extract<BatchInput, { readonly type: 'put' | 'del' }>;

/** The isolation level of a transaction on a cluster. */
export type ClusterIsolation = Isolation;

/** The options of a transaction. */
export interface ClusterBeginOptions extends Pick<BeginOptions, 'detectConflicts'> {
  /** If true, the transaction rejects writes and has no commit conflicts. Default: false. */
  readonly readOnly?: boolean | undefined;
  /**
   * The isolation level. Default: the cluster's setting, which is `serializable` in new clusters (see
   * docs/operations/cluster.md).
   */
  readonly isolation?: ClusterIsolation | undefined;
  /**
   * The transaction expires if it stays open for longer than this many milliseconds. Default: 0, which means no limit.
   */
  readonly timeoutMs?: number | undefined;
}

/** The options of `ClusterClient.transaction`. */
export interface ClusterTransactionOptions
  extends Omit<ClusterBeginOptions, 'readOnly'>, WriteOptions, Pick<TransactionOptions, 'retries'> {}

/** The options of `ClusterTransaction.put`. */
export interface TransactionPutOptions extends TxnReadOptions {
  /** The time to live in milliseconds, counted from the commit. It overrides `expiresAt`. */
  readonly ttlMs?: number | undefined;
  /** The expiry time in milliseconds since 1970. */
  readonly expiresAt?: number | undefined;
  /** If true, an existing key keeps its expiry. `ttlMs` or `expiresAt` then applies only if the key is absent. */
  readonly keepExpiry?: boolean | undefined;
}

/**
 * The range and the options of `ClusterClient.watch`.
 * @interface
 */
export type ClusterWatchOptions = WatchOptions<Key, FamilyName>;
