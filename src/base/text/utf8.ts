/** Checks that a string can be encoded as UTF-8. */

import { typeError } from '../errors.js';

/** A UTF-16 code unit takes at most this many bytes in UTF-8. */
export const UTF8_BYTES_MAX = 3;

/** Returns true if the text has no lone surrogate. */
export function isUtf8Text(text: string): boolean {
  return text.isWellFormed();
}

/**
 * Rejects a string with a lone surrogate. Encoders replace one with U+FFFD, which would merge distinct keys or alter a
 * value.
 * @throws TypeError whose message refers to the text as `what`
 */
export function requireUtf8(text: string, what: 'key' | 'value'): void {
  if (isUtf8Text(text)) return;
  throw typeError(
    `Cannot use ${what}: it has half of a surrogate pair, which has no UTF-8; give its bytes as a Uint8Array`,
  );
}
