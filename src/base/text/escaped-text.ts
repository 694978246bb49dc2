/**
 * Converts bytes to printable ASCII and back, with the escapes \n \r \t \0 \\ and \xNN. It also defines the text form
 * of keys on the command line and in topology files: printable UTF-8 is kept, with each backslash doubled. Different
 * keys have different texts.
 */

import { SHOWN_KEY_LENGTH_MAX } from '../limits.js';

const BACKSLASH = 0x5c;
/** The character that a UTF-8 decoder substitutes for invalid bytes. */
const REPLACEMENT = '\uFFFD';
const ESCAPES: Readonly<Record<string, number>> = { n: 10, r: 13, t: 9, '0': 0, '\\': BACKSLASH };
/** For each byte with a short escape, the code of the character after the backslash. */
const LETTER_OF_BYTE: Readonly<Record<number, number>> = {
  0: 0x30,
  9: 0x74,
  10: 0x6e,
  13: 0x72,
  [BACKSLASH]: BACKSLASH,
};
const LETTER_X = 0x78;
/** An escape of one byte: \xNN. */
const ESCAPED_BYTES_MAX = 4;

/** Control, format, surrogate, unassigned and separator characters other than the space. */
const UNPRINTABLE = /[\p{C}\p{Zl}\p{Zp}]/u;
const UNPRINTABLE_ALL = /[\p{C}\p{Zl}\p{Zp}]/gu;

export const isUnprintable = (text: string): boolean => UNPRINTABLE.test(text);

/** The bytes as text when they are valid, printable UTF-8; undefined otherwise. */
export function printableText(bytes: Uint8Array): string | undefined {
  let text: string;
  try {
    text = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch {
    return undefined;
  }
  return isUnprintable(text) ? undefined : text;
}

/** Formats a key for display. unescapeText is the inverse. */
export function readableKey(key: Uint8Array): string {
  const text = printableText(key);
  const isReadBack = text !== undefined && !text.includes(REPLACEMENT);
  return isReadBack ? text.replaceAll('\\', '\\\\') : escapeBytes(key);
}

/** Escapes bytes as ASCII. It needs a temporary buffer of four times their length, so pass a large value in pieces. */
export function escapeBytes(bytes: Uint8Array): string {
  // A string that grows byte by byte takes some forty bytes of memory for each of them.
  const text = Buffer.allocUnsafe(ESCAPED_BYTES_MAX * bytes.length);
  let at = 0;
  for (const byte of bytes) {
    if (byte >= 0x20 && byte < 0x7f && byte !== BACKSLASH) {
      text[at++] = byte;
      continue;
    }
    text[at++] = BACKSLASH;
    const letter = LETTER_OF_BYTE[byte];
    if (letter === undefined) {
      text[at++] = LETTER_X;
      text[at++] = hexDigit(byte >> 4);
      text[at++] = hexDigit(byte & 0xf);
    } else {
      text[at++] = letter;
    }
  }
  return text.toString('latin1', 0, at);
}

/** The code of the digit. */
function hexDigit(digit: number): number {
  return digit < 10 ? 0x30 + digit : 0x61 - 10 + digit;
}

/** Text for a terminal: characters that could move its cursor are escaped. */
export function escapeUnprintable(text: string): string {
  return text.replace(UNPRINTABLE_ALL, (character) => escapeBytes(new TextEncoder().encode(character)));
}

/** Like `escapeUnprintable`, for JSON without line breaks. The result parses to the same value. */
export function escapeUnprintableJson(json: string): string {
  const escape = (unit: string): string => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return json.replace(UNPRINTABLE_ALL, (character) => character.split('').map(escape).join(''));
}

/** undefined when a backslash begins no escape. */
export function unescapeText(text: string): Uint8Array | undefined {
  const parts: Uint8Array[] = [];
  const pattern = /\\(?:x([0-9a-fA-F]{2})|([nrt0\\]))|([^\\]+)/gy;
  let consumed = 0;
  for (const match of text.matchAll(pattern)) {
    const [whole, hex, letter, plain] = match;
    consumed += whole.length;
    if (plain !== undefined) parts.push(new TextEncoder().encode(plain));
    else if (hex !== undefined) parts.push(Uint8Array.of(parseInt(hex, 16)));
    else parts.push(Uint8Array.of(ESCAPES[letter ?? ''] ?? 0));
  }
  return consumed === text.length ? new Uint8Array(Buffer.concat(parts)) : undefined;
}

/**
 * Formats a stored key for `details.key` of an error: as text if it is printable ASCII, and otherwise like `hexOf`. A
 * long key is cut.
 */
export function asciiOrHex(key: Uint8Array): string {
  const bytes = Buffer.from(key.subarray(0, SHOWN_KEY_LENGTH_MAX));
  const isText = bytes.every((byte) => byte >= 0x20 && byte < 0x7f);
  return isText ? bytes.toString('latin1') : hexOf(bytes);
}

/** Formats a key in hexadecimal after `0x`. A long key is cut. */
export function hexOf(key: Uint8Array): string {
  return `0x${Buffer.from(key.subarray(0, SHOWN_KEY_LENGTH_MAX)).toString('hex')}`;
}
