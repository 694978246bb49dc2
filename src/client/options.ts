/** What calls on a cluster take: as in the embedded database, less what a cluster does not have. */
import type { RangeOptions } from '../engine/key-range.js';
import type {
  BatchInput,
  DeleteOptions,
  PutOptions,
  ReadOptions,
  ScanOptions,
} from '../engine/requests.js';

/** A state of the past. */
export interface AsOf {
  /** What there was at this wall time, milliseconds; up to ten minutes ago. Default: now. */
  readonly asOf?: number;
  /**
   * Any node may answer, with rows as they were so many milliseconds ago: 100 to 600,000. Default: the newest rows, from who leads.
   */
  readonly staleMs?: number;
}

export type ClusterReadOptions = Omit<ReadOptions, 'snapshot' | 'version'> & AsOf;
export type ClusterScanOptions = Omit<ScanOptions, 'snapshot' | 'version'> & AsOf;
export type ClusterRange = RangeOptions;
export type ClusterCountRange = RangeOptions & AsOf;
export interface ClusterCountOptions {
  /** Rejects with its reason when it is aborted. */
  readonly signal?: AbortSignal;
}
export type ClusterPutOptions = Omit<PutOptions, 'version'>;
export type ClusterDeleteOptions = Omit<DeleteOptions, 'version'>;
/** Puts and deletes: a cluster has no range deletes. */
export type ClusterBatchInput = Exclude<BatchInput, { readonly type: 'deleteRange' }>;
