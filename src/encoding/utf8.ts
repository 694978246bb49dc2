/** Texts as keys and values: their UTF-8, checked in both directions. */
import { isUtf8 } from 'node:buffer';
import { bufferOver } from '../base/bytes.js';

/** The character that a decoder substitutes for invalid UTF-8. */
const REPLACEMENT = '\uFFFD';

/** @throws Error if the bytes are not valid UTF-8 */
export function decodeUtf8(bytes: Uint8Array): string {
  const text = bufferOver(bytes.buffer, bytes.byteOffset, bytes.length).toString('utf8');
  if (text.includes(REPLACEMENT) && !isUtf8(bytes)) throw new Error('it is not UTF-8');
  return text;
}
