/**
 * Describes the fields of a message or a row once, and derives both its encoder and its decoder from that description.
 * docs/internals/formats/rpc.md defines the bytes of each type under the name that it has here.
 *
 *   const STORE = struct<StoreAddress>({ storeId: int, address: text });
 *   STORE.write(writer, store);
 *   const store = STORE.read(reader);
 *
 * A decoder reads untrusted input and never throws. It clears `reader.ok` at a malformed field, and the caller must
 * then discard the result. Decoded byte arrays are views of the input. A `struct` is slower than an object literal, so
 * hot paths have hand-written codecs.
 */

import { assert } from '../assert.js';
import type { ByteReader } from './byte-reader.js';
import type { ByteWriter } from './byte-writer.js';

export interface Codec<T> {
  readonly write: (writer: ByteWriter, value: T) => void;
  readonly read: (reader: ByteReader) => T;
}

export const u8: Codec<number> = {
  write: (writer, value) => writer.u8(value),
  read: (reader) => reader.u8(),
};

export const int: Codec<number> = {
  write: (writer, value) => writer.varint(value),
  read: (reader) => reader.read(),
};

export const clock: Codec<number> = {
  write: (writer, value) => writer.clock(value),
  read: (reader) => reader.clock(),
};

export const bool: Codec<boolean> = {
  write: (writer, value) => writer.bool(value),
  read: (reader) => reader.bool(),
};

export const text: Codec<string> = {
  write: (writer, value) => writer.text(value),
  read: (reader) => reader.text(),
};

export const bytes: Codec<Uint8Array> = {
  write: (writer, value) => writer.sized(value),
  read: (reader) => reader.sized(),
};

/** Unlike `optional(bytes)`, this type has no flag. Its length field marks an absent value. */
export const optionalBytes: Codec<Uint8Array | undefined> = {
  write: (writer, value) => writer.optional(value),
  read: (reader) => reader.optional(),
};

/** Encodes a value as its index in `names`. */
export function oneOf<const T>(names: readonly T[], index: Codec<number> = u8): Codec<T> {
  return {
    write: (writer, value) => index.write(writer, names.indexOf(value)),
    read: (reader) => reader.oneOf(names, index.read(reader)),
  };
}

/** Encodes a bool, and then the value if it is defined. */
export function optional<T>(codec: Codec<T>): Codec<T | undefined> {
  return {
    write(writer, value) {
      writer.bool(value !== undefined);
      if (value !== undefined) codec.write(writer, value);
    },
    read: (reader) => (reader.bool() ? codec.read(reader) : undefined),
  };
}

/**
 * Encodes the length, and then the items. A list with a `lengthMax` of its own is exempt from the reader's limits on
 * lists.
 */
export function list<T>(item: Codec<T>, lengthMax?: number): Codec<readonly T[]> {
  return {
    write(writer, items) {
      writer.varint(items.length);
      for (const value of items) item.write(writer, value);
    },
    read(reader) {
      if (lengthMax === undefined) return reader.list(item.read);
      const length = reader.read();
      if (length > lengthMax) reader.ok = false;
      return reader.ok ? Array.from({ length }, () => item.read(reader)) : [];
    },
  };
}

/** Makes the decoder reject the values for which `isValid` is false. */
export function checked<T>(codec: Codec<T>, isValid: (value: T) => boolean): Codec<T> {
  return {
    write: codec.write,
    read(reader) {
      const value = codec.read(reader);
      if (!isValid(value)) reader.ok = false;
      return value;
    },
  };
}

/** The codec of a property. It also gets the object that owns the property, and every Codec can serve as one. */
interface Field<T, Struct> {
  readonly write: (writer: ByteWriter, value: T, parent: Struct) => void;
  readonly read: (reader: ByteReader, parent: Struct) => T;
}

/**
 * The fields of a T, in the order of their bytes. An optional property of T may be left out, and is then not encoded.
 */
export type Fields<T> = {
  readonly [K in keyof T]: Field<object extends Pick<T, K> ? NonNullable<T[K]> : T[K], T>;
};

/** Encodes the fields one after another, without names or separators. */
export function struct<T>(fields: NoInfer<Fields<T>>): Codec<T> {
  const entries = Object.entries(fields as Record<string, Field<unknown, T>>);
  const namedFields = entries.map(([name, field]) => ({ name: name as keyof T, field }));
  return {
    write(writer, value) {
      for (const { name, field } of namedFields) field.write(writer, value[name], value);
    },
    read(reader) {
      const value = {} as T;
      for (const { name, field } of namedFields) value[name] = field.read(reader, value) as T[keyof T];
      return value;
    },
  };
}

/**
 * A field that is encoded only if `isPresent` holds, and otherwise decodes as `fallback`. `isPresent` may use only
 * earlier fields.
 */
export function when<T, Struct>(
  isPresent: (parent: Struct) => boolean,
  codec: Codec<T>,
  fallback: T,
): Field<T, Struct> {
  return {
    write(writer, value, parent) {
      if (isPresent(parent)) codec.write(writer, value);
    },
    read: (reader, parent) => (isPresent(parent) ? codec.read(reader) : fallback),
  };
}

/** One encoding of a member of a union: a tag byte, and then the body. */
export interface Variant<T> {
  readonly tag: number;
  readonly body: Codec<T>;
  /**
   * If a member has several variants, the encoder takes the first one that accepts the value. The default accepts all
   * values.
   */
  readonly accepts?: ((value: T) => boolean) | undefined;
}

/** Returns a variant whose body is a `struct`. */
export function variant<T>(
  tag: number,
  fields: NoInfer<Fields<T>>,
  accepts?: (value: NoInfer<T>) => boolean,
): Variant<T> {
  return { tag, body: struct<T>(fields), accepts };
}

/** The members of the union T whose property `Key` can be `Name`, without that property. */
type Body<T, Key extends keyof T, Name> = T extends unknown ? (Name extends T[Key] ? Omit<T, Key> : never) : never;

/** The variants of each member of the union T, by the value of the property `Key` that tells the members apart. */
export type Variants<T, Key extends keyof T> = {
  readonly [Name in T[Key] & string]: Variant<Body<T, Key, Name>> | readonly Variant<Body<T, Key, Name>>[];
};

export interface Union<T> extends Codec<T> {
  /** Reads the body that follows `tag`. Returns undefined, and reads nothing, if no variant has that tag. */
  readonly readBody: (reader: ByteReader, tag: number) => T | undefined;
}

export function union<T, Key extends keyof T>(key: Key, variants: Variants<T, Key>): Union<T> {
  const byName = new Map<unknown, Variant<T>[]>();
  const byTag = new Map<number, (reader: ByteReader) => T>();
  for (const [name, choices] of Object.entries(variants)) {
    const all = [choices].flat() as Variant<T>[];
    byName.set(name, all);
    for (const { tag, body } of all) {
      assert(!byTag.has(tag), 'the variants of a union have distinct tags');
      byTag.set(tag, (reader) => ({ [key]: name, ...body.read(reader) }));
    }
  }
  const [readFirst] = byTag.values();
  assert(readFirst !== undefined, 'a union has a variant');
  return {
    write(writer, value) {
      const chosen = byName.get(value[key])?.find(({ accepts }) => accepts?.(value) ?? true);
      assert(chosen !== undefined, 'a union has a variant for each of its values');
      writer.u8(chosen.tag);
      chosen.body.write(writer, value);
    },
    read(reader) {
      const read = byTag.get(reader.u8());
      if (read === undefined) reader.ok = false;
      return (read ?? readFirst)(reader);
    },
    readBody: (reader, tag) => byTag.get(tag)?.(reader),
  };
}
