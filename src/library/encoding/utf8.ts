/** Texts as keys and values: their UTF-8, checked in both directions. */

import { isUtf8 } from 'node:buffer';

/** The character that a decoder substitutes for invalid UTF-8. */
const REPLACEMENT = '\uFFFD';

/** The method behind `Buffer.toString`. It accepts any Uint8Array, which saves creating a Buffer for each text. */
const { utf8Slice } = Buffer.prototype as {
  utf8Slice: (this: Uint8Array, start: number, end: number) => string;
};

/** Decodes bytes[start, start + length). @throws Error if the bytes are not valid UTF-8 */
export function decodeUtf8(bytes: Uint8Array, start = 0, length = bytes.length): string {
  const text = utf8Slice.call(bytes, start, start + length);
  if (text.includes(REPLACEMENT) && !isUtf8(bytes.subarray(start, start + length))) throw new Error('it is not UTF-8');
  return text;
}
