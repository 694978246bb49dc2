/** The calls over ranges of keys: of a database, and of a collection. */
import type { Change, Watch, WatchOptions } from '../base/change.js';
import type { CountOptions } from './count.js';
import type { ClearOptions } from './clear.js';
import type { As, Asked, CallEncodings, Range } from '../encoding/types.js';
import type { ScanOptions } from './types.js';
import type { RangeEstimate } from '../engine/read/range-estimate.js';

/** A range of a column family. Bounds that are given all count; without any, it has all keys. */
export type KeyRange<K = Uint8Array> = Range<K> & Pick<ScanOptions, 'columnFamily'>;
/** The same as of a moment. */
export type CountRange<K = Uint8Array> = KeyRange<K> & Pick<ScanOptions, 'snapshot' | 'version'>;

type WatchRange<K> = KeyRange<K> & Pick<WatchOptions, 'after' | 'signal'>;

export interface RangeCalls<K, V> {
  /** Changes of a range, as they come, or behind a token. docs/guides/watch.md @throws ClosedError, ReadOnlyError, TypeError, RangeError */
  watch<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WatchRange<As<K, KE>> & CallEncodings<KE, VE>,
  ): Watch<Change<As<K, KE>, As<V, VE>>>;
  watch(options?: WatchRange<K>): Watch<Change<K, V>>;

  /**
   * Deletes every key of a range at one moment, as one range delete: whatever their number. Without a range, all keys.
   * docs/reference/api.md
   * @throws TypeError, RangeError (rejects) for a range that is none, or that no key can be in: nothing was deleted
   */
  clear<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: ClearOptions,
  ): Promise<void>;
  clear(range?: KeyRange<K>, options?: ClearOptions): Promise<void>;

  /** About how many rows a range has, and bytes of their keys and values, at once: no row is read. docs/reference/api.md */
  estimate<KE extends Asked = undefined>(
    range: KeyRange<As<K, KE>> & CallEncodings<KE, Asked>,
  ): RangeEstimate;
  estimate(range?: KeyRange<K>): RangeEstimate;

  /** How many rows a range has, exactly, as of one moment. Other work runs in between. */
  count<KE extends Asked = undefined>(
    range: CountRange<As<K, KE>> & CallEncodings<KE, Asked>,
    options?: CountOptions,
  ): Promise<number>;
  count(range?: CountRange<K>, options?: CountOptions): Promise<number>;
}
