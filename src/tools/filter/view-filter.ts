/** Builds the filter of a command for the rows that its flags select. */

import { NokvError } from '../../base/errors.js';
import { isShownAsJson, type ViewFlags } from '../decoded-rows/app-view.js';
import { mustKnowDefinition } from '../decoded-rows/definitions.js';
import { isRedisView } from '../decoded-rows/open-view.js';
import { parseCondition } from './condition.js';
import { type RowFilter, rowFilter } from './row-filter.js';

const PLAIN_ROWS = '. If you may read the rows of a plain collection, name their encoding instead';

export interface FilterFlags {
  readonly where?: readonly string[] | undefined;
  readonly contains?: string | undefined;
}

/**
 * Returns undefined without a filter. `flags` come from `withDefinition`.
 * @throws NokvError NOKV_INVALID for a bad condition, and for one that cannot match values that are not decoded; as
 * `mustKnowDefinition`
 */
export function viewFilter(flags: ViewFlags & FilterFlags): RowFilter | undefined {
  const { where = [], contains, 'value-encoding': encoding = 'bytes' } = flags;
  const filter = rowFilter(where, contains, { hasNumbersAsText: isRedisView(flags) });
  if (filter !== undefined && flags.isDefined === true && where.length > 0) {
    Object.assign(filter, { collection: flags.collection });
  }
  if (isShownAsJson(encoding) || isRedisView(flags)) return filter;
  const conditions = where.map(parseCondition);
  const hasField = conditions.some(({ path }) => path.length > 0);
  const isTextual = conditions.every(({ operand }) => (operand.text ?? operand.bytes) !== undefined);
  if (!hasField && isTextual) return filter;
  if (encoding === 'bytes') mustKnowDefinition(flags, 'filter', PLAIN_ROWS);
  throw new NokvError(
    'NOKV_INVALID',
    hasField
      ? `Cannot filter by a field: the values are read as ${encoding}, so they have no fields`
      : `Cannot use the condition: the values are read as ${encoding}, so they can be compared only with text in double quotes`,
    {
      hint: 'Select a defined collection, or give --value-encoding json, msgpack or object. --contains finds text in any value',
    },
  );
}

/** Returns the note for a search on a terminal that has read rows and found no match. */
export function noMatchNotes(flags: ViewFlags & FilterFlags, rowsRead: number): string[] {
  return rowsRead === 0 || (flags.where ?? []).length === 0 ? [] : ['no row matches. Check the names of the fields'];
}
