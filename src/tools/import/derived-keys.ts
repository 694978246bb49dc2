/** Lets an import take its keys from the fields that the definition of the collection names, without `--key-column`. */

import type { KeyFields } from '../../library/indexes/format/row-key.js';
import type { CsvOptions, ObjectFields } from '../json-lines/import-format.js';
import { objectParser } from '../json-lines/object-line.js';
import { type JsonParts, parseObject, parseRow } from '../json-lines/row-line.js';

type Format = CsvOptions | ObjectFields | undefined;

/** Gives a format the stored key, unless its flags name other key columns or take the value from a single column. */
export function withStoredKey(format: Format, key: KeyFields | undefined, isMerge: boolean): Format {
  if (format === undefined || key === undefined) return format;
  const fields = [key].flat();
  const isTuple = typeof key !== 'string';
  const isStored = (names: readonly string[]): boolean => JSON.stringify(names) === JSON.stringify(fields);
  if ('keyFields' in format) return isStored(format.keyFields) ? { ...format, isTuple, hasPaths: true } : format;
  const { keyColumns = format.valueColumn === undefined ? fields : undefined } = format;
  if (keyColumns !== undefined && isStored(keyColumns)) {
    return { ...format, keyColumns, isTuple, requiredFields: fields };
  }
  // A single column may hold the whole row, and a merge finds the key fields in the stored row.
  return format.valueColumn !== undefined || isMerge ? format : { ...format, requiredFields: fields };
}

/** Returns a replacement for `parseRow` that takes a line of an export, or a line that is the row itself. */
export function keyedParser(key: KeyFields, parts: JsonParts): typeof parseRow {
  const keyFields = [key].flat();
  const parseOwn = objectParser({ keyFields, isTuple: typeof key !== 'string', hasPaths: true }, parts);
  const names = keyFields.map((field) => field.split('.')[0] as string);
  const hasKey = (value: unknown): boolean =>
    typeof value === 'object' && value !== null && names.every((name) => Object.hasOwn(value, name));
  return (line) => {
    const parsed = parseObject(line);
    if (typeof parsed === 'string') return { problem: parsed };
    // The fields of a row may be named "key" and "value" too. Only an export repeats the key inside its value.
    if (hasKey(parsed) && !('key' in parsed && hasKey(parsed['value']))) return parseOwn(line, parts);
    const row = parseRow(line, parts);
    const isExported = 'key' in parsed || typeof row !== 'object' || !('problem' in row);
    return isExported ? row : parseOwn(line, parts);
  };
}
