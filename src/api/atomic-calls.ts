/** The public types of atomic operations, and of reads that return a row's version. See docs/guides/transactions.md. */
import type { Given } from '../encoding/encoding.js';
import type { As, Asked, CallEncodings } from '../encoding/types.js';
import type { RowEntry } from '../engine/requests.js';

/** One atomic operation. `O` is the type of its options, and `R` that of its result. */
interface AtomicCall<K, O, R> {
  <KE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    operand: number,
    options: O & CallEncodings<KE, Asked>,
  ): R;
  (key: Given<K>, operand: number, options?: O): R;
}

/**
 * Operations on the number that a key holds. They cause no conflicts. If the key is absent, they store the operand, with the expiry of
 * the options. Otherwise the key keeps its expiry. A database resolves to the new number, and a transaction buffers the operation.
 * @throws NokvError NOKV_ENCODING if the key holds no number; NOKV_INVALID if the number would leave ±(2^53 - 1); the errors of `put`
 */
export interface AtomicCalls<K, O, R> {
  /** Adds the operand, which may be negative. */
  add: AtomicCall<K, O, R>;
  /** Stores the smaller of the number and the operand. */
  min: AtomicCall<K, O, R>;
  /** Stores the larger of the number and the operand. */
  max: AtomicCall<K, O, R>;
}

export interface EntryReads<K, V, O> {
  /** Like `get`, but also returns the version and the expiry time of the row. */
  getEntry<KE extends Asked = undefined, VE extends Asked = undefined>(
    key: Given<As<K, KE>>,
    options: O & CallEncodings<KE, VE>,
  ): RowEntry<As<V, VE>> | undefined;
  getEntry(key: Given<K>, options?: O): RowEntry<V> | undefined;
}
