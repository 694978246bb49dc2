/**
 * The row that a shaped decoder (shapes.ts) or the decoder of `object` is reading, and the strings in it. No decoder
 * calls the application, so one row is enough.
 */

import { isUtf8 } from 'node:buffer';
import { KIB } from '../../../base/limits.js';

export const ROW_BYTES_MAX = 32 * KIB;
/** A decoder may look this far beyond the end of a row before it notices that end. */
const PADDING_BYTES = 256;
/** Up to this length, `String.fromCharCode` is faster than a call into Node. */
const SHORT_TEXT_MAX = 32;
/** The table of shared strings has 2^SHARED_BITS slots, for strings of up to three words. */
const SHARED_BITS = 9;
const SHARED_TEXT_MAX = 12;

/** A copy of the row, followed by a zero byte, which is valid nowhere in JSON. */
export const BYTES = new Uint8Array(ROW_BYTES_MAX + PADDING_BYTES);
export const VIEW = new DataView(BYTES.buffer);

export const CURSOR = {
  /** The offset after the last value that was read, and the length of the row. */
  at: 0,
  end: 0,
  /**
   * The names that were recognized, and the calls of native code. They tell whether the decoder was faster than the
   * general one.
   */
  names: 0,
  calls: 0,
};

type TextMaker = (start: number) => string;

/** By length. */
const TEXT_MAKERS = new Array<TextMaker | undefined>(SHORT_TEXT_MAX + 1).fill(undefined);

const SHARED_TEXTS = new Array<string>(2 ** SHARED_BITS).fill('');
/**
 * For each slot, the three words of the string that was seen last, and its length plus STORED if SHARED_TEXTS has that
 * string.
 */
const SHARED_WORDS = new Int32Array(4 * SHARED_TEXTS.length);
const STORED = 0x100;
/** The mask at index `n + 8` keeps the first `n` bytes of a word, for `n` from -8 to SHARED_TEXT_MAX. */
const MASKS = Int32Array.from({ length: 9 + SHARED_TEXT_MAX }, (_, i) =>
  i >= 12 ? -1 : 2 ** (8 * Math.max(0, i - 8)) - 1,
);

/** The methods behind `Buffer.toString`. They accept any Uint8Array. */
export const { latin1Slice, utf8Slice } = Buffer.prototype as unknown as Record<
  'latin1Slice' | 'utf8Slice',
  (this: Uint8Array, start: number, end: number) => string
>;

/** Requires a length of at most ROW_BYTES_MAX. */
export function loadRow(source: Uint8Array, start: number, length: number): void {
  BYTES.set(length === source.length ? source : source.subarray(start, start + length));
  BYTES[length] = 0;
  CURSOR.end = length;
  CURSOR.names = CURSOR.calls = 0;
}

/** Compiles a function. @throws EvalError if the process forbids that */
export function compile(parameters: string, body: string): unknown {
  // oxlint-disable-next-line typescript/no-implied-eval -- the only data in the code are names that JSON.stringify has quoted
  return new Function(parameters, body);
}

/**
 * No string refers to other memory. A slice of one string of the whole row would be faster, but would keep that row
 * alive.
 */
export function asciiText(start: number, end: number): string {
  const length = end - start;
  if (length <= SHARED_TEXT_MAX) return sharedText(start, length);
  if (length <= SHORT_TEXT_MAX) return shortText(start, length);
  CURSOR.calls++;
  return latin1Slice.call(BYTES, start, end);
}

/**
 * Returns the same string for a value that recurs, such as a status, as `JSON.parse` does. That saves the memory of
 * kept rows.
 */
function sharedText(start: number, length: number): string {
  const first = VIEW.getInt32(start, true) & (MASKS[length + 8] as number);
  const second = VIEW.getInt32(start + 4, true) & (MASKS[length + 4] as number);
  const third = VIEW.getInt32(start + 8, true) & (MASKS[length] as number);
  const hash = Math.imul(Math.imul(first ^ Math.imul(second, 0x85eb_ca6b), 0xc2b2_ae35) ^ third, 0x9e37_79b1);
  const slot = hash >>> (32 - SHARED_BITS);
  const at = 4 * slot;
  const isSame = SHARED_WORDS[at] === first && SHARED_WORDS[at + 1] === second && SHARED_WORDS[at + 2] === third;
  if (isSame && SHARED_WORDS[at + 3] === STORED + length) return SHARED_TEXTS[slot] as string;
  const text = shortText(start, length);
  // Only a string that has recurred is stored, because each stored string makes work for the garbage collector.
  if (isSame) SHARED_TEXTS[slot] = text;
  SHARED_WORDS[at] = first;
  SHARED_WORDS[at + 1] = second;
  SHARED_WORDS[at + 2] = third;
  SHARED_WORDS[at + 3] = isSame ? STORED + length : length;
  return text;
}

/** Requires a length of at most SHORT_TEXT_MAX. @throws EvalError if the process forbids code generation */
export function shortText(start: number, length: number): string {
  return (TEXT_MAKERS[length] ?? textMaker(length))(start);
}

function textMaker(length: number): TextMaker {
  const codes = Array.from({ length }, (_, i) => `b[s+${i}]`);
  // V8 saves most checks if the array is a constant, and if the mask tells it the range of the offset.
  const code = `const b = bytes; return (s) => (s &= 0xffff, String.fromCharCode(${codes.join()}))`;
  return (TEXT_MAKERS[length] = (compile('bytes', code) as (bytes: Uint8Array) => TextMaker)(BYTES));
}

/** Returns undefined if the bytes are not valid UTF-8. */
export function utf8Text(start: number, end: number): string | undefined {
  CURSOR.calls++;
  const text = utf8Slice.call(BYTES, start, end);
  return text.includes('\uFFFD') && !isUtf8(BYTES.subarray(start, end)) ? undefined : text;
}
