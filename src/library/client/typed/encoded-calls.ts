/**
 * The overloads for calls that pass their own encodings, which take their types from those encodings. Each public type
 * of a client, a collection or a transaction is the intersection of an interface in this file and a type with one plain
 * signature for each call.
 * library/types/overloads.ts declares the methods that the embedded database has in the same form.
 *
 * Each method declares a plain overload next to the generic one, for two reasons:
 * - TypeScript checks a mock, such as `{ get: async () => bytes }`, against each part of an intersection. It ignores
 *   the type parameters of a method only if that part overloads the method.
 * - TypeScript can call a method of a union, such as the type of `isLocal ? await open(path) : await connect(address)`,
 *   only if it finds a common signature. So the plain overload has only the options that the embedded database accepts
 *   too.
 */

import type { WriteOptions } from '../../../base/arguments/types.js';
import type { DeleteChange, PutChange, Watch } from '../../../base/rows/change.js';
import type { RangeEstimate } from '../../../cluster/rpc/messages/kv.js';
import type { As, Asked, NamesEncoding, SomeEncodings, WithKeys, WithValue } from '../../encoding/types.js';
import type { DatabaseOperation } from '../../types/database.js';
import type { BufferedModify, BufferedWrites, Finds, KeyReads, RowMethods } from '../../types/overloads.js';
import type {
  AsOf,
  ClusterCountOptions,
  ClusterCountRange,
  ClusterDeleteOptions,
  ClusterDeleteRangeOptions,
  ClusterGetOptions,
  ClusterPageOptions,
  ClusterPutOptions,
  ClusterRange,
  ClusterReadOptions,
  ClusterScanOptions,
} from '../options.js';
import type { TransactionPutOptions } from '../txn/transaction.js';
import type { ClusterWatchOptions } from '../watch/cluster-watch.js';
import type { ClusterPage, TypedScan } from './typed-scan.js';

export type RowChange<K, V> = PutChange<K, V> | DeleteChange<K>;

// In these tables of options, `X` names the options that the plain overloads lack.
interface ReadOptions<X extends string = never> {
  get: Omit<ClusterGetOptions, X>;
  read: Omit<ClusterReadOptions, X>;
}
interface RowOptions<K, V, X extends string = never> {
  put: WithValue<ClusterPutOptions, V>;
  del: WithValue<ClusterDeleteOptions, V>;
  deleteRange: ClusterDeleteRangeOptions;
  range: WithKeys<ClusterRange, K>;
  clearOptions: WriteOptions;
  countRange: WithKeys<Omit<ClusterCountRange, X>, K>;
  countOptions: ClusterCountOptions;
}
interface BufferedOptions<K, X extends string = never> {
  put: Omit<TransactionPutOptions, X>;
  del: Omit<ClusterReadOptions, X>;
  deleteRange: Omit<ClusterReadOptions, X>;
  range: WithKeys<ClusterRange, K>;
}

/** The options that `find` shares with a scan, apart from the range. */
type FindScan = Pick<ClusterScanOptions, 'columnFamily' | 'keysOnly' | keyof AsOf>;

/** The table of options `O` for the generic overloads, which apply only to a call that names an encoding. */
type Encoded<O> = { [M in keyof O]: O[M] & NamesEncoding };

/** `X` names the options that the embedded call lacks, and `S` is the type of a scan without encodings of its own. */
interface EncodedReads<K, V, X extends string, S>
  extends KeyReads<K, V, 'async', ReadOptions<X | 'reuse'>, Encoded<ReadOptions>>, Finds<K, V, Omit<FindScan, X>> {
  /**
   * Opens a scan over a range of keys, whose rows all come from one snapshot. Close the scan if you do not read it to
   * the end.
   */
  scan<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WithKeys<ClusterScanOptions, As<K, KE>> & SomeEncodings<KE, VE>,
  ): TypedScan<As<K, KE>, As<V, VE>>;
  scan(options?: WithKeys<Omit<ClusterScanOptions, X>, K>): S;

  /** Returns one page of a range, and a cursor for the next page. See docs/guides/paging.md. */
  page<KE extends Asked = undefined, VE extends Asked = undefined>(
    options: WithKeys<ClusterPageOptions, As<K, KE>> & SomeEncodings<KE, VE>,
  ): Promise<ClusterPage<As<K, KE>, As<V, VE>>>;
  page(options?: WithKeys<Omit<ClusterPageOptions, X>, K>): Promise<ClusterPage<K, V>>;
}

/** `S` and `W` are the types of a scan and of a watch without encodings of their own. */
export interface EncodedRowCalls<K, V, S, W>
  extends
    EncodedReads<K, V, 'asOf' | 'staleMs', S>,
    RowMethods<K, V, Promise<RangeEstimate>, RowOptions<K, V, 'asOf' | 'staleMs'>, Encoded<RowOptions<K, V>>> {
  /**
   * Applies all operations atomically, also across regions. If several operations write the same key, the last one
   * wins.
   */
  batch<KE extends Asked = undefined, VE extends Asked = undefined>(
    operations: readonly DatabaseOperation<As<K, KE>, As<V, VE>>[],
    options: WriteOptions & SomeEncodings<KE, VE>,
  ): Promise<void>;
  batch(operations: readonly DatabaseOperation<K, V>[], options?: WriteOptions): Promise<void>;

  /** Streams the changes to a range, starting now or after the token `after`. See docs/guides/watch.md. */
  // `Mocked` is `never` in a call. TypeScript reads it as `any` when it checks a mock, which may therefore return a
  // `ClusterWatch`.
  watch<KE extends Asked = undefined, VE extends Asked = undefined, Mocked = never>(
    options: WithKeys<ClusterWatchOptions, As<K, KE>> & SomeEncodings<KE, VE>,
  ): Watch<RowChange<As<K, KE>, As<V, VE>> | NoInfer<Mocked>>;
  watch(options?: WithKeys<ClusterWatchOptions, K>): W;
}

export interface EncodedTransactionCalls<K, V, S>
  extends
    EncodedReads<K, V, keyof AsOf, S>,
    BufferedModify<K, V, 'async'>,
    BufferedWrites<K, V, BufferedOptions<K, keyof AsOf>, Encoded<BufferedOptions<K>>> {}
