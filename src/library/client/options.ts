/**
 * The options of the cluster client. They are those of the embedded database, without the features that a cluster
 * lacks.
 */

import { checkNames } from '../../base/arguments/option-names.js';
import type { BatchInput, DeleteOptions, DeleteRangeOptions, Key, PutOptions } from '../../base/arguments/types.js';
import { typeError } from '../../base/errors.js';
import type { Unchecked } from '../../base/unchecked.js';
import type { RangeOptions } from '../../engine/key-range.js';
import type { GetOptions, ReadOptions, ScanOptions } from '../../engine/requests.js';
import type { Paged } from '../queries/page-types.js';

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
  readonly asOf?: number;
  /**
   * Allows a stale read: any replica may respond, with the state of this many milliseconds ago (100 to 600,000). By
   * default, the region leader responds with the latest state.
   */
  readonly staleMs?: number;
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
export interface ClusterCountOptions {
  /** Aborting this signal makes `count` reject with the signal's reason. */
  readonly signal?: AbortSignal;
}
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

/** Validates a key and returns a copy of its bytes. @throws the embedded database's errors for an invalid key */
export type KeyBytes = (family: number, key: Key) => Uint8Array;

/** Returns the option names of a list that is separated by spaces. */
export const names = (text: string): ReadonlySet<string> => new Set(text.split(' '));

/** Like `checkNames`, but gives the reason why a cluster has no options for custom versions. @throws TypeError */
export function checkOptions(options: object, names: ReadonlySet<string>): void {
  const given = options as { readonly version?: unknown; readonly readVersion?: unknown } | null;
  if (given?.version !== undefined) throw noVersions('version');
  if (given?.readVersion !== undefined) throw noVersions('readVersion');
  checkNames(options, names);
}

export const noVersions = (option: string): TypeError =>
  typeError(`Cannot use ${option}: a cluster orders writes by itself`);
