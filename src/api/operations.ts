/** The types of the operations of a batch, which may be of several collections. */
import type { Encoding, Given } from '../encoding/encoding.js';
import type { DeleteOptions, DeleteRangeOptions, Place, PutOptions } from './types.js';

type Put<K, V> = { readonly type: 'put'; readonly key: K; readonly value: V } & Omit<
  PutOptions<V>,
  'durability'
>;
type Delete<K, V> = { readonly type: 'del'; readonly key: K } & Omit<
  DeleteOptions<V>,
  'durability'
>;
type DeleteRange<K> = { readonly type: 'deleteRange'; readonly start: K; readonly end: K } & Omit<
  DeleteRangeOptions,
  'durability'
>;
type Operation<K, V> = Put<Given<K>, Given<V>> | Delete<Given<K>, V> | DeleteRange<Given<K>>;
type AnyOperation = Operation<unknown, unknown>;
/** With `unknown` here, a program could not read the key or value of any `BatchInput`, because these are members of its union. */
// eslint-disable-next-line @typescript-eslint/no-explicit-any -- see above
type Unchecked = any;
type UncheckedOperation = Operation<Unchecked, Unchecked>;

/** Of the rows whose batch it is. */
export type OwnOperation<K, V> = Operation<K, V> & {
  readonly in?: undefined;
  readonly keyEncoding?: undefined;
  readonly valueEncoding?: undefined;
};

/** With encodings of its own: nobody checks the types of key and value. */
type EncodedOperation = UncheckedOperation & { readonly in?: Place<unknown, unknown> } & (
    | { readonly keyEncoding: Encoding; readonly valueEncoding?: Encoding }
    | { readonly keyEncoding?: Encoding; readonly valueEncoding: Encoding }
  );

/** One operation of a batch for rows of `K` and `V`. `P` is what it says with `in`: key and value have the types of that. */
export type OperationIn<P, K, V> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (AnyOperation & { readonly in: P } & (P extends Place<infer PK, infer PV>
        ? Operation<PK, PV>
        : never));

/** One operation of a batch that is put together somewhere else. With `in` nobody checks the types of key and value. */
export type BatchInput<K = Uint8Array, V = Uint8Array> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (UncheckedOperation & { readonly in: Place<unknown, unknown> });

/**
 * What the last overload of `batch` takes, which is the overload that `Parameters<Db['batch']>` sees. A declared `BatchInput` fits
 * it. A literal operation that names a collection does not, because a collection has `batch`; so the first overload remains the only
 * one for such an operation, and the compiler checks its key and value.
 */
export type DeclaredOperation<K, V> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (UncheckedOperation & { readonly in: Place<unknown, unknown> & { readonly batch?: never } });
