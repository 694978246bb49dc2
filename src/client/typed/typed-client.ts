/**
 * The cluster client with key and value encodings, and its collections. Each method encodes its arguments and delegates to
 * ClusterClient. Rows are encoded exactly as in the embedded database, so a program can read its data after a migration.
 */
import type { DatabaseOperation, DefinedCollection } from '../../api/database.js';
import type { Watch } from '../../base/rows/change.js';
import {
  atomicOptions,
  collectionFormat,
  ENCODING_NAMES,
  plainOptions,
  rangeOptions,
  storedOperations,
  storedRange,
  writeOptions,
} from '../../encoding/call-options.js';
import { behindName, innerPrefix, nameAt } from '../../encoding/collection-prefix.js';
import { UsedFormats } from '../../encoding/conflict-key.js';
import { DecodedWatch } from '../../encoding/decoded-watch.js';
import type { Decoded, EncodingName, EncodingOf, Given } from '../../encoding/encoding.js';
import type { EncodingOptions, RowFormat } from '../../encoding/row-format.js';
import type {
  As,
  Asked,
  CallEncodings,
  CollectionEncodings,
  Place,
  TypedEncodings,
  WithKeys,
  WithValue,
} from '../../encoding/types.js';
import { mustBeMeant } from '../../engine/key-range.js';
import {
  type AtomicOptions,
  type BatchInput,
  checkNames,
  type WriteOptions,
} from '../../engine/requests.js';
import { checkBody } from '../../engine/txn/attempts.js';
import { define } from '../../indexes/define.js';
import type { DecodedReads, IndexHost, PlainView } from '../../indexes/host.js';
import { listedNames } from '../../indexes/layout.js';
import type { DefineOptions } from '../../indexes/types.js';
import { LockElection } from '../../locks/election.js';
import type { LockHost } from '../../locks/host.js';
import { acquireLock, tryAcquireLock } from '../../locks/lock.js';
import type { Election, Lock, LockOptions } from '../../locks/types.js';
import type { RangeEstimate } from '../../rpc/messages/kv.js';
import type { NodeStatus } from '../../rpc/messages/status.js';
import type { ClusterClient, ClusterTransactionOptions } from '../cluster-client.js';
import type { ClusterSnapshot } from '../cluster-snapshot.js';
import type { ClusterWatchOptions } from '../watch/cluster-watch.js';
import type {
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterDeleteRangeOptions,
  ClusterPutOptions,
  ClusterRange,
} from '../options.js';
import type { ClusterBeginOptions, ClusterTransaction } from '../txn/transaction.js';
import type { EncodedRowCalls, RowChange } from './encoded-calls.js';
import { TypedReads } from './typed-reads.js';
import type { TypedScan } from './typed-scan.js';
import { TransactionView, type TypedTransaction } from './typed-transaction.js';

/** A put or a delete in a batch. `DatabaseOperation` also includes range deletes and atomic operations. */
export type TypedBatchInput<K, V> = Extract<
  DatabaseOperation<K, V>,
  { readonly type: 'put' | 'del' }
>;

type Body<K, V, T> = (transaction: TypedTransaction<K, V>) => T | Promise<T>;
type RowCalls<K, V> = EncodedRowCalls<K, V, TypedScan<K, V>, Watch<RowChange<K, V>>>;

/**
 * A named key space of a cluster, with keys of type `K` and values of type `V`. `ClusterClient.collection` returns it.
 * @interface
 */
export type ClusterCollection<K, V> = RowCalls<K, V> & ClientView<K, V>;
/**
 * The client that `connect` returns when `keyEncoding` or `valueEncoding` is set. Its calls take and return keys of type `K` and values of
 * type `V` instead of bytes.
 * @interface
 */
export type TypedClient<K, V> = RowCalls<K, V> & TypedClientView<K, V>;

/** Applies a key prefix and encodings to a client. Its methods behave like those of `ClusterClient` with the same names. */
export class ClientView<K, V> extends TypedReads<K, V, ClusterClient> {
  /** Exists only for type inference, and is never set at run time. @hidden */
  declare readonly rowTypes?: readonly [K, V];
  /** The name of a collection. It is empty for a client. */
  readonly name: string;

  constructor(client: ClusterClient, format: RowFormat, name = '') {
    super(client, client, format);
    this.name = name;
  }

  /** See `EncodedClient.hasByteRows`. @internal */
  get hasByteRows(): boolean {
    return this.format.isBytes;
  }

