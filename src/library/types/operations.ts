/** The types of the batch operations of the embedded database. One batch may write to several collections. */

import type { AtomicInput, DeleteRangeOptions } from '../../base/arguments/types.js';
import type { Unchecked } from '../../base/unchecked.js';
import type { Encoding, Given } from '../encoding/encoding.js';
import type { Place } from '../encoding/types.js';
import type { DeleteOptions, PutOptions } from './rows.js';
import type { TakesOperations } from './view-types.js';

type Put<K, V> = { readonly type: 'put'; readonly key: K; readonly value: V } & Omit<PutOptions<V>, 'durability'>;
type Delete<K, V> = { readonly type: 'del'; readonly key: K } & Omit<DeleteOptions<V>, 'durability'>;
type DeleteRange<K> = { readonly type: 'deleteRange'; readonly start: K; readonly end: K } & Omit<
  DeleteRangeOptions,
  'durability'
>;
type Operation<K, V> = Put<Given<K>, Given<V>> | Delete<Given<K>, V> | DeleteRange<Given<K>> | AtomicInput<Given<K>>;
type AnyOperation = Operation<unknown, unknown>;
type UncheckedOperation = Operation<Unchecked, Unchecked>;

/** Names no collection and no encoding. */
interface Own {
  readonly in?: undefined;
  readonly keyEncoding?: undefined;
  readonly valueEncoding?: undefined;
}

/** An operation on the database or collection whose `batch` is called. */
export type OwnOperation<K, V> = Operation<K, V> & Own;

/** An operation with its own encodings. The compiler does not check the types of its key and value. */
type EncodedOperation = UncheckedOperation & { readonly in?: Place<unknown, unknown> | undefined } & (
    | { readonly keyEncoding: Encoding; readonly valueEncoding?: Encoding | undefined }
    | { readonly keyEncoding?: Encoding | undefined; readonly valueEncoding: Encoding }
  );

/**
 * A batch operation for keys `K` and values `V`. If it names a collection `P` with `in`, it has that collection's
 * types.
 */
export type OperationIn<P, K, V> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (AnyOperation & { readonly in: P } & (P extends TakesOperations<infer O>
        ? O
        : P extends Place<infer PK, infer PV>
          ? Operation<PK, PV>
          : never));

/**
 * An operation of `Db.batch`, which lists the forms. If it names a collection with `in` and is built outside the call,
 * the compiler does not check the types of its key and value.
 */
export type BatchInput<K = Uint8Array, V = Uint8Array> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (UncheckedOperation & { readonly in: Place<unknown, unknown> });

/**
 * What the overload of `batch` without type parameters takes, which a union such as `Db | Client` needs to be callable.
 * A declared `BatchInput` fits it. A literal operation that names a collection does not, because a collection has
 * `batch`; so only the overload with `OperationIn` takes such an operation, and the compiler checks its key and value.
 */
export type OperationThatFitsItsCollection<K, V> =
  | OwnOperation<K, V>
  | EncodedOperation
  | (UncheckedOperation & { readonly in: Place<unknown, unknown> & { readonly batch?: never } });
