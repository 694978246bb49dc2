/** The range methods that databases and collections share. */
import type { Change, Watch, WatchOptions } from '../base/rows/change.js';
import type { CountOptions } from './count.js';
import type { ClearOptions } from './clear.js';
import type { As, Asked, CallEncodings, Range } from '../encoding/types.js';
import type { ScanOptions } from './types.js';
import type { RangeEstimate } from '../engine/read/range-estimate.js';

/** A key range in a column family. All given bounds apply together. Without bounds, the range covers all keys. */
export type KeyRange<K = Uint8Array> = Range<K> & Pick<ScanOptions, 'columnFamily'>;
/** A key range with an optional snapshot or version to read at. */
export type CountRange<K = Uint8Array> = KeyRange<K> & Pick<ScanOptions, 'snapshot' | 'version'>;

type WatchRange<K> = KeyRange<K> & Pick<WatchOptions, 'after' | 'signal'>;

export interface RangeCalls<K, V> {
  /**
   * Streams the changes to a range, starting now or after the token `after`. See docs/guides/watch.md.
   * @throws ClosedError, ReadOnlyError, TypeError, RangeError
   */
  watch<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WatchRange<As<K, KE>> & CallEncodings<KE, VE>,
  ): Watch<Change<As<K, KE>, As<V, VE>>>;
  watch(options?: WatchRange<K>): Watch<Change<K, V>>;

  /**
   * Deletes all keys of a range atomically with one range tombstone, however many there are. Without a range, deletes all keys.
   * See docs/reference/api.md.
   * @throws (rejects) TypeError or RangeError if the range is invalid or cannot contain any key. Nothing is deleted then.
   */
  clear<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: ClearOptions,
  ): Promise<void>;
  clear(range?: KeyRange<K>, options?: ClearOptions): Promise<void>;

  /**
   * Estimates the number of rows in a range and the bytes of their keys and values, without reading rows. See
   * docs/reference/api.md.
   */
  estimate<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
  ): RangeEstimate;
  estimate(range?: KeyRange<K>): RangeEstimate;

  /** Counts the rows of a range exactly, from a consistent snapshot. Yields to the event loop while it counts. */
  count<KE extends Asked = undefined>(
    range: CountRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: CountOptions,
  ): Promise<number>;
  count(range?: CountRange<K>, options?: CountOptions): Promise<number>;
}
