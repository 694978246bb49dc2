/**
 * The stored form of the encoding `object`; on disk, frozen. A row describes itself, so a reader needs nothing beside
 * its bytes, and equal values have equal bytes. Integers are little-endian. See docs/internals/formats/object-rows.md.
 *
 *   row   = MARK | shape count u8 | shape* | body length u32 | value | piece*
 *   shape = length u16 | hash u16 | (name length u8 | name in UTF-8)*
 *   piece = (byte length << 1 | 1 unless it is ASCII) u32 | the characters of consecutive strings, in UTF-8
 *
 * Only an array or an object with fields is stored as such a row. Any other value is stored as in `msgpack`.
 */

import { KIB } from '../../../base/limits.js';

/** Neither MessagePack nor UTF-8 begins with this byte. */
export const MARK = 0xc1;

/** A tag below this one is the length, in UTF-16 units, of the next string of the current piece. */
export const SMALL_INTEGER = 0x80;
/** A tag from this one on has the index of a shape. One value follows for each name of that shape. */
export const SHAPED = 0xc0;
/** A tag from this one on has the length of an array, whose values follow. */
export const SHORT_ARRAY = 0xe0;
export const NULL = 0xf0;
export const FALSE = 0xf1;
export const TRUE = 0xf2;
export const UNDEFINED = 0xf3;
/** Makes the next piece the current one. A string follows. */
export const NEXT_PIECE = 0xf4;
export const INT_16 = 0xf5;
export const INT_32 = 0xf6;
export const FLOAT_64 = 0xf7;
/** The time in milliseconds, as a float of 64 bits. */
export const DATE = 0xf8;
/** A signed integer of 64 bits. */
export const BIGINT = 0xf9;
/** The following tags have a length as u32. That of a string counts UTF-16 units, and that of an array values. */
export const LONG_STRING = 0xfa;
export const LONG_ARRAY = 0xfb;
/** An object without a shape. Each of its fields is a string and a value. */
export const DICTIONARY = 0xfc;
/** The bytes of a Uint8Array. */
export const BINARY = 0xfd;
/** The bytes of a value in the encoding `msgpack`. */
export const PACKED = 0xfe;

/** The offset of the first shape. */
export const SHAPES_AT = 2;
/** The length and the hash of a shape. Its length includes them. */
export const SHAPE_HEAD_BYTES = 4;
export const SHAPES_MAX = SHORT_ARRAY - SHAPED;
export const FIELDS_MAX = 64;
export const NAME_BYTES_MAX = 255;
/** The shapes end at or before this offset of the row. */
export const SHAPES_END_MAX = 16 * KIB;
/** An array or object within this many others is PACKED. */
export const DEPTH_MAX = 32;
/** A piece with several strings has at most this many UTF-16 units, which bounds the memory that one of them holds. */
export const PIECE_UNITS_MAX = 1024;

/** For each tag from NULL to PACKED, the number of bytes that always follow it. */
export const OPERAND_BYTES: readonly number[] = [0, 0, 0, 0, 0, 2, 4, 8, 8, 8, 4, 4, 4, 4, 4];

export function malformed(): never {
  throw new Error('it is malformed');
}