  /** Sets the value of a key. See `ClusterClient.put`. */
  async put(
    key: Given<K>,
    value: Given<V>,
    options: WithValue<ClusterPutOptions, V> = {},
  ): Promise<void> {
    const format = this.formatOf(options);
    const plain = writeOptions(format, key, options);
    const write = this.rows.put(format.keyOf(key), format.valueOf(value, key), plain);
    await new UsedFormats().add(format).naming(write);
  }

  /** See `ClusterClient.add`. */
  async add(key: Given<K>, operand: number, options?: AtomicOptions): Promise<number> {
    const format = this.formatOf(options);
    return this.rows.add(format.keyOf(key), operand, atomicOptions(format, options));
  }

  /** See `ClusterClient.min`. */
  async min(key: Given<K>, operand: number, options?: AtomicOptions): Promise<number> {
    const format = this.formatOf(options);
    return this.rows.min(format.keyOf(key), operand, atomicOptions(format, options));
  }

  /** See `ClusterClient.max`. */
  async max(key: Given<K>, operand: number, options?: AtomicOptions): Promise<number> {
    const format = this.formatOf(options);
    return this.rows.max(format.keyOf(key), operand, atomicOptions(format, options));
  }

  /** Deletes a key. See `ClusterClient.del`. */
  async del(key: Given<K>, options: WithValue<ClusterDeleteOptions, V> = {}): Promise<void> {
    const format = this.formatOf(options);
    const write = this.rows.del(format.keyOf(key), writeOptions(format, key, options));
    await new UsedFormats().add(format).naming(write);
  }

  /** Deletes every key in [start, end) atomically. See `ClusterClient.deleteRange`. */
  async deleteRange(
    start: Given<K>,
    end: Given<K>,
    options?: ClusterDeleteRangeOptions,
  ): Promise<void> {
    const format = this.formatOf(options);
    await this.rows.deleteRange(format.keyOf(start), format.keyOf(end), plainOptions(options));
  }

  /** Applies all operations atomically. They may belong to different collections. See `ClusterClient.batch`. */
  async batch(
    operations: readonly DatabaseOperation<K, V>[],
    options?: WriteOptions,
  ): Promise<void> {
    const [format, used] = [this.formatOf(options), new UsedFormats()];
    const stored = storedOperations(operations, format, (place) => this.formatIn(place), used);
    await used.naming(this.rows.batch(stored as BatchInput[], plainOptions(options)));
  }

  /** Returns the exact number of rows in a range. See `ClusterClient.count`. */
  async count(
    range: WithKeys<ClusterCountRange, K> = {},
    options?: ClusterCountOptions,
  ): Promise<number> {
    return this.rows.count(storedRange(this.format, range), options);
  }

  /** Estimates the number of rows and bytes in a range. See `ClusterClient.estimate`. */
  async estimate(range: WithKeys<ClusterRange, K> = {}): Promise<RangeEstimate> {
    return this.rows.estimate(storedRange(this.format, range));
  }

  /** Deletes the rows of a range, or all rows if no range is given. See `ClusterClient.clear`. */
  async clear(range: WithKeys<ClusterRange, K> = {}, options?: WriteOptions): Promise<void> {
    mustBeMeant(range);
    await this.rows.clear(storedRange(this.format, range), options);
  }

  /** Takes a snapshot of the whole cluster. See `ClusterClient.snapshot`. */
  snapshot(): Promise<ClusterSnapshot> {
    return this.rows.snapshot();
  }

  /** Watches a range for changes, and decodes their keys and values. See `ClusterClient.watch`. */
  watch(options: WithKeys<ClusterWatchOptions, K> = {}): Watch<RowChange<K, V>> {
    const format = this.formatOf(options);
    const watch = this.rows.watch(rangeOptions(format, options));
    return new DecodedWatch(watch, format) as Watch<RowChange<K, V>>;
  }

  /** Begins a transaction, which the caller must end with `commit` or `rollback`. See `ClusterClient.begin`. */
  begin(options?: ClusterBeginOptions): TypedTransaction<K, V> {
    return this.#viewOf(this.rows.begin(options));
  }

