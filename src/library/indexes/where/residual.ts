/** Turns the conditions that the chosen key or index does not serve into a filter. */

import { type FieldTest, storedFieldsTest } from '../../encoding/object/stored-fields.js';
import { type AnyFilter, withStoredTest } from '../../queries/find.js';
import type { Encodings } from '../format/definition.js';
import { fieldAt } from '../format/row-fields.js';
import type { Condition } from './parse.js';
import { isEqual, isWithin, typeOf } from './values.js';

/**
 * The caller's `filter` sees only the rows that meet the conditions. A condition is added to `suspects` when it meets a
 * value of a type that it cannot match (mismatches.ts).
 */
export function residualFilter(
  encodings: Encodings,
  conditions: readonly Condition[],
  filter: AnyFilter | undefined,
  suspects: Set<Condition>,
): AnyFilter {
  const tests = conditions.map((condition) => testOf(condition, suspects));
  return filterOf(encodings, tests, filter);
}

export function filterOf({ valueEncoding }: Encodings, tests: readonly FieldTest[], filter?: AnyFilter): AnyFilter {
  const both: AnyFilter = (row, key) => {
    for (const { path, accepts } of tests) if (!accepts(fieldAt(row, path))) return false;
    return filter === undefined || filter(row, key);
  };
  return valueEncoding === 'object' ? withStoredTest(both, storedFieldsTest(tests)) : both;
}

export function testOf(condition: Condition, suspects?: Set<Condition>): FieldTest {
  const path = condition.field.split('.');
  const suspect = (field: unknown): false => {
    if (field !== null) suspects?.add(condition);
    return false;
  };
  if (condition.kind === 'null') return { path, accepts: (field) => field === null };
  if (condition.kind === 'equal') {
    const { value } = condition;
    const accepts = (field: unknown): boolean =>
      isEqual(field, value) || (typeof field === 'object' && typeOf(field) === undefined && suspect(field));
    return { path, accepts };
  }
  const { interval } = condition;
  if (interval === undefined) return { path, accepts: (field) => typeOf(field) !== undefined };
  return { path, accepts: (field) => (typeOf(field) === interval.type ? isWithin(field, interval) : suspect(field)) };
}
