/**
 * The overloads for calls that pass their own encodings, which take their types from those encodings. Each public type of a client, a
 * collection or a transaction is the intersection of an interface in this file and the class that implements the calls.
 *
 * Each method declares a plain overload next to the generic one, for two reasons:
 * - TypeScript checks a mock, such as `{ get: async () => bytes }`, against each part of an intersection. It ignores the type parameters
 *   of a method only if that part overloads the method.
 * - TypeScript can call a method of a union, such as the type of `isLocal ? await open(path) : await connect(address)`, only if it finds
 *   a common signature. So the plain overload has only the options that the embedded database accepts too.
 */
import type { AtomicCalls } from '../../api/atomic-calls.js';
import type { DatabaseOperation } from '../../api/database.js';
import type { DeleteChange, PutChange, Watch } from '../../base/rows/change.js';
import type { Given } from '../../encoding/encoding.js';
import type { As, Asked, CallEncodings, Range } from '../../encoding/types.js';
import type {
  AtomicOptions,
  RowEntry,
  TxnAtomicOptions,
  WriteOptions,
} from '../../engine/requests.js';
import type { RangeEstimate } from '../../rpc/messages/kv.js';
import type {
  AsOf,
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterDeleteRangeOptions,
  ClusterGetOptions,
  ClusterPutOptions,
  ClusterRange,
  ClusterReadOptions,
  ClusterScanOptions,
} from '../options.js';
import type { TransactionPutOptions } from '../txn/transaction.js';
import type { ClusterWatchOptions } from '../watch/cluster-watch.js';
import type { TypedScan } from './typed-scan.js';

/** Options that set `keyEncoding`, `valueEncoding` or both. */
export type SomeEncodings<KE, VE> = CallEncodings<KE, VE> &
  ({ readonly keyEncoding: unknown } | { readonly valueEncoding: unknown });
export type WithKeys<O, K> = Omit<O, keyof Range> & Range<K>;
export type WithValue<O, V> = Omit<O, 'ifValue'> & { readonly ifValue?: Given<V> | undefined };
export type RowChange<K, V> = PutChange<K, V> | DeleteChange<K>;

/** `X` names the options that the embedded call lacks, and `S` is the type of a scan without encodings of its own. */
interface EncodedReads<K, V, X extends string, S> {
  get<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterGetOptions & SomeEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  get(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<V | undefined>;
  getEntry<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<RowEntry<As<V, VE>> | undefined>;
  getEntry(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<RowEntry<V> | undefined>;
  getAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  getAsync(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<V | undefined>;
  getMany<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<(As<V, VE> | undefined)[]>;
  getMany(
    keys: readonly Given<K>[],
    options?: Omit<ClusterReadOptions, X>,
  ): Promise<(V | undefined)[]>;
  getManyAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<(As<V, VE> | undefined)[]>;
  getManyAsync(
    keys: readonly Given<K>[],
    options?: Omit<ClusterReadOptions, X>,
  ): Promise<(V | undefined)[]>;
  has<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, Asked>,
  ): Promise<boolean>;
  has(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<boolean>;
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WithKeys<ClusterScanOptions, As<K, KE>> & SomeEncodings<KE, VE>,
  ): TypedScan<As<K, KE>, As<V, VE>>;
  scan(options?: WithKeys<Omit<ClusterScanOptions, X>, K>): S;
}

/** `S` and `W` are the types of a scan and of a watch without encodings of their own. */
export interface EncodedRowCalls<K, V, S, W>
  extends
    EncodedReads<K, V, 'asOf' | 'staleMs', S>,
    AtomicCalls<K, AtomicOptions, Promise<number>> {
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: WithValue<ClusterPutOptions, As<V, VE>> & SomeEncodings<KE, VE>,
  ): Promise<void>;
  put(key: Given<K>, value: Given<V>, options?: WithValue<ClusterPutOptions, V>): Promise<void>;
  del<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: WithValue<ClusterDeleteOptions, As<V, VE>> & SomeEncodings<KE, VE>,
  ): Promise<void>;
  del(key: Given<K>, options?: WithValue<ClusterDeleteOptions, V>): Promise<void>;
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: ClusterDeleteRangeOptions & SomeEncodings<KE, Asked>,
  ): Promise<void>;
  deleteRange(start: Given<K>, end: Given<K>, options?: ClusterDeleteRangeOptions): Promise<void>;
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly DatabaseOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & SomeEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly DatabaseOperation<K, V>[], options?: WriteOptions): Promise<void>;
  clear<KE extends Asked = undefined>(
    range: WithKeys<ClusterRange, As<K, KE>> & SomeEncodings<KE, Asked>,
    options?: WriteOptions,
  ): Promise<void>;
  clear(range?: WithKeys<ClusterRange, K>, options?: WriteOptions): Promise<void>;
  count<KE extends Asked = undefined>(
    range: WithKeys<ClusterCountRange, As<K, KE>> & SomeEncodings<KE, Asked>,
    options?: ClusterCountOptions,
  ): Promise<number>;
  count(
    range?: WithKeys<Omit<ClusterCountRange, 'asOf' | 'staleMs'>, K>,
    options?: ClusterCountOptions,
  ): Promise<number>;
  estimate<KE extends Asked = undefined>(
    range: WithKeys<ClusterRange, As<K, KE>> & SomeEncodings<KE, Asked>,
  ): Promise<RangeEstimate>;
  estimate(range?: WithKeys<ClusterRange, K>): Promise<RangeEstimate>;
  // `Mocked` is `never` in a call. TypeScript reads it as `any` when it checks a mock, which may therefore return a `ClusterWatch`.
  watch<KE extends Asked = undefined, VE extends Asked = undefined, Mocked = never>(
    options: WithKeys<ClusterWatchOptions, As<K, KE>> & SomeEncodings<KE, VE>,
  ): Watch<RowChange<As<K, KE>, As<V, VE>> | NoInfer<Mocked>>;
  watch(options?: WithKeys<ClusterWatchOptions, K>): W;
}

export interface EncodedTransactionCalls<K, V, S>
  extends EncodedReads<K, V, keyof AsOf, S>, AtomicCalls<K, TxnAtomicOptions, void> {
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: TransactionPutOptions & SomeEncodings<KE, VE>,
  ): void;
  put(key: Given<K>, value: Given<V>, options?: Omit<TransactionPutOptions, keyof AsOf>): void;
  del<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, Asked>,
  ): void;
  del(key: Given<K>, options?: Omit<ClusterReadOptions, keyof AsOf>): void;
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, Asked>,
  ): void;
  deleteRange(start: Given<K>, end: Given<K>, options?: Omit<ClusterReadOptions, keyof AsOf>): void;
  clear<KE extends Asked = undefined>(
    range: WithKeys<ClusterRange, As<K, KE>> & SomeEncodings<KE, Asked>,
  ): void;
  clear(range?: WithKeys<ClusterRange, K>): void;
}
