/** Types of calls with encodings. The database and the cluster client share them. */

import type { Decoded, Encoding, EncodingOf, Given } from './encoding.js';

/** The encodings of one call. Each defaults to that of the database or collection. */
export interface CallEncodings<KE = undefined, VE = undefined> {
  /** The encoding of the keys. Default: that of the database or the parent collection. */
  readonly keyEncoding?: KE | undefined;
  /** The encoding of the values. Default: that of the database or the parent collection. */
  readonly valueEncoding?: VE | undefined;
}

/** Options that name at least one encoding. */
export type NamesEncoding = { readonly keyEncoding: unknown } | { readonly valueEncoding: unknown };
/** Options that set `keyEncoding`, `valueEncoding` or both. */
export type SomeEncodings<KE, VE> = CallEncodings<KE, VE> & NamesEncoding;

export type Asked = Encoding | undefined;

/** The type of keys, or values, of a call that asks for encoding `E`. */
export type As<T, E> = [E] extends [undefined] ? T : Decoded<E>;

/** The type of a key prefix. A prefix of a tuple consists of its leading elements. */
export type PrefixOf<K> = K extends readonly [...infer Head, unknown] ? K | PrefixOf<Head> : K;

/** Bounds of a range; any may be left out. */
export interface Range<K = Uint8Array> {
  /** Only keys that are greater than or equal to this one. The leading elements of a tuple include all their keys. */
  readonly gte?: Given<K> | PrefixOf<K> | undefined;
  /** Only keys that are greater than this one. */
  readonly gt?: Given<K> | undefined;
  /** Only keys that are less than or equal to this one. */
  readonly lte?: Given<K> | undefined;
  /** Only keys that are less than this one. The leading elements of a tuple exclude all their keys. */
  readonly lt?: Given<K> | PrefixOf<K> | undefined;
  /** Only keys that start with this prefix. With the encoding `ordered`, an array matches whole leading elements. */
  readonly prefix?: Given<K> | PrefixOf<K> | undefined;
}

/**
 * The options `O` with bounds of type `K`. The condition keeps the members of a union apart, which `Omit` would merge.
 */
export type WithKeys<O, K> = O extends unknown ? Omit<O, keyof Range> & Range<K> : never;
/** The options `O` with an `ifValue` of type `V`. The condition has the same purpose as in `WithKeys`. */
export type WithValue<O, V> = O extends unknown
  ? Omit<O, 'ifValue'> & {
      /**
       * Writes only if the key has this value. An explicit `undefined` requires an absent key, so the result of `get`
       * can be passed as it is.
       */
      readonly ifValue?: Given<V> | undefined;
    }
  : never;

/** Encodings for types that the caller names. */
export interface TypedEncodings<K, V> {
  readonly keyEncoding: EncodingOf<K>;
  readonly valueEncoding: EncodingOf<V>;
}

/**
 * Encodings for a collection with the types `CK` and `CV`, inside rows with the types `K` and `V`. The collection may
 * inherit an encoding only if its type is the same or narrower, so that inherited bytes never pass for another type.
 */
export type CollectionEncodings<K, V, CK, CV> = CallEncodings<EncodingOf<CK>, EncodingOf<CV>> &
  ([CK] extends [K] ? unknown : Pick<TypedEncodings<CK, CV>, 'keyEncoding'>) &
  ([CV] extends [V] ? unknown : Pick<TypedEncodings<CK, CV>, 'valueEncoding'>);

/** A key space of a database: a collection, or the database itself if it was opened with encodings. */
export interface Place<K, V> {
  /** Exists only for type inference, and is never set at run time. @hidden */
  readonly rowTypes?: readonly [K, V];
}
