/**
 * Converts keys and values to and from text. Control bytes never reach a terminal unescaped, because a key could
 * otherwise move the cursor or change the window title.
 *
 *   auto     printable UTF-8 unchanged, anything else escaped; input is taken literally. In keys a backslash is
 *            doubled, so that the output is unambiguous and can be read back as `escaped`
 *   utf8     text; control characters are escaped on a terminal
 *   hex      two digits per byte
 *   base64   with padding
 *   escaped  printable ASCII, \n \r \t \0 \\ and \xNN
 *   json     JSON text, which --key-encoding and --value-encoding select; input that is a bare word is a string
 *
 * Input that contains U+FFFD is rejected, because the original bytes are lost.
 */

import { isUtf8 } from 'node:buffer';
import { asBuffer } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';
import {
  escapeBytes,
  escapeUnprintable,
  escapeUnprintableJson,
  isUnprintable,
  readableKey,
  unescapeText,
} from '../../base/text/escaped-text.js';
import { jsonErrorReason } from '../../base/text/secrets.js';
import type { ReportedRange } from '../../engine/corruption/findings.js';

export const KEY_FORMATS = ['auto', 'utf8', 'hex', 'base64', 'escaped'] as const;
export type KeyFormat = (typeof KEY_FORMATS)[number];
export type TextFormat = KeyFormat | 'json';

/** The character that a UTF-8 decoder substitutes for invalid bytes. */
const REPLACEMENT = '\uFFFD';
/** The number of bytes per piece of text. It is a multiple of three, so that base64 pieces can be concatenated. */
const PIECE_BYTES = 48 * 1024;

/**
 * Formats a value; use formatKey for keys. `isTerminal` is true if the text goes to a terminal rather than a file or a
 * pipe.
 */
export function formatText(bytes: Uint8Array, format: TextFormat, isTerminal: boolean): string {
  let text = '';
  for (const piece of formatPieces(bytes, format, isTerminal)) text += piece;
  return text;
}

/** Like formatText, but yields pieces, because the text of a large value may exceed the maximum length of a string. */
export function* formatPieces(
  bytes: Uint8Array,
  format: TextFormat,
  isTerminal: boolean,
): Generator<string, void, void> {
  switch (format) {
    case 'auto':
      yield* isPrintable(bytes) ? decodedPieces(bytes) : escapedPieces(bytes);
      break;
    case 'utf8':
      for (const text of decodedPieces(bytes)) yield isTerminal ? escapeUnprintable(text) : text;
      break;
    case 'json':
      for (const text of decodedPieces(bytes)) yield isTerminal ? escapeUnprintableJson(text) : text;
      break;
    case 'hex':
    case 'base64':
      for (const piece of slices(bytes)) yield asBuffer(piece).toString(format);
      break;
    case 'escaped':
      yield* escapedPieces(bytes);
  }
}

/** Formats a key. Unlike formatText, `auto` never prints two different keys alike. */
export function formatKey(bytes: Uint8Array, format: TextFormat, isTerminal: boolean): string {
  return format === 'auto' ? readableKey(bytes) : formatText(bytes, format, isTerminal);
}

/** The text for an upper bound at the end of a column family. */
export const OPEN_END = '(end)';

/** Formats a range as "a .. k", or as "default:k .. system:a" if it spans column families. */
export function formatRange(range: ReportedRange, format: TextFormat, isTerminal: boolean): string {
  const family = (name: string | undefined): string => (name === undefined ? '' : `${name}:`);
  const lower = family(range.lower_family) + formatKey(range.lower, format, isTerminal);
  const upper = range.is_open_ended ? OPEN_END : formatKey(range.upper, format, isTerminal);
  return `${lower} .. ${family(range.upper_family)}${upper}`;
}

