/** Gives each column of a CSV file that has no `--column-type` the type of the stored rows. */

import { NokvError } from '../../base/errors.js';
import { shellWord } from '../../base/text/shell-word.js';
import type { IndexInfo } from '../../library/indexes/types.js';
import type { ColumnUse } from '../csv/columns.js';
import type { ColumnType } from '../json-lines/import-format.js';
import { shown } from '../json-lines/row-line.js';
import type { Shape, StoredShape, ValueType } from './stored-shape.js';

/** For each type of value, the type of column and the JSON that produce it. */
const SOURCES = {
  text: ['text', '"7"'],
  numbers: ['number', '7'],
  booleans: ['boolean', 'true'],
  dates: ['date', '{"$date":"2026-01-31T12:00:00Z"}'],
  arrays: ['json', '["a","b"]'],
  objects: ['json', '{"a":1}'],
  bigints: ['json', '{"$bigint":"7"}'],
  bytes: ['json', '{"$bytes":"AP8="}'],
  maps: ['json', '{"$map":[["a",1]]}'],
  sets: ['json', '{"$set":["a"]}'],
} as const satisfies Record<ValueType, readonly [ColumnType, string]>;

export interface TypeRules {
  readonly indexes: readonly IndexInfo[];
  /** True if a name with dots is a path. */
  readonly isDeep: boolean;
  readonly isUpdateOnly: boolean;
}

/** Says how a file gives values of a type. `column` is undefined if the values come from JSON. */
export function typeAdvice(wanted: ValueType, column: string | undefined): string {
  const [type, example] = SOURCES[wanted];
  if (column === undefined) return `Write them like ${example}`;
  return `Give --column-type ${shellWord(`${column}=${type}`)}${type === 'json' ? `, with cells like ${example}` : ''}`;
}

/**
 * Resolves to undefined if no stored row has a value for the column. The first rows that have one decide, and
 * row-check.ts refuses a line whose own stored row disagrees with them.
 * @throws (rejects) NokvError NOKV_INVALID if those rows have several types
 */
export async function storedTypeOf(
  stored: StoredShape,
  { name, keyPath, isValue, isField }: ColumnUse,
  { indexes, isDeep, isUpdateOnly }: TypeRules,
): Promise<ColumnType | undefined> {
  const shapeOf = (): Shape | undefined => {
    const key = keyPath && stored.key.at(keyPath);
    if (key !== undefined && key.types.size > 0) return key;
    if (isValue) return stored.value;
    if (!isField || (keyPath !== undefined && isUpdateOnly)) return undefined;
    return stored.value.at(isDeep ? stored.value.pathOf(name) : [name]);
  };
  // Many collections do not repeat the key in a field, and the search for that field would read all their rows.
  if (isField && keyPath === undefined) await stored.readUntil(() => (shapeOf()?.types.size ?? 0) > 0);
  const shape = shapeOf();
  const found = [...(shape?.types ?? [])];
  const [type, other] = new Set(found.map((one) => SOURCES[one][0]));
  if (other !== undefined) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot choose the type of the column ${shown(name)}: the stored rows have ${found.join(' and ')}`,
      { hint: `Nothing was written. ${typeAdvice(found[0] as ValueType, name)}, or the type that you mean` },
    );
  }
  if (type === 'text' && keyPath === undefined && shape?.hasPlainText === false) return 'date';
  const looksInside = ({ each, fields }: IndexInfo): boolean =>
    each === name || fields.some((field) => field.startsWith(`${name}.`));
  return type ?? (isField && indexes.some(looksInside) ? 'json' : undefined);
}
