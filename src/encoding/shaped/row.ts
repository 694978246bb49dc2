/** The row that a shaped decoder (shapes.ts) is reading, and the strings in it. No decoder calls the application, so one row is enough. */
import { isUtf8 } from 'node:buffer';
import { KIB } from '../../base/limits.js';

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
  /** The names that were recognized, and the calls of native code. They tell whether the decoder was faster than the general one. */
  names: 0,
  calls: 0,
};

type TextMaker = (bytes: Uint8Array, start: number) => string;

/** By length. */
const TEXT_MAKERS = new Array<TextMaker | undefined>(SHORT_TEXT_MAX + 1).fill(undefined);

const SHARED_TEXTS = new Array<string>(2 ** SHARED_BITS).fill('');
const SHARED_WORDS = new Int32Array(3 * SHARED_TEXTS.length);

/** The methods behind `Buffer.toString`. They accept any Uint8Array. */
const { latin1Slice, utf8Slice } = Buffer.prototype as unknown as Record<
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
export function compile(parameters: string, result: string): unknown {
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the only data in the code are names that JSON.stringify has quoted
  return new Function(parameters, `return ${result}`);
}

/** No string refers to other memory. A slice of one string of the whole row would be faster, but would keep that row alive. */
export function asciiText(start: number, end: number): string {
  const length = end - start;
  if (length <= SHARED_TEXT_MAX) return sharedText(start, length);
  if (length <= SHORT_TEXT_MAX) return shortText(start, length);
  CURSOR.calls++;
  return latin1Slice.call(BYTES, start, end);
}

/** Returns the same string for a value that recurs, such as a status, as `JSON.parse` does. That saves the memory of kept rows. */
function sharedText(start: number, length: number): string {
  const first = wordOf(start, length);
  const second = wordOf(start + 4, length - 4);
  const third = wordOf(start + 8, length - 8);
  const hash = Math.imul(
    Math.imul(first ^ Math.imul(second, 0x85eb_ca6b), 0xc2b2_ae35) ^ third,
    0x9e37_79b1,
  );
  const slot = hash >>> (32 - SHARED_BITS);
  const known = SHARED_TEXTS[slot] as string;
  const at = 3 * slot;
  const isSame =
    SHARED_WORDS[at] === first && SHARED_WORDS[at + 1] === second && SHARED_WORDS[at + 2] === third;
  if (isSame && known.length === length) return known;
  const text = shortText(start, length);
  SHARED_WORDS[at] = first;
  SHARED_WORDS[at + 1] = second;
  SHARED_WORDS[at + 2] = third;
  return (SHARED_TEXTS[slot] = text);
}

/** Returns the word at an offset, with zeros after its first `length` bytes. */
function wordOf(at: number, length: number): number {
  const word = VIEW.getInt32(at, true);
  return length >= 4 ? word : length <= 0 ? 0 : word & ((1 << (8 * length)) - 1);
}

function shortText(start: number, length: number): string {
  return (TEXT_MAKERS[length] ?? textMaker(length))(BYTES, start);
}

function textMaker(length: number): TextMaker {
  const codes = Array.from({ length }, (_, i) => `b[s+${i}]`);
  return (TEXT_MAKERS[length] = compile(
    'b,s',
    `String.fromCharCode(${codes.join()})`,
  ) as TextMaker);
}

/** Returns undefined if the bytes are not valid UTF-8. */
export function utf8Text(start: number, end: number): string | undefined {
  CURSOR.calls++;
  const text = utf8Slice.call(BYTES, start, end);
  return text.includes('\uFFFD') && !isUtf8(BYTES.subarray(start, end)) ? undefined : text;
}
