/** The read methods that typed clients and typed transactions share. Each encodes its keys and delegates to the byte-level method. */
import { isEncoded, rangeOptions } from '../../encoding/call-options.js';
import type { Given } from '../../encoding/encoding.js';
import type { RowFormat } from '../../encoding/row-format.js';
import type { Range } from '../../encoding/types.js';
import { checkKeys, type Key } from '../../engine/requests.js';
import type { ClusterClient } from '../cluster-client.js';
import type { ClusterReadOptions, ClusterScanOptions } from '../options.js';
import type { ClusterTransaction } from '../txn/transaction.js';
import { TypedScan } from './typed-scan.js';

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
  async get(key: Given<K>, options?: ClusterReadOptions): Promise<V | undefined> {
    return this.#decode(await this.rows.get(this.format.keyOf(key), options), key);
  }

  /** Returns the decoded values of several keys from one snapshot, in the order of the keys. */
  async getMany(
    keys: readonly Given<K>[],
    options?: ClusterReadOptions,
  ): Promise<(V | undefined)[]> {
    const stored = checkKeys(keys as readonly Key[]).map((key) => this.format.keyOf(key));
    return (await this.rows.getMany(stored, options)).map((found, i) =>
      this.#decode(found, keys[i]),
    );
  }

  /** Returns true if the key exists. */
  async has(key: Given<K>, options?: ClusterReadOptions): Promise<boolean> {
    return this.rows.has(this.format.keyOf(key), options);
  }

  /** Opens a scan over a range of keys, whose rows are decoded. See `ClusterClient.scan`. */
  scan(options: Omit<ClusterScanOptions, keyof Range> & Range<K> = {}): TypedScan<K, V> {
    const scan = this.rows.scan(rangeOptions(this.format, withoutEncodings(options)));
    return new TypedScan(scan, this.format, options.keysOnly === true);
  }

  #decode(found: Uint8Array | undefined, key: unknown): V | undefined {
    return found === undefined ? undefined : (this.format.valueFrom(found, key) as V);
  }

  /**
   * Returns the row format of a collection. @throws TypeError if `place` is not a collection; RangeError if it belongs to another
   * client
   */
  protected formatIn(place: unknown): RowFormat {
    if (!(place instanceof TypedReads))
      throw new TypeError('Cannot use collection: the value is not a collection');
    if (place.client === this.client) return place.format;
    throw new RangeError('Cannot use collection: it belongs to another client');
  }
}

/** Returns the options unchanged. @throws TypeError if they set an encoding, which a cluster does not support per call */
export function withoutEncodings(options: object): object {
  if (!isEncoded(options)) return options;
  throw new TypeError(
    'Cannot use encodings in a single call on a cluster: pass them to connect() or collection()',
  );
}
