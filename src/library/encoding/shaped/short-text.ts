/** Decodes short ASCII strings, such as most keys, faster than a call into Node. */

import { decodeUtf8 } from '../utf8.js';
import { BYTES, shortText } from './row.js';
import { FIRST_PAUSE_ROWS } from './shapes.js';

/** The copy makes longer strings as slow as that call. */
const LENGTH_MAX = 24;

/** The calls of this thread that are still to be declined. They are infinite if the process forbids code generation. */
const PAUSE = { calls: FIRST_PAUSE_ROWS };

/** Decodes source[start, start + length). @throws Error if the bytes are not valid UTF-8 */
export const decodeText = (source: Uint8Array, start: number, length: number): string =>
  shortAscii(source, start, length) ?? decodeUtf8(source, start, length);

/** Decodes source[start, start + length). Returns undefined if the caller has to do it. */
function shortAscii(source: Uint8Array, start: number, length: number): string | undefined {
  if (length > LENGTH_MAX) return undefined;
  if (PAUSE.calls > 0) {
    PAUSE.calls--;
    return undefined;
  }
  let bits = 0;
  for (let i = 0; i < length; i++) bits |= BYTES[i] = source[start + i] as number;
  if (bits >= 0x80) return undefined;
  try {
    return shortText(0, length);
  } catch (error) {
    if (!(error instanceof RangeError)) PAUSE.calls = Number.POSITIVE_INFINITY;
    return undefined;
  }
}
