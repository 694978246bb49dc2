/**
 * Turns the values that a plan fixes, and the interval of the next field, into a range of keys or of index entries.
 * Both ends are always closed, so the range holds neither other leading values nor values of another type.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { prefixEnd } from '../../../base/key-range.js';
import { endOf } from '../../../base/prefix-end.js';
import { encodeOrdered } from '../../encoding/ordered.js';
import type { Bounds } from '../../encoding/row-format.js';
import { folded } from '../format/case-folding.js';
import type { RowForm } from '../format/definition.js';
import type { ByteRange } from '../host.js';
import { edgeValueOf } from '../read/index-bounds.js';
import type { IndexValue } from '../types.js';
import type { AccessPath } from './planner.js';
import type { Bound, Interval, ScalarType } from './values.js';

/** The position directly before or behind all keys that continue with a value. */
interface Edge {
  readonly value: unknown;
  readonly isBehind: boolean;
}

const before = (value: unknown): Edge => ({ value, isBehind: false });
const behind = (value: unknown): Edge => ({ value, isBehind: true });

const TIME_MS_MAX = 8.64e15;
/** The start and the end of each type. Bytes follow strings, and tuples follow bytes. */
const TYPE_EDGES: Readonly<Record<ScalarType, readonly [Edge, Edge]>> = {
  boolean: [before(false), behind(true)],
  number: [before(-Infinity), behind(Infinity)],
  // eslint-disable-next-line no-restricted-globals -- the first and the last date, not the current time
  date: [before(new Date(-TIME_MS_MAX)), behind(new Date(TIME_MS_MAX))],
  string: [before(''), before(EMPTY_BYTES)],
  bytes: [before(EMPTY_BYTES), before([])],
};

const TYPES = Object.keys(TYPE_EDGES) as ScalarType[];

/** An interval whose open end may lie at the end of a later type. */
export interface Span extends Interval {
  readonly lastType?: ScalarType | undefined;
}

/** Returns the spans that together hold the values of all other types, but not null. */
export function spansBeside(type: ScalarType): Span[] {
  const at = TYPES.indexOf(type);
  return [TYPES.slice(0, at), TYPES.slice(at + 1)].flatMap(([first, ...rest]) =>
    first === undefined ? [] : [{ type: first, lastType: rest.at(-1) }],
  );
}

function edgesOf({ type, lower, upper, lastType = type }: Span): [start: Edge, end: Edge] {
  const edgeOf = ({ value }: Bound, isBehind: boolean): Edge => ({ value: edgeValueOf(value, isBehind), isBehind });
  return [
    lower === undefined ? TYPE_EDGES[type][0] : edgeOf(lower, !lower.isInclusive),
    upper === undefined ? TYPE_EDGES[lastType][1] : edgeOf(upper, upper.isInclusive),
  ];
}

/** Returns the range of an index, without its prefix. @throws RangeError if the values are too long for any key */
export function entryRangeOf(
  path: AccessPath<unknown>,
  values: readonly IndexValue[],
  interval: Span | undefined,
): ByteRange {
  const lead =
    path.folded.length === 0
      ? values
      : values.map((value, at) => (path.folded.includes(path.fields[at] as string) ? folded(value) : value));
  if (interval === undefined) return { prefix: encodeOrdered(lead) };
  const keyAt = ({ value, isBehind }: Edge): Uint8Array => {
    const key = encodeOrdered([...lead, value]);
    // The key of a tuple begins with a byte below 255, so it has an end.
    return isBehind ? (prefixEnd(key) as Uint8Array) : key;
  };
  const [start, end] = edgesOf(interval);
  return { gte: keyAt(start), lt: keyAt(end) };
}

/** Returns the range of the rows as the options of a scan in the key encoding, which is `ordered` or `utf8`. */
export function keyBoundsOf(
  { key, keyEncoding }: RowForm,
  values: readonly IndexValue[],
  interval: Span | undefined,
): Bounds<unknown> {
  if (values.length === 0 && interval === undefined) return {};
  if (typeof key !== 'string') {
    if (interval === undefined) return { prefix: values };
    const [gte, lt] = edgesOf(interval).map(({ value, isBehind }) =>
      isBehind ? endOf([...values, value]) : [...values, value],
    );
    return { gte, lt };
  }
  const isText = keyEncoding === 'utf8';
  if (isText && (interval?.type ?? typeof values[0]) !== 'string') return { gte: '', lt: '' };
  // A prefix would also select the longer strings, so a single field has exact bounds.
  const [start, end] = interval === undefined ? [before(values[0]), behind(values[0])] : edgesOf(interval);
  const lower = { [start.isBehind ? 'gt' : 'gte']: start.value };
  return isText && typeof end.value !== 'string' ? lower : { ...lower, [end.isBehind ? 'lte' : 'lt']: end.value };
}
