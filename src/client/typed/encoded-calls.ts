/**
 * The overloads for calls that pass their own encodings, which take their types from those encodings. Each public type of a client, a
 * collection or a transaction is the intersection of interfaces in this file and the class that implements the calls.
 *
 * Some calls also have an overload with only the options that the embedded database accepts too. TypeScript can call a method of a union,
 * such as the type of `isLocal ? await open(path) : await connect(address)`, only if it finds such a common signature.
 */
import type { AtomicCalls } from '../../api/atomic-calls.js';
import type { DatabaseOperation, PlainOperation } from '../../api/database.js';
import type { DeleteChange, PutChange, Watch } from '../../base/change.js';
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

/** `X` names the options that the embedded call lacks, and `S` is the type of a scan. */
interface CommonReads<K, V, X extends string, S> {
  get(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<V | undefined>;
  getEntry(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<RowEntry<V> | undefined>;
  getAsync(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<V | undefined>;
  getMany(
    keys: readonly Given<K>[],
    options?: Omit<ClusterReadOptions, X>,
  ): Promise<(V | undefined)[]>;
  getManyAsync(
    keys: readonly Given<K>[],
    options?: Omit<ClusterReadOptions, X>,
  ): Promise<(V | undefined)[]>;
  has(key: Given<K>, options?: Omit<ClusterReadOptions, X>): Promise<boolean>;
  scan(options?: WithKeys<Omit<ClusterScanOptions, X>, K>): S;
}

export interface CommonRowCalls<K, V, S> extends CommonReads<K, V, 'asOf' | 'staleMs', S> {
  count(
    range?: WithKeys<Omit<ClusterCountRange, 'asOf' | 'staleMs'>, K>,
    options?: ClusterCountOptions,
  ): Promise<number>;
  batch(operations: readonly PlainOperation<K, V>[], options?: WriteOptions): Promise<void>;
}

export interface CommonTransactionCalls<K, V, S> extends CommonReads<K, V, keyof AsOf, S> {
  put(key: Given<K>, value: Given<V>, options?: Omit<TransactionPutOptions, keyof AsOf>): void;
  del(key: Given<K>, options?: Omit<ClusterReadOptions, keyof AsOf>): void;
  deleteRange(start: Given<K>, end: Given<K>, options?: Omit<ClusterReadOptions, keyof AsOf>): void;
}

interface EncodedReads<K, V> {
  get<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterGetOptions & SomeEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  getEntry<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<RowEntry<As<V, VE>> | undefined>;
  getAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<As<V, VE> | undefined>;
  getMany<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<(As<V, VE> | undefined)[]>;
  getManyAsync<KE extends Asked = undefined, VE extends Asked = undefined>(
    keys: readonly Given<As<K, KE>>[],
    options: ClusterReadOptions & SomeEncodings<KE, VE>,
  ): Promise<(As<V, VE> | undefined)[]>;
  has<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, Asked>,
  ): Promise<boolean>;
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WithKeys<ClusterScanOptions, As<K, KE>> & SomeEncodings<KE, VE>,
  ): TypedScan<As<K, KE>, As<V, VE>>;
}

export interface EncodedRowCalls<K, V>
  extends EncodedReads<K, V>, AtomicCalls<K, AtomicOptions, Promise<number>> {
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: WithValue<ClusterPutOptions, As<V, VE>> & SomeEncodings<KE, VE>,
  ): Promise<void>;
  del<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: WithValue<ClusterDeleteOptions, As<V, VE>> & SomeEncodings<KE, VE>,
  ): Promise<void>;
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: ClusterDeleteRangeOptions & SomeEncodings<KE, Asked>,
  ): Promise<void>;
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly DatabaseOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & SomeEncodings<KE, VE>,
  ): Promise<void>;
  clear<KE extends Asked = undefined>(
    range: WithKeys<ClusterRange, As<K, KE>> & SomeEncodings<KE, Asked>,
    options?: WriteOptions,
  ): Promise<void>;
  count<KE extends Asked = undefined>(
    range: WithKeys<ClusterCountRange, As<K, KE>> & SomeEncodings<KE, Asked>,
    options?: ClusterCountOptions,
  ): Promise<number>;
  estimate<KE extends Asked = undefined>(
    range: WithKeys<ClusterRange, As<K, KE>> & SomeEncodings<KE, Asked>,
  ): Promise<RangeEstimate>;
  watch<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WithKeys<ClusterWatchOptions, As<K, KE>> & SomeEncodings<KE, VE>,
  ): Watch<RowChange<As<K, KE>, As<V, VE>>>;
}

export interface EncodedTransactionCalls<K, V>
  extends EncodedReads<K, V>, AtomicCalls<K, TxnAtomicOptions, void> {
  put<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    value: Given<As<V, VE>>,
    options: TransactionPutOptions & SomeEncodings<KE, VE>,
  ): void;
  del<KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, Asked>,
  ): void;
  deleteRange<KE extends Asked = undefined>(
    start: Given<As<K, KE>>,
    end: Given<As<K, KE>>,
    options: ClusterReadOptions & SomeEncodings<KE, Asked>,
  ): void;
  clear<KE extends Asked = undefined>(
    range: WithKeys<ClusterRange, As<K, KE>> & SomeEncodings<KE, Asked>,
  ): void;
}
