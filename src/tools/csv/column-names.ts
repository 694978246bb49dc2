/** Compares the names of columns, and lists them in messages. */

import { NokvError } from '../../base/errors.js';
import type { CsvOptions } from '../json-lines/import-format.js';
import { shown } from '../json-lines/row-line.js';

const SHOWN_NAMES = 12;

export function isSameName(a: string, b: string): boolean {
  return a.trim().normalize().toLowerCase() === b.trim().normalize().toLowerCase();
}

export function listedNames(names: readonly string[]): string {
  return names.slice(0, SHOWN_NAMES).map(shown).join(', ') + (names.length > SHOWN_NAMES ? ', ...' : '');
}

/**
 * Refuses columns that lack a field of the collection's key. `where` names them in the error. No other column can
 * replace such a field, because a stored key must equal the fields of its row.
 * @throws NokvError NOKV_INVALID
 */
export function mustHaveKeyFields(names: readonly string[], { requiredFields = [] }: CsvOptions, where: string): void {
  const has = (wanted: string): boolean => names.some((name) => isSameName(name, wanted));
  const missing = requiredFields.filter((field) => !has(field) && !has(field.split('.')[0] as string));
  if (missing.length === 0) return;
  const reason = `it has no column ${listedNames(missing)}, from which the collection takes its keys`;
  throw new NokvError('NOKV_INVALID', `Cannot use ${where}: ${reason}; it has ${listedNames(names)}`, {
    hint:
      'Add each missing column with a value for every row, or rename the column that has those values. An import ' +
      'generates no keys. If the file has no header, name all its columns with --columns',
    details: { fields: missing.join(', ') },
  });
}
