/** The types of the reads that typed clients and typed transactions share. */

import type { RowEntry } from '../../../base/arguments/types.js';
import type { Given } from '../../encoding/encoding.js';
import type { Range, WithKeys } from '../../encoding/types.js';
import type { FindOptions, FoundPage } from '../../queries/types.js';
import type { ClusterGetOptions, ClusterPageOptions, ClusterReadOptions, ClusterScanOptions } from '../options.js';
import type { ClusterPage, TypedScan } from './typed-scan.js';

export interface TypedReads<K, V> {
  /** Returns the decoded value of a key, or undefined if the key is absent. */
  get(key: Given<K>, options?: ClusterGetOptions): Promise<V | undefined>;

  /** Like `get`, but also returns the version and the expiry time of the row. */
  getEntry(key: Given<K>, options?: ClusterReadOptions): Promise<RowEntry<V> | undefined>;

  /** Returns the decoded values of several keys from one snapshot, in the order of the keys. */
  getMany(keys: readonly Given<K>[], options?: ClusterReadOptions): Promise<(V | undefined)[]>;

  /** The same as `get`. */
  getAsync(key: Given<K>, options?: ClusterReadOptions): Promise<V | undefined>;

  /** The same as `getMany`. */
  getManyAsync(keys: readonly Given<K>[], options?: ClusterReadOptions): Promise<(V | undefined)[]>;

  /** Returns true if the key exists. */
  has(key: Given<K>, options?: ClusterReadOptions): Promise<boolean>;

  /** Opens a scan over a range of keys, whose rows are decoded. See `ClusterClient.scan`. */
  scan(options?: Omit<ClusterScanOptions, keyof Range> & Range<K>): TypedScan<K, V>;

  /** Returns one page of a range, and a cursor for the next page. See `ClusterClient.page`. */
  page(options?: WithKeys<ClusterPageOptions, K>): Promise<ClusterPage<K, V>>;

  /** Returns one page of the rows that match a filter, and a cursor for the next page. See `ClusterClient.find`. */
  find(options?: WithKeys<ClusterPageOptions, K> & FindOptions<K, V>): Promise<FoundPage<K, V>>;
}
