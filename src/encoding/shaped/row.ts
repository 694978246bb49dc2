/** The row that a shaped decoder (shapes.ts) is reading, and the strings in it. No decoder calls the application, so one row is enough. */
import { isUtf8 } from 'node:buffer';
import { KIB } from '../../base/limits.js';

export const ROW_BYTES_MAX = 32 * KIB;
/** A decoder may look this far beyond the end of a row before it notices that end. */
const PADDING_BYTES = 256;
/** Up to this length, `String.fromCharCode` is faster than a call into Node. */
const SHORT_TEXT_MAX = 32;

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
const TEXT_MAKERS = Array.from<TextMaker | undefined>({ length: SHORT_TEXT_MAX + 1 });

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
export function compile<F>(parameters: string, result: string): F {
  // eslint-disable-next-line @typescript-eslint/no-implied-eval -- the only data in the code are names that JSON.stringify has quoted
  return new Function(parameters, `return ${result}`) as F;
}

/** Each string has its own memory. A slice of one string of the whole row would be faster, but would keep that row alive. */
export function asciiText(start: number, end: number): string {
  const length = end - start;
  if (length <= SHORT_TEXT_MAX) return (TEXT_MAKERS[length] ?? textMaker(length))(BYTES, start);
  CURSOR.calls++;
  return latin1Slice.call(BYTES, start, end);
}

function textMaker(length: number): TextMaker {
  const codes = Array.from({ length }, (_, i) => `b[s+${i}]`);
  return (TEXT_MAKERS[length] = compile<TextMaker>('b,s', `String.fromCharCode(${codes.join()})`));
}

/** Returns undefined if the bytes are not valid UTF-8. */
export function utf8Text(start: number, end: number): string | undefined {
  CURSOR.calls++;
  const text = utf8Slice.call(BYTES, start, end);
  return text.includes('\uFFFD') && !isUtf8(BYTES.subarray(start, end)) ? undefined : text;
}
