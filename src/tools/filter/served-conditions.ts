/**
 * Translates the conditions of a command for the planner of `where` (library/indexes/where). They are looser than those
 * of the library, so each becomes a list of alternatives that cover every value which may meet it. The filter still
 * tests each row that is read, so the alternatives may cover too much, but never too little.
 *
 * A condition also holds for an array if it holds for any element. That needs no alternative, because a key or a ready
 * index without `each` proves that no row has an array or a map on the path of its fields.
 */

import { isUtf8Text } from '../../base/text/utf8.js';
import type { IndexValue } from '../../library/indexes/types.js';
import { type Interval, type Scalar, type ScalarType, typeOf } from '../../library/indexes/where/values.js';
import type { Condition, Operand } from './condition.js';

export type ServedCondition =
  | { readonly kind: 'equal' | 'null'; readonly field: string; readonly values: readonly IndexValue[] }
  | { readonly kind: 'range'; readonly field: string; readonly intervals: readonly Interval[] };

/**
 * An index would read such a name differently: as two names, as a position in an array or in bytes, or as the length of
 * an array.
 */
const AMBIGUOUS_NAME = /\.|^(?:\d*|length)$/;
/** JavaScript and an index may disagree on whether text sorts before a string with one of these units. */
const HIGH_UNIT = /[\ud800-\uffff]/;
/** Longer values could together exceed the length of a key. */
const VALUE_BYTES_MAX = 1000;

/** Leaves out the conditions that no index can serve. Equalities come first, so the planner prefers them. */
export function servedConditions(conditions: readonly Condition[], isJson: boolean): ServedCondition[] {
  const served = conditions.flatMap((condition) => servedCondition(condition, isJson) ?? []);
  return served.sort((a, b) => Number(a.kind === 'range') - Number(b.kind === 'range'));
}

function servedCondition({ path, comparison, operand }: Condition, isJson: boolean): ServedCondition | undefined {
  const { text = '', bytes, constant, timeMs, isDay } = operand;
  if (comparison === '!=' || comparison === '~') return undefined;
  if (path.length === 0 || path.some((name) => AMBIGUOUS_NAME.test(name))) return undefined;
  if (!isUtf8Text(text) || (bytes?.length ?? 0) > VALUE_BYTES_MAX) return undefined;
  const field = path.join('.');
  if (constant !== undefined) return { kind: constant === null ? 'null' : 'equal', field, values: [constant] };

  const values = valuesOf(operand).filter(
    (value) => !isJson || (typeof value !== 'object' && typeof value !== 'bigint'),
  );
  // Text in any zone is compared with a time as a time, so any string may match.
  const takesAnyText = timeMs !== undefined && isDay !== true;
  if (comparison === '=' && !takesAnyText) return { kind: 'equal', field, values };
  if (HIGH_UNIT.test(text) || (takesAnyText && isJson)) return undefined;
  const intervals = values.map((value): Interval => {
    // An index of `json` rows has rounded their large integers, so even a strict bound must include its value.
    const bound = { value, isInclusive: true };
    return {
      type: typeOf(value) as ScalarType,
      lower: comparison.startsWith('<') ? undefined : bound,
      upper: comparison.startsWith('>') ? undefined : bound,
    };
  });
  return { kind: 'range', field, intervals: takesAnyText ? [...intervals, { type: 'string' }] : intervals };
}

/** Returns the operand in each type that it is compared with. No key or index holds NaN. */
function valuesOf({ text, bytes, number, bigint, timeMs }: Operand): Scalar[] {
  const numbers = [number, bigint].flatMap((value) =>
    value === undefined
      ? []
      : [Number(value), typeof value === 'bigint' || Number.isInteger(value) ? BigInt(value) : value],
  );
  // eslint-disable-next-line no-restricted-globals -- the value of a condition, not the current time
  const date = timeMs === undefined ? undefined : new Date(timeMs);
  return [...new Set<unknown>([text, bytes, date, ...numbers])].filter(
    (value): value is Scalar => typeOf(value) !== undefined,
  );
}
