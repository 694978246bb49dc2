/**
 * Lays out ranges of encoded keys on one axis, for the pictures of the levels. The bytes of keys give no useful scale:
 * a common prefix would squeeze a whole collection into one point. So the axis keeps the order of the bounds, and each
 * table claims a share of its length, spread over the gaps between the bounds that the table covers. Two ranges overlap
 * on the axis exactly if their keys overlap.
 */

import { asBuffer } from '../../../base/bytes/bytes.js';
import { isInternalName, splitCollectionKey } from '../../../base/rows/collection-key.js';
import { META_NAME } from '../../../base/rows/definition-key.js';
import { escapeUnprintable, readableKey } from '../../../base/text/escaped-text.js';
import { reportedRangeOf } from '../../../engine/corruption/findings.js';
import {
  commitRecordsOf,
  DATA_FAMILIES,
  FAMILY_DEFAULT,
  familyName,
  locksOf,
  ROW_FAMILIES,
} from '../../../engine/key.js';
import { decodeOrdered } from '../../../library/encoding/ordered.js';

/** A half-open range of encoded keys. */
export interface EncodedRange {
  readonly lower: Uint8Array;
  readonly upper: Uint8Array;
}

/** The indexes of a range's bounds in `KeyAxis.positions`. */
export interface AxisRange {
  readonly lower: number;
  readonly upper: number;
}

/**
 * Each table claims a length of 1. The gaps between bounds divide this much more for each table, so that no two bounds
 * coincide.
 */
const GAPS_SHARE = 0.1;
/**
 * The further length that a table can claim in `coreWidths`. A table with more gaps claims none, which keeps the cost
 * linear.
 */
const [CORE_WEIGHT, CORE_GAPS_MAX] = [3, 256];
/** The families without user data get at most this share of the axis, if it has user data too. */
const BOOKKEEPING_SHARE_MAX = 0.15;
/** A label shows at most this many bytes of a key. */
const LABEL_BYTES_MAX = 200;

/** Strings of one character for each byte sort like the bytes, and can be the keys of a map. */
const textOf = (bound: Uint8Array): string => asBuffer(bound).toString('latin1');

export class KeyAxis {
  /** The position of each distinct bound, ascending from 0 to 1. */
  readonly positions: readonly number[];
  readonly #indexes: ReadonlyMap<string, number>;
  /** A range that has each bound. */
  readonly #ranges: readonly EncodedRange[];

  /** The bounds of `marks` get positions too, but the marks claim no length. */
  constructor(tables: readonly EncodedRange[], marks: readonly EncodedRange[] = []) {
    const ranges = new Map<string, EncodedRange>();
    for (const range of [...marks, ...tables]) ranges.set(textOf(range.upper), range).set(textOf(range.lower), range);
    const sorted = [...ranges].sort(([a], [b]) => (a < b ? -1 : 1));
    this.#indexes = new Map(sorted.map(([text], index) => [text, index]));
    this.#ranges = sorted.map(([, range]) => range);
    this.positions = positionsOf(
      sorted.map(([text]) => text),
      tables.map((table) => this.rangeOf(table)),
    );
  }

  /** `range` is one of those that the axis was made of. */
  rangeOf({ lower, upper }: EncodedRange): AxisRange {
    const indexOf = (bound: Uint8Array): number => this.#indexes.get(textOf(bound)) as number;
    return { lower: indexOf(lower), upper: indexOf(upper) };
  }

  /**
   * Returns the key of a bound as printable text, with its collection, and with its column family unless that is the
   * default.
   */
  labelOf(index: number): string {
    const bounded = this.#ranges[index] as EncodedRange;
    const keys = reportedRangeOf(bounded.lower, bounded.upper);
    const isLower = this.rangeOf(bounded).lower === index;
    const isEnd = !isLower && keys.is_open_ended === true;
    const family = ((isLower ? bounded.lower : bounded.upper)[0] ?? 0) - (isEnd ? 1 : 0);
    const key = isEnd ? '(end)' : keyLabel(isLower ? keys.lower : keys.upper) || '(start)';
    return family === FAMILY_DEFAULT ? key : `${familyLabel(family)}:${key}`;
  }
}

function positionsOf(bounds: readonly string[], tables: readonly AxisRange[]): number[] {
  const changes = new Float64Array(bounds.length);
  for (const { lower, upper } of tables) {
    changes[lower] = (changes[lower] as number) + 1 / (upper - lower);
    changes[upper] = (changes[upper] as number) - 1 / (upper - lower);
  }
  const cores = coreWidths(bounds, tables);
  let width = (GAPS_SHARE * Math.max(1, tables.length)) / bounds.length;
  const widths = Array.from(changes.subarray(0, -1), (change, gap) => {
    width += change;
    return width + (cores[gap] as number);
  });
  const ends = bounds.length === 0 ? [] : [0];
  for (const one of limitBookkeeping(bounds, widths)) ends.push((ends.at(-1) as number) + one);
  return ends.map((one) => one / (ends.at(-1) || 1));
}