/** Parses a key that the user typed. @throws NokvError NOKV_INVALID if it is malformed or too long */
export function parseKey(text: string, format: TextFormat): Uint8Array {
  const key = parseText(text, format);
  // The JSON of a key may be longer than its stored bytes, which the encoding checks.
  if (key.length <= KEY_BYTES_MAX || format === 'json') return key;
  throw new NokvError('NOKV_INVALID', `Cannot use key: it has ${key.length} bytes`, {
    hint: `A key has at most ${KEY_BYTES_MAX} bytes`,
  });
}

/**
 * Parses a range bound or a prefix. An empty one is rejected, because it usually comes from an unset shell variable.
 */
export function parseBound(
  text: string,
  format: TextFormat,
  hint = 'Give at least one byte, or omit the flag to select all keys',
): Uint8Array {
  const key = parseKey(text, format);
  if (text !== '') return key;
  throw new NokvError('NOKV_INVALID', 'Cannot use key: it is empty', { hint });
}

/** Parses text that the user typed into bytes. @throws NokvError NOKV_INVALID if the text does not match the format */
export function parseText(text: string, format: TextFormat): Uint8Array {
  switch (format) {
    case 'auto':
    case 'utf8':
      checkDecoded(text);
      return new TextEncoder().encode(text);
    case 'json':
      checkDecoded(text);
      return new TextEncoder().encode(jsonOfArgument(text));
    case 'hex':
      if (text.length % 2 !== 0 || !/^[0-9a-f]*$/i.test(text)) throw malformed(text, format);
      return new Uint8Array(Buffer.from(text, 'hex'));
    case 'base64': {
      const bytes = Buffer.from(text, 'base64');
      // Node's decoder skips invalid characters, so encode the bytes again to detect them.
      if (bytes.toString('base64') !== text) throw malformed(text, format);
      return new Uint8Array(bytes);
    }
    case 'escaped': {
      checkDecoded(text);
      const bytes = unescapeText(text);
      if (bytes === undefined) throw malformed(text, format);
      return bytes;
    }
  }
}

/** Returns valid JSON as it is, and any other text as a JSON string, unless it looks like an attempt to write JSON. */
function jsonOfArgument(text: string): string {
  try {
    JSON.parse(text);
    return text;
  } catch (error) {
    if (!/^\s*["'[{]/.test(text)) return JSON.stringify(text);
    throw new NokvError('NOKV_INVALID', `Cannot read an argument as JSON: ${jsonErrorReason(error)}`, {
      hint: `Put names and strings in double quotes, and the whole argument in single quotes: '{"name":"Ada"}'`,
    });
  }
}

/**
 * Node decodes arguments as UTF-8 and replaces invalid bytes with U+FFFD, so different inputs would become the same
 * key.
 * @throws NokvError NOKV_INVALID if the text contains U+FFFD
 */
function checkDecoded(text: string): void {
  if (!text.includes(REPLACEMENT)) return;
  throw new NokvError('NOKV_INVALID', `Cannot use "${text}": it contains invalid UTF-8 or U+FFFD`, {
    hint: 'Give the bytes with --key-format hex or --value-format hex',
    details: { text },
  });
}

function* slices(bytes: Uint8Array): Generator<Uint8Array, void, void> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.subarray(at, at + PIECE_BYTES);
}

function* escapedPieces(bytes: Uint8Array): Generator<string, void, void> {
  for (const piece of slices(bytes)) yield escapeBytes(piece);
}

/** Decodes UTF-8 in pieces that never split a character. Invalid bytes become U+FFFD. */
function* decodedPieces(bytes: Uint8Array): Generator<string, void, void> {
  const decoder = new TextDecoder('utf-8', { ignoreBOM: true });
  for (const piece of slices(bytes)) yield decoder.decode(piece, { stream: true });
  yield decoder.decode();
}

function isPrintable(bytes: Uint8Array): boolean {
  if (!isUtf8(bytes)) return false;
  for (const text of decodedPieces(bytes)) if (isUnprintable(text)) return false;
  return true;
}

function malformed(text: string, format: TextFormat): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot read "${text}": it is not ${format}`, {
    hint: 'Correct it, or choose another --key-format or --value-format',
    details: { text, format },
  });
}
