/**
 * Numbers and bigints inside ordered keys (ordered.ts): bytes that sort by value, exactly, whatever the size. Of two
 * that are equal the number comes first. docs/internals/formats/ordered-key.md has the layout.
 *
 *   head | exponent, when it is not in the head | binary digits behind the first one, six to a byte
 *
 * All bytes but the head are 2 to 193. Those of a negative number are complemented.
 */

import type { KeyReader } from './key-reader.js';
import type { KeyWriter } from './key-writer.js';

/** Head bytes, frozen on disk. For each sign, every exponent from 0 to 63 has its own head byte. */
const MINUS_INFINITY = 0x10;
const NEGATIVE_HUGE = 0x11;
const NEGATIVE_FIRST = 0x12;
const NEGATIVE_LAST = 0x51;
const NEGATIVE_FRACTION = 0x52;
const ZERO = 0x53;
const ZERO_BIGINT = 0x54;
const POSITIVE_FRACTION = 0x55;
const POSITIVE_FIRST = 0x56;
const POSITIVE_LAST = 0x95;
const POSITIVE_HUGE = 0x96;
const INFINITY = 0x97;

/**
 * The marker that each digit byte carries besides its six bits: the number ends, or more bytes follow. Frozen on disk.
 */
const END_NUMBER = 0;
const END_BIGINT = 1;
const MORE = 2;
const MARKS = 3;
/** The lowest byte used. Bytes 0 and 1 are avoided because stored keys escape them to two bytes. */
const LOWEST = 2;
const DIGITS = 6;
const GROUP_MAX = 63;
const GROUP_BYTE_MAX = LOWEST + MARKS * GROUP_MAX + MORE;

/** Exponents are written in digits of 7 bits. */
const EXPONENT_DIGIT_MAX = 127;
/** The exponent of the smallest positive number, 2^-1074. */
const EXPONENT_MIN = -1074;
const EXPONENT_MAX = 2 ** 21 - 1;
const EXPONENT_IN_HEAD_MAX = 63;
/** The number of groups needed for the 52 fraction bits of a double. */
const NUMBER_GROUPS = 9;
const EXPONENT_BIAS = 1023;
/**
 * Smaller (subnormal) numbers are scaled up first, so that their bits have the same layout as those of normal numbers.
 */
const NORMAL_MIN = 2 ** -1022;
const SUBNORMAL_SHIFT = 54;

/** Converts between a number and its bits. Creating a view costs more than encoding a whole key. */
const BITS = new DataView(new ArrayBuffer(8));

/**
 * An absolute value: the exponent of its leading bit, and the remaining bits in groups of six, with the last group
 * zero-padded.
 */
interface Magnitude {
  readonly exponent: number;
  readonly groups: readonly number[];
}

/** A `Magnitude` whose groups are `groups[0, count)`. */
interface CountedMagnitude {
  readonly exponent: number;
  readonly groups: ArrayLike<number>;
  readonly count: number;
}

/** Holds the groups of the last result of `magnitudeOf`. The next call overwrites them. */
const GROUPS = new Uint8Array(NUMBER_GROUPS);

/** @throws TypeError for NaN */
export function writeNumber(writer: KeyWriter, value: number): void {
  if (value === 0) return writer.byte(ZERO);
  if (value === Infinity) return writer.byte(INFINITY);
  if (value === -Infinity) return writer.byte(MINUS_INFINITY);
  if (Number.isNaN(value)) throw new TypeError('NaN has no place in an order');
  writeMagnitude(writer, magnitudeOf(Math.abs(value)), value < 0, END_NUMBER);
}

