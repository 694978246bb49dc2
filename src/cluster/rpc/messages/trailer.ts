/**
 * The optional fields at the end of a message (docs/internals/formats/rpc.md#tagged-fields).
 *
 *   trailer = (int tag, int length, that many bytes)...    up to the end of the message; the tags ascend, from 1 on
 *
 * Every message may end with tagged fields, and a receiver skips those that it does not know. A new field of an
 * existing message therefore takes the next tag of that message, and needs no new protocol version. A tag is never
 * reused, and its encoding never changes.
 *
 * Protocol 8 has no tags. Its trailers are positional, and a receiver closes the connection at a field that it does not
 * know. They are frozen, so a new field is simply absent on such a connection.
 */

import { ByteWriter } from '../../../base/bytes/byte-writer.js';
import type { Codec } from '../../../base/bytes/schema.js';
import { hasFeature } from '../../../base/features.js';
import type { FieldReader } from './field-reader.js';

/** The tag and the codec of each field, in the order of the tags. */
type TaggedFields<T> = { readonly [K in keyof T]-?: readonly [tag: number, codec: Codec<NonNullable<T[K]>>] };

/** `T` has the fields of the trailer, all of which are optional. */
export class Trailer<T extends object> {
  readonly #fields = new Map<number, { readonly name: keyof T; readonly codec: Codec<unknown> }>();
  readonly #positional: Codec<T> | undefined;

  /** `positional` is the trailer of protocol 8, if the message has one. It reads only if bytes are left. */
  constructor(fields: TaggedFields<T>, positional?: Codec<T>) {
    for (const [name, [tag, codec]] of Object.entries(fields as Record<string, readonly [number, Codec<unknown>]>)) {
      this.#fields.set(tag, { name: name as keyof T, codec });
    }
    this.#positional = positional;
  }

  /** Ends a message with the fields that `value` has. `protocol` is the protocol version of the connection. */
  write(writer: ByteWriter, value: T, protocol: number): void {
    if (!hasFeature('wire', protocol, 'taggedFields')) {
      this.#positional?.write(writer, value);
      return;
    }
    for (const [tag, { name, codec }] of this.#fields) {
      if (value[name] === undefined) continue;
      const field = new ByteWriter(64);
      codec.write(field, value[name]);
      writer.varint(tag);
      writer.sized(field.copy());
    }
  }

  /** Reads the rest of a message, and returns `value` with the fields that it holds. */
  read<Value extends T>(reader: FieldReader, value: Value): Value {
    if (reader.isDone) return value;
    if (!hasFeature('wire', reader.protocol, 'taggedFields')) return { ...this.#positional?.read(reader), ...value };
    const fields: Partial<Record<keyof T, unknown>> = {};
    reader.taggedFields((tag) => {
      const field = this.#fields.get(tag);
      if (field !== undefined) fields[field.name] = field.codec.read(reader);
      return field !== undefined;
    });
    return { ...fields, ...value };
  }
}

/** Returns the positional trailer that consists of a single field. */
export function positionalField<T extends object, Name extends keyof T>(
  name: Name,
  codec: Codec<NonNullable<T[Name]>>,
): Codec<T> {
  return {
    write(writer, { [name]: value }) {
      if (value !== undefined) codec.write(writer, value as NonNullable<T[Name]>);
    },
    read: (reader) => ({ [name]: codec.read(reader) }) as T,
  };
}