  #viewOf(transaction: ClusterTransaction): TypedTransaction<K, V> {
    const view: unknown = new TransactionView(this.client, transaction, this.format);
    return view as TypedTransaction<K, V>;
  }

  /** Runs `fn` in a transaction and commits it. After a conflict, `fn` runs again. See `ClusterClient.transaction`. */
  async transaction<T>(fn: Body<K, V, T>, options?: ClusterTransactionOptions): Promise<T> {
    return this.rows.transaction(this.#bodyOf(fn), options);
  }

  /** Like `transaction`, but makes only one attempt. */
  async update<T>(
    fn: Body<K, V, T>,
    options?: Omit<ClusterTransactionOptions, 'retries'>,
  ): Promise<T> {
    return this.rows.update(this.#bodyOf(fn), options);
  }

  /** Runs `fn` in a read-only transaction and resolves to its result. */
  async view<T>(
    fn: Body<K, V, T>,
    options?: Omit<ClusterBeginOptions, 'readOnly' | 'isolation'>,
  ): Promise<T> {
    return this.rows.view(this.#bodyOf(fn), options);
  }

  #bodyOf<T>(fn: Body<K, V, T>): (transaction: ClusterTransaction) => T | Promise<T> {
    checkBody(fn);
    return (transaction) => fn(this.#viewOf(transaction));
  }

  /** Acquires a lock, and waits for it in the order of arrival. See docs/guides/locks.md. */
  lock(name: string, options?: LockOptions): Promise<Lock<TypedTransaction<K, V>>> {
    return acquireLock(this.#locks, name, options);
  }

  /** Acquires a lock if it has no holder and no waiters, and otherwise resolves to undefined. */
  tryLock(name: string, options?: LockOptions): Promise<Lock<TypedTransaction<K, V>> | undefined> {
    return tryAcquireLock(this.#locks, name, options);
  }

  /** Returns the leader election with this name. See docs/guides/locks.md. */
  election(name: string): Election<TypedTransaction<K, V>> {
    return new LockElection(this.#locks, name);
  }

  get #locks(): LockHost<TypedTransaction<K, V>> {
    return this.client.lockHost(this.format.prefix, (rows) => this.#viewOf(rows));
  }

  /**
   * Returns a named collection: a separate key space that may have its own encodings (see docs/guides/encodings.md).
   * @throws TypeError or RangeError for an invalid name or encoding
   */
  collection<KE extends Asked = undefined, VE extends Asked = undefined>(
    name: string,
    options?: CallEncodings<KE, VE>,
  ): ClusterCollection<As<K, KE>, As<V, VE>>;
  collection<CK extends K, CV extends V>(name: string): ClusterCollection<CK, CV>;
  collection<CK, CV>(
    name: string,
    options: CollectionEncodings<K, V, CK, CV>,
  ): ClusterCollection<CK, CV>;
  collection<CK, CV>(name: string, options: TypedEncodings<CK, CV>): ClusterCollection<CK, CV>;
  collection(name: string, options: EncodingOptions = {}): unknown {
    checkNames(options, ENCODING_NAMES);
    return new ClientView(this.client, collectionFormat(this.format, name, options), name);
  }

  /** Returns a defined collection, which stores its encodings and can have indexes. See `ClusterClient.define`. */
  define<KE extends EncodingName>(
    name: string,
    options: DefineOptions<KE>,
  ): Promise<DefinedCollection<Decoded<KE>, unknown, 'async'>>;
  define<DK, DV>(
    name: string,
    options: DefineOptions<Extract<EncodingOf<DK>, string>>,
  ): Promise<DefinedCollection<DK, DV, 'async'>>;
  async define(name: string, options: DefineOptions): Promise<unknown> {
    return define(this.indexHost, name, options);
  }

  /** @internal */
  get indexHost(): IndexHost {
    const { client, format } = this;
    return {
      prefix: format.prefix,
      viewOf: (other) => new ClientView(client, other) as unknown as PlainView,
      viewIn: (transaction, place) => {
        const view = new TransactionView(
          client,
          transaction as unknown as ClusterTransaction,
          format,
        );
        return view.in(place as Place<unknown, unknown>) as unknown as DecodedReads;
      },
      ...client.byteIndexHost,
    };
  }

  /** Returns the sorted names of the non-empty collections at this level. It sends at most one request for each of them. */
  async collections(): Promise<string[]> {
    const base = innerPrefix(this.format.prefix);
    const names: string[] = [];
    const scan = this.rows.scan({ prefix: base, keysOnly: true });
    for await (const { key } of scan) {
      const name = nameAt(key, base.length);
      if (name === undefined) continue;
      names.push(name);
      scan.seek(behindName(base, name));
    }
    return listedNames(this.format.prefix, names);
  }
}

export class TypedClientView<K, V> extends ClientView<K, V> {
  /** True once `close` has been called. */
  get isClosed(): boolean {
    return this.client.isClosed;
  }

  /** Returns one node's view of itself, its regions and the other nodes. */
  status(): Promise<NodeStatus> {
    return this.client.status();
  }

  /** Resolves when the writes in flight have settled. See `ClusterClient.sync`. */
  sync(): Promise<void> {
    return this.client.sync();
  }

  /** Waits for the pending calls and closes the connections. See `ClusterClient.close`. */
  close(): Promise<void> {
    return this.client.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
