/** The read methods that typed clients and typed transactions share. Each encodes its keys and delegates to the byte-level method. */
import { rangeError } from '../../base/errors.js';
import { callFormat, plainOptions, rangeOptions } from '../../encoding/call-options.js';
import type { Given } from '../../encoding/encoding.js';
import type { RowFormat } from '../../encoding/row-format.js';
import type { Range, WithKeys } from '../../encoding/types.js';
import { checkKeys, type Key, type RowEntry } from '../../engine/requests.js';
import { notACollection } from '../../indexes/layout.js';
import { encodeCursor } from '../../paging/cursor.js';
import { planPage } from '../../paging/page-plan.js';
import type { ClusterClient } from '../cluster-client.js';
import type {
  ClusterGetOptions,
  ClusterPageOptions,
  ClusterReadOptions,
  ClusterScanOptions,
} from '../options.js';
import type { ClusterTransaction } from '../txn/transaction.js';
import { type ClusterPage, decodeRow, DecodingScan, type TypedScan } from './typed-scan.js';

export class TypedReads<K, V, R extends ClusterClient | ClusterTransaction> {
  protected readonly client: ClusterClient;
  protected readonly rows: R;
  protected readonly format: RowFormat;

  constructor(client: ClusterClient, rows: R, format: RowFormat) {
    this.client = client;
    this.rows = rows;
    this.format = format;
  }

  /** Returns the decoded value of a key, or undefined if the key is absent. */
  async get(key: Given<K>, options?: ClusterGetOptions): Promise<V | undefined> {
    const format = this.formatOf(options);
    const found = await this.rows.get(format.keyOf(key), plainOptions(options));
    return found && (format.valueFrom(found, key) as V);
  }

  /** Like `get`, but also returns the version and the expiry time of the row. */
  async getEntry(key: Given<K>, options?: ClusterReadOptions): Promise<RowEntry<V> | undefined> {
    const format = this.formatOf(options);
    const found = await this.rows.getEntry(format.keyOf(key), plainOptions(options));
    return found && { ...found, value: format.valueFrom(found.value, key) as V };
  }

  /** Returns the decoded values of several keys from one snapshot, in the order of the keys. */
  async getMany(
    keys: readonly Given<K>[],
    options?: ClusterReadOptions,
  ): Promise<(V | undefined)[]> {
    const format = this.formatOf(options);
    const given = checkKeys(keys as readonly Key[]);
    const stored = given.map((key) => format.keyOf(key));
    const values = await this.rows.getMany(stored, plainOptions(options));
    return values.map((found, i) => found && (format.valueFrom(found, given[i]) as V));
  }

  /** The same as `get`. */
  getAsync(key: Given<K>, options?: ClusterReadOptions): Promise<V | undefined> {
    return this.get(key, options);
  }

  /** The same as `getMany`. */
  getManyAsync(
    keys: readonly Given<K>[],
    options?: ClusterReadOptions,
  ): Promise<(V | undefined)[]> {
    return this.getMany(keys, options);
  }

  /** Returns true if the key exists. */
  async has(key: Given<K>, options?: ClusterReadOptions): Promise<boolean> {
    return this.rows.has(this.formatOf(options).keyOf(key), plainOptions(options));
  }

  /** Opens a scan over a range of keys, whose rows are decoded. See `ClusterClient.scan`. */
  scan(options: Omit<ClusterScanOptions, keyof Range> & Range<K> = {}): TypedScan<K, V> {
    const format = this.formatOf(options);
    const scan = this.rows.scan(rangeOptions(format, options));
    return new DecodingScan(scan, format, options.keysOnly === true);
  }

  /** Returns one page of a range, and a cursor for the next page. See `ClusterClient.page`. */
  async page(options?: WithKeys<ClusterPageOptions, K>): Promise<ClusterPage<K, V>> {
    const format = this.formatOf(options);
    const plan = planPage(format, options);
    const scan = this.rows.scan(plan.scan);
    const stored = await scan.take(plan.limit + 1).finally(() => scan.close());
    const last = stored.length > plan.limit ? stored[plan.limit - 1] : undefined;
    // The cursor comes first, because a custom decoder may modify the bytes that it is given.
    const cursor = last && encodeCursor(plan, last.key);
    // Without encodings, a keys-only row has an empty value, as in a scan of bytes.
    const hasNoValue = plan.scan.keysOnly === true && !format.isPlain;
    const rows = stored.slice(0, plan.limit).map((row) => decodeRow<K, V>(row, format, hasNoValue));
    return { rows, cursor };
  }

  /** Returns the format of these rows, overridden by any encodings in the options of a call. @throws TypeError */
  protected formatOf(options: object | undefined): RowFormat {
    return callFormat(this.format, options);
  }

  /**
   * Returns the row format of a collection. @throws TypeError if `place` is not a collection; RangeError if it belongs to another
   * client
   */
  protected formatIn(place: unknown): RowFormat {
    if (!(place instanceof TypedReads)) throw notACollection(place);
    if (place.client === this.client) return place.format;
    throw rangeError('Cannot use collection: it belongs to another client');
  }
}