/** @throws RangeError when it has more than two million binary digits */
export function writeBigint(writer: KeyWriter, value: bigint): void {
  if (value === 0n) return writer.byte(ZERO_BIGINT);
  const isNegative = value < 0n;
  const size = isNegative ? -value : value;
  if (size <= Number.MAX_SAFE_INTEGER) {
    return writeMagnitude(writer, magnitudeOf(Number(size)), isNegative, END_BIGINT);
  }
  const digits = size.toString(2).slice(1);
  if (digits.length > EXPONENT_MAX) throw new RangeError('a bigint has too many digits');
  const groups: number[] = [];
  const end = digits.lastIndexOf('1') + 1;
  for (let at = 0; at < end; at += DIGITS) {
    groups.push(parseInt(digits.slice(at, at + DIGITS).padEnd(DIGITS, '0'), 2));
  }
  writeMagnitude(writer, { exponent: digits.length, groups, count: groups.length }, isNegative, END_BIGINT);
}

/** Decomposes a finite positive number. */
function magnitudeOf(size: number): CountedMagnitude {
  const isSubnormal = size < NORMAL_MIN;
  BITS.setFloat64(0, isSubnormal ? size * 2 ** SUBNORMAL_SHIFT : size);
  const high = BITS.getUint32(0);
  const low = BITS.getUint32(4);
  const exponent = (high >>> 20) - EXPONENT_BIAS - (isSubnormal ? SUBNORMAL_SHIFT : 0);
  GROUPS[0] = (high >>> 14) & GROUP_MAX;
  GROUPS[1] = (high >>> 8) & GROUP_MAX;
  GROUPS[2] = (high >>> 2) & GROUP_MAX;
  GROUPS[3] = ((high & 3) << 4) | (low >>> 28);
  GROUPS[4] = (low >>> 22) & GROUP_MAX;
  GROUPS[5] = (low >>> 16) & GROUP_MAX;
  GROUPS[6] = (low >>> 10) & GROUP_MAX;
  GROUPS[7] = (low >>> 4) & GROUP_MAX;
  GROUPS[8] = (low & 15) << 2;
  let count = NUMBER_GROUPS;
  while (count > 0 && GROUPS[count - 1] === 0) count--;
  return { exponent, groups: GROUPS, count };
}

function writeMagnitude(
  writer: KeyWriter,
  { exponent, groups, count }: CountedMagnitude,
  isNegative: boolean,
  end: number,
): void {
  writeExponent(writer, exponent, isNegative);
  const last = Math.max(0, count - 1);
  for (let i = 0; i <= last; i++) {
    const group = count === 0 ? 0 : (groups[i] as number);
    const mark = i < last ? MORE : end;
    writer.byte(groupByte(group, mark, isNegative));
  }
}

/**
 * Encodes one group. More digits mean a larger magnitude, so MORE sorts last in a positive number and first in a
 * negative one.
 */
function groupByte(group: number, mark: number, isNegative: boolean): number {
  if (!isNegative) return LOWEST + MARKS * group + mark;
  return LOWEST + MARKS * (GROUP_MAX - group) + (mark === MORE ? 0 : mark + 1);
}

function writeExponent(writer: KeyWriter, exponent: number, isNegative: boolean): void {
  if (exponent >= 0 && exponent <= EXPONENT_IN_HEAD_MAX) {
    writer.byte(isNegative ? NEGATIVE_LAST - exponent : POSITIVE_FIRST + exponent);
  } else {
    writeLongExponent(writer, exponent, isNegative);
  }
}

function writeLongExponent(writer: KeyWriter, exponent: number, isNegative: boolean): void {
  const digit = (value: number): void => {
    const shown = value & EXPONENT_DIGIT_MAX;
    writer.byte(LOWEST + (isNegative ? EXPONENT_DIGIT_MAX - shown : shown));
  };
  if (exponent < 0) {
    writer.byte(isNegative ? NEGATIVE_FRACTION : POSITIVE_FRACTION);
    digit((exponent - EXPONENT_MIN) >> 7);
    digit(exponent - EXPONENT_MIN);
    return;
  }
  writer.byte(isNegative ? NEGATIVE_HUGE : POSITIVE_HUGE);
  digit(exponent >> 14);
  digit(exponent >> 7);
  digit(exponent);
}