/**
 * Narrows the gaps that begin outside the user's data. Most flushes of a store end among its own few keys, which would
 * fill the axis.
 */
function limitBookkeeping(bounds: readonly string[], widths: readonly number[]): number[] {
  const isData = (gap: number): boolean => DATA_FAMILIES.includes((bounds[gap] as string).charCodeAt(0));
  let [data, others] = [0, 0];
  for (const [gap, width] of widths.entries()) {
    if (isData(gap)) data += width;
    else others += width;
  }
  const allowed = (data * BOOKKEEPING_SHARE_MAX) / (1 - BOOKKEEPING_SHARE_MAX);
  const scale = data > 0 && others > allowed ? allowed / others : 1;
  return widths.map((width, gap) => (isData(gap) ? width : scale * width));
}

/**
 * Returns an extra width for each gap. Flushes of random keys all begin near the first key and end near the last, and
 * equal gaps would draw them as a pyramid. A gap from a lower bound to an upper bound lies inside tables, so it grows
 * with its share of their keys' distance.
 */
function coreWidths(bounds: readonly string[], tables: readonly AxisRange[]): Float64Array {
  const widths = new Float64Array(bounds.length);
  const cores = coreGaps(tables);
  for (const { lower, upper } of tables) {
    if (upper - lower > CORE_GAPS_MAX) continue;
    const [first, last] = [bounds[lower] as string, bounds[upper] as string];
    let shared = 0;
    while (shared < first.length && first[shared] === last[shared]) shared++;
    const at = (bound: number): number => numberOf(bounds[bound] as string, shared);
    const whole = at(upper) - at(lower);
    for (let gap = lower; gap < upper; gap++) {
      if (!cores.has(gap)) continue;
      widths[gap] = (widths[gap] as number) + (CORE_WEIGHT * (at(gap + 1) - at(gap))) / whole;
    }
  }
  return widths;
}

/**
 * Returns the gaps between a lower bound and the next bound of a table, if that is an upper bound. Marks may lie
 * between the two.
 */
function coreGaps(tables: readonly AxisRange[]): Set<number> {
  const lowers = new Set(tables.map(({ lower }) => lower));
  const uppers = new Set(tables.map(({ upper }) => upper));
  const cores = new Set<number>();
  for (const lower of lowers) {
    let next = lower + 1;
    while (!lowers.has(next) && !uppers.has(next)) next++;
    if (uppers.has(next)) for (let gap = lower; gap < next; gap++) cores.add(gap);
  }
  return cores;
}

/** Reads four bytes of a bound as a number that ascends with the keys. The end of the bound sorts before the byte 0. */
function numberOf(bound: string, start: number): number {
  let value = 0;
  for (let at = start; at < start + 4; at++) value = 257 * value + (at < bound.length ? bound.charCodeAt(at) + 1 : 0);
  return value;
}

/** Also names the families in which a store keeps the locks and the commit records of transactions. */
function familyLabel(family: number): string {
  for (const rows of ROW_FAMILIES) {
    const prefix = rows === FAMILY_DEFAULT ? '' : `${familyName(rows)}-`;
    if (family === locksOf(rows)) return `${prefix}txn-locks`;
    if (family === commitRecordsOf(rows)) return `${prefix}txn-commits`;
  }
  return familyName(family);
}

function keyLabel(whole: Uint8Array): string {
  const stored = whole.subarray(0, LABEL_BYTES_MAX);
  const more = stored.length < whole.length ? '…' : '';
  const split = splitCollectionKey(stored);
  if (split === undefined) return readableKey(stored) + more;
  if (split.names.at(-1) === META_NAME) {
    return escapeUnprintable([...split.names.slice(0, -1), '(definition)'].join(' › '));
  }
  const names = split.names.flatMap((name) => (isInternalName(name) ? partName(name) : name));
  const key = (split.names.some(isInternalName) && orderedText(split.key)) || readableKey(split.key);
  return escapeUnprintable([...names, key].join(' › ')) + more;
}

/** Names an index of a defined collection by its id (indexes/format/layout.ts). The rows need no name. */
const partName = (name: string): string[] => (name[1] === 'i' ? [`(index ${name.slice(2)})`] : []);

/**
 * The keys of a defined collection usually have the ordered encoding. Returns undefined unless this one is a string,
 * number or tuple.
 */
function orderedText(key: Uint8Array): string | undefined {
  try {
    const value = decodeOrdered(key);
    if (typeof value === 'string') return value;
    const isPlain = [value].flat().every((part) => ['string', 'number'].includes(typeof part));
    return isPlain ? JSON.stringify(value) : undefined;
  } catch {
    return undefined;
  }
}
