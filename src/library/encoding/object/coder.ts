/** The Coder (../encoding.ts) of the encoding `object`. */

import { MSGPACK_CODER } from '../msgpack.js';
import { decodeObject } from './decode.js';
import { encodeObject } from './encode.js';

export const OBJECT_CODER = {
  label: 'object',
  // A value that is a number is stored as in `msgpack`. This reference also makes the build load msgpack.ts together
  // with this file, and not within a read or write.
  numbers: MSGPACK_CODER.numbers,
  encode: encodeObject,
  decode: decodeObject,
  decodePart: decodeObject,
} as const;
