/** Turns the conditions that the chosen key or index does not serve into a filter. */

import { type FieldTest, storedFieldsTest } from '../../encoding/object/stored-fields.js';
import { type AnyFilter, withStoredTest } from '../../queries/find.js';
import type { Encodings } from '../format/definition.js';
import { fieldAt } from '../format/row-fields.js';
import type { Condition } from './parse.js';
import { isEqual, isWithin, typeOf } from './values.js';

/** The caller's `filter` sees only the rows that meet the conditions. */
export function residualFilter(
  { valueEncoding }: Encodings,
  conditions: readonly Condition[],
  filter: AnyFilter | undefined,
): AnyFilter | undefined {
  if (conditions.length === 0) return filter;
  const tests = conditions.map(testOf);
  const both: AnyFilter = (row, key) => {
    for (const { path, accepts } of tests) if (!accepts(fieldAt(row, path))) return false;
    return filter === undefined || filter(row, key);
  };
  return valueEncoding === 'object' ? withStoredTest(both, storedFieldsTest(tests)) : both;
}

function testOf(condition: Condition): FieldTest {
  const path = condition.field.split('.');
  if (condition.kind !== 'range') return { path, accepts: (field) => isEqual(field, condition.value) };
  const { interval } = condition;
  if (interval === undefined) return { path, accepts: (field) => typeOf(field) !== undefined };
  return { path, accepts: (field) => isWithin(field, interval) };
}