/** Returns undefined if `head` does not start a number. @throws Error if the following bytes are malformed */
export function readNumber(reader: KeyReader, head: number): number | bigint | undefined {
  if (head < MINUS_INFINITY || head > INFINITY) return undefined;
  if (head === ZERO) return 0;
  if (head === ZERO_BIGINT) return 0n;
  if (head === INFINITY) return Infinity;
  if (head === MINUS_INFINITY) return -Infinity;
  const isNegative = head < ZERO;
  const exponent = readExponent(reader, head, isNegative);
  const groups: number[] = [];
  for (;;) {
    const byte = reader.byte();
    if (byte < LOWEST || byte > GROUP_BYTE_MAX) throw reader.corruption();
    const given = (byte - LOWEST) % MARKS;
    const group = Math.floor((byte - LOWEST) / MARKS);
    groups.push(isNegative ? GROUP_MAX - group : group);
    const mark = isNegative ? (given + MORE) % MARKS : given;
    if (mark === MORE) continue;
    // Trailing zero groups are invalid, so that each number has exactly one encoding.
    if (group === (isNegative ? GROUP_MAX : 0) && groups.length > 1) throw reader.corruption();
    const size = mark === END_BIGINT ? bigintOf(reader, { exponent, groups }) : numberOf(reader, { exponent, groups });
    return isNegative ? -size : size;
  }
}

function readExponent(reader: KeyReader, head: number, isNegative: boolean): number {
  if (head >= NEGATIVE_FIRST && head <= NEGATIVE_LAST) return NEGATIVE_LAST - head;
  if (head >= POSITIVE_FIRST && head <= POSITIVE_LAST) return head - POSITIVE_FIRST;
  const digit = (): number => {
    const shown = reader.byte() - LOWEST;
    if (shown < 0 || shown > EXPONENT_DIGIT_MAX) throw reader.corruption();
    return isNegative ? EXPONENT_DIGIT_MAX - shown : shown;
  };
  const isFraction = head === NEGATIVE_FRACTION || head === POSITIVE_FRACTION;
  if (isFraction) {
    const exponent = ((digit() << 7) | digit()) + EXPONENT_MIN;
    if (exponent < 0) return exponent;
  } else {
    const exponent = (digit() << 14) | (digit() << 7) | digit();
    if (exponent > EXPONENT_IN_HEAD_MAX) return exponent;
  }
  throw reader.corruption();
}

function bigintOf(reader: KeyReader, { exponent, groups }: Magnitude): bigint {
  const digits = groups.map((group) => group.toString(2).padStart(DIGITS, '0')).join('');
  if (digits.lastIndexOf('1') >= exponent) throw reader.corruption();
  return BigInt(`0b1${digits.slice(0, Math.max(0, exponent)).padEnd(exponent, '0')}`);
}

function numberOf(reader: KeyReader, { exponent, groups }: Magnitude): number {
  const [a = 0, b = 0, c = 0, d = 0, e = 0, f = 0, g = 0, h = 0, last = 0] = groups;
  // Nine groups hold 54 bits, two more than the fraction of a double.
  const isNumber = groups.length <= NUMBER_GROUPS && (last & 3) === 0;
  if (!isNumber || exponent > EXPONENT_BIAS) throw reader.corruption();
  const isSubnormal = exponent <= -EXPONENT_BIAS;
  const shown = exponent + EXPONENT_BIAS + (isSubnormal ? SUBNORMAL_SHIFT : 0);
  BITS.setUint32(0, (shown << 20) | (a << 14) | (b << 8) | (c << 2) | (d >> 4));
  BITS.setUint32(4, (d << 28) | (e << 22) | (f << 16) | (g << 10) | (h << 4) | (last >> 2));
  const size = BITS.getFloat64(0);
  if (!isSubnormal) return size;
  const small = size * 2 ** -SUBNORMAL_SHIFT;
  if (small * 2 ** SUBNORMAL_SHIFT !== size) throw reader.corruption();
  return small;
}
