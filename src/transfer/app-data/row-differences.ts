/**
 * Describes how the names and types in the rows of a file differ from the stored rows and the indexes of a collection.
 * Each warning names its fix. No warning quotes a value, because a value may be a secret.
 */

import { isDate, isMap, isSet } from 'node:util/types';
import { shellWord } from '../../base/text/shell-word.js';
import type { IndexInfo } from '../../indexes/types.js';
import { isSameName, listedNames } from '../csv/column-names.js';
import { type ColumnType, type CsvOptions, DEFAULT_KEY_COLUMN } from '../import-format.js';
import { shown } from '../lines/row-line.js';
import { type EncodingFlags, isShownAsJson, keepsTypes } from './app-view.js';
import { fieldAt, isPath } from './field-paths.js';
import { formatTaggedJson } from './tagged-json.js';

export const WRONG_KEYS =
  'Another import does not replace the rows with the wrong keys, so delete those with "nokv del"';
/** The text that JSON.stringify makes of a date. */
const JSON_DATE = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;

/** Each path is looked up in every sampled row, so the paths beyond this many are not compared. */
const COMPARED_PATHS_MAX = 200;

/** The types of values, each with the column type and the JSON that produce it. */
const TYPES = {
  text: ['text', '"7"'],
  numbers: ['number', '7'],
  booleans: ['boolean', 'true'],
  dates: ['date', '{"$date":"2026-01-31T12:00:00Z"}'],
  'ISO times': ['date', '"2026-01-31T12:00:00.000Z"'],
  arrays: ['json', '["a","b"]'],
  objects: ['json', '{"a":1}'],
  bigints: ['json', '{"$bigint":"7"}'],
  bytes: ['json', '{"$bytes":"AP8="}'],
  maps: ['json', '{"$map":[["a",1]]}'],
  sets: ['json', '{"$set":["a"]}'],
} as const satisfies Record<string, readonly [ColumnType, string]>;

type Type = keyof typeof TYPES;
type Mismatch = readonly [given: Type, wanted: Type];
/** The values of each top-level field. */
type Fields = ReadonlyMap<string, readonly unknown[]>;

export interface DecodedRow {
  readonly key: unknown;
  /** Undefined if the value has not been decoded. */
  readonly value: unknown;
}

export interface Comparison {
  readonly file: readonly DecodedRow[];
  readonly stored: readonly DecodedRow[];
  /** The stored rows that have the keys of `file`. */
  readonly replaced: readonly DecodedRow[];
  readonly indexes: readonly IndexInfo[];
  /** Undefined if the file has lines of JSON. */
  readonly csv: CsvOptions | undefined;
  /** The names in the header of a CSV file. With --omit-empty, the rows may not show them all. */
  readonly columns: readonly string[];
  readonly flags: EncodingFlags;
  /** Undefined without --merge. */
  readonly merge: MergeMode | undefined;
}

interface MergeMode {
  readonly hasNewRows: boolean;
  readonly isDeep?: boolean;
  /** If true, the import creates no row, and does not write the `keyFields`. */
  readonly isUpdateOnly?: boolean;
  readonly keyFields?: readonly string[] | undefined;
}

export function rowDifferences(comparison: Comparison): string[] {
  return [
    ...keyWarnings(comparison),
    ...valueWarnings(comparison),
    ...new FieldComparison(withPathsAsFields(comparison)).warnings(),
  ];
}

/**
 * For a deep merge, it copies each nested field that a column names to the top level of the stored rows, where it is
 * compared.
 */
function withPathsAsFields(comparison: Comparison): Comparison {
  const { file, stored, replaced, columns, merge } = comparison;
  if (merge?.isDeep !== true) return comparison;
  const paths = [...new Set([...columns, ...fieldsOf(file).keys()])].filter(isPath).slice(0, COMPARED_PATHS_MAX);
  const widened = (row: DecodedRow): DecodedRow => {
    const found = paths.map((path) => [path, fieldAt(row.value, path, true)?.value] as const);
    return hasFields(row) ? { key: row.key, value: { ...(row.value as object), ...Object.fromEntries(found) } } : row;
  };
  return { ...comparison, stored: stored.map(widened), replaced: replaced.map(widened) };
}

function keyWarnings({ file, stored, csv, flags, merge }: Comparison): string[] {
  const [given, found] = [file.map(({ key }) => key), stored.map(({ key }) => key)];
  const columns = csv === undefined ? [] : (csv.keyColumns ?? [DEFAULT_KEY_COLUMN]);
  const hasDates = keepsTypes(flags['key-encoding']);
  const createsRows = merge?.isUpdateOnly !== true;
  const warning = (where: string, [type, wanted]: Mismatch, fix: string): string =>
    `${where} the file has ${type}, but the stored rows have ${wanted}. ${fix}${createsRows ? `. ${WRONG_KEYS}` : ''}`;
  const whole = mismatchOf(given, found, hasDates);
  if (whole !== undefined) {
    const isTuple = csv !== undefined && (whole[1] === 'arrays' || columns.length > 1);
    const fix = isTuple ? 'Give one --key-column for each part of a stored key' : fixOf(whole[1], columns[0]);
    // Without the inner quotes, the command would delete the application's own row.
    const quoting =
      createsRows && whole[0] === 'text' && whole[1] === 'numbers' ? `, where a text key is written like '"7"'` : '';
    return [warning('as keys,', whole, fix) + quoting];
  }
  const partsAt = (keys: readonly unknown[], i: number): unknown[] =>
    keys.map((key) => (Array.isArray(key) ? (key[i] as unknown) : undefined));
  return (Array.isArray(given[0]) ? given[0] : []).flatMap((_, i) => {
    const part = mismatchOf(partsAt(given, i), partsAt(found, i), hasDates);
    const column = columns.length > 1 ? columns[i] : undefined;
    return part === undefined ? [] : [warning(`in part ${i + 1} of the keys,`, part, fixOf(part[1], column))];
  });
}

/** Compares whole values. Without an encoding they are only bytes, which have no type. */
function valueWarnings({ file, stored, csv, flags }: Comparison): string[] {
  const encoding = flags['value-encoding'];
  const [given, found] = [file.map(({ value }) => value), stored.map(({ value }) => value)];
  const mismatch = mismatchOf(given, found, keepsTypes(encoding));
  if (mismatch === undefined || !isShownAsJson(encoding)) return [];
  const [type, wanted] = mismatch;
  const isWholeRecord = csv !== undefined && csv.valueColumn === undefined && type === 'objects';
  const fix = isWholeRecord
    ? 'Name the column of the values with --value-column'
    : fixOf(wanted, csv && (csv.valueColumn ?? 'value'));
  return [`as values, the file has ${type}, but the stored rows have ${wanted}. ${fix}`];
}

class FieldComparison {
  readonly #comparison: Comparison;
  readonly #given: Fields;
  readonly #stored: Fields;
  readonly #replaced: Fields;
  /** For each field of the file, the name that the collection has for it. */
  readonly #targets = new Map<string, string>();
  /** True if the fields are the columns of a CSV file, and not those of JSON in one of its cells. */
  readonly #hasColumns: boolean;
  readonly #noun: string;

  constructor(comparison: Comparison) {
    const { file, stored, replaced, indexes, columns, merge } = comparison;
    this.#comparison = comparison;
    this.#given = fieldsOf(file);
    this.#stored = fieldsOf(stored);
    this.#replaced = fieldsOf(replaced);
    const names = [...this.#given.keys()];
    this.#hasColumns = comparison.csv?.valueColumn === undefined && names.some((name) => this.#isKeyColumn(name));
    this.#noun = this.#hasColumns ? 'column' : 'field';
    if (this.#hasColumns) names.push(...columns.filter((name) => name !== '' && !this.#given.has(name)));
    const indexed = indexes.flatMap(({ fields }) => fields.map(topOf));
    const [ofIndexes, ofRows] = [spellerOf(indexed), spellerOf([...this.#stored.keys()])];
    for (const name of names) {
      if (merge?.isUpdateOnly === true && merge.keyFields?.includes(name) === true) continue;
      // The indexes decide first, because an earlier import may have stored rows with the wrong name.
      const target = ofIndexes(name) ?? ofRows(name) ?? name;
      this.#targets.set(name, this.#hasColumns && this.#given.has(target) ? name : target);
    }
  }

  warnings(): string[] {
    if (this.#given.size === 0) return [];
    const cells = [...this.#targets].flatMap(([name, target]) => {
      const [type, omitted] = [this.#wrongType(name, target), this.#omittedCells(name, target)];
      const found = type === undefined && omitted === undefined ? [this.#emptyCells(name, target)] : [type, omitted];
      return found.filter((text) => text !== undefined);
    });
    return [...this.#misspelt(), ...this.#flattened(), ...this.#missing(), ...this.#erased(), ...cells];
  }

  #misspelt(): string[] {
    const pairs = [...this.#targets].filter(([name, target]) => name !== target);
    if (pairs.length === 0) return [];
    const [names, targets] = [pairs.map(([name]) => name), pairs.map(([, target]) => target)];
    const header = this.#comparison.csv?.columns === undefined ? 'the header' : '--columns';
    // A second merge would not remove the misspelt field. The report of the merge says so.
    const again = this.#comparison.merge === undefined ? ', and import it again' : '';
    return [
      `the file has ${this.#named(names)}, but the collection has ${listedNames(targets)}. ${this.#harm(targets)}` +
        `Write ${listedNames(targets)} in ${this.#hasColumns ? header : 'the file'}${again}`,
    ];
  }

  #flattened(): string[] {
    if (this.#comparison.merge?.isDeep === true) return [];
    const columnOf = spellerOf([...this.#given.keys()].filter((name) => name.includes('.')));
    return this.#comparison.indexes.flatMap(({ name, fields }) =>
      fields
        .filter((field) => field.includes('.') && columnOf(field) !== undefined)
        .map(
          (field) =>
            `the index "${name}" does not see the column ${shown(columnOf(field))}, because a name with dots does not become a nested ` +
            `field. Give --merge --deep, or put the whole object into a column "${topOf(field)}", ` +
            `and for CSV give ${typeFlag(topOf(field), 'json')}`,
        ),
    );
  }

  /**
   * Finds the fields that the file lacks. A merge keeps them in the stored rows, so only its new rows can lack them.
   */
  #missing(): string[] {
    const { merge } = this.#comparison;
    const [indexed, stored] = [this.#missingIndexed(), this.#missingStored()];
    const names = [...new Set([...indexed, ...stored])];
    if (names.length === 0 || merge?.hasNewRows === false) return [];
    const [lacks, harm] = [`the file lacks ${this.#named(names)}`, this.#harm(indexed)];
    const add = `Add or rename ${this.#noun}s`;
    const these = names.length > 1 ? 'these fields' : 'that field';
    if (merge !== undefined) {
      return [
        `${lacks}. The merge keeps ${these} in the stored rows, ` +
          `but the rows with new keys will not have ${names.length > 1 ? 'them' : 'it'}. ` +
          `${harm}If the new rows need ${these}, add or rename ${this.#noun}s`,
      ];
    }
    if (stored.length === 0) return [`${lacks}. ${harm}${add}, and import it again`];
    return [
      `${lacks}, so the rows that it replaces lose ${these}. ${harm}` +
        `${add}, or give --merge to keep the stored fields`,
    ];
  }

  /** Finds the fields that the file has, but not in every row that replaces a stored row with that field. */
  #erased(): string[] {
    const { file, replaced, merge } = this.#comparison;
    if (merge !== undefined) return [];
    const rows = new Map(file.filter(hasFields).map((row) => [formatTaggedJson(row.key), row]));
    const known = new Set(this.#targets.values());
    const names = new Set<string>();
    for (const old of replaced) {
      const row = rows.get(formatTaggedJson(old.key));
      if (row === undefined) continue;
      const given = Object.keys(row.value as object);
      const kept = new Set([...given, ...given.map((name) => this.#targets.get(name))]);
      for (const name of fieldsOf([old]).keys()) if (known.has(name) && !kept.has(name)) names.add(name);
    }
    if (names.size === 0) return [];
    return [
      `some rows of the file have no value for ${this.#named([...names])}, so the rows that they replace lose their values. ` +
        'Fill them in, or give --merge to keep the stored fields',
    ];
  }

  /** A field that a stored row lacks too, or that has a sparse index, is optional. */
  #missingIndexed(): string[] {
    const { indexes, stored } = this.#comparison;
    const given = new Set([...this.#targets.values()].map(topOf));
    const indexed = new Set(indexes.flatMap(({ fields, sparse }) => (sparse === true ? [] : fields.map(topOf))));
    return [...indexed].filter(
      (name) => !given.has(name) && (this.#stored.get(name) ?? []).filter(isPresent).length === stored.length,
    );
  }

  /**
   * A header has all fields of its file. In JSON, an optional field may first appear after the sample, so it counts as
   * missing only if a replaced row has it.
   */
  #missingStored(): string[] {
    const { stored, replaced, merge } = this.#comparison;
    const rows = [...stored, ...replaced].filter(hasFields);
    const hasBoth = (...both: string[]): boolean =>
      rows.some(({ value }) => both.every((name) => Object.hasOwn(value as object, name)));
    const names = [...this.#targets].flat();
    const given = new Set(merge?.isDeep === true ? [...names, ...names.map(topOf)] : names);
    const givenAs = spellerOf([...given]);
    return [...new Set([...this.#replaced.keys(), ...this.#stored.keys()])].filter((name) => {
      // A file that corrects the spelling of an earlier import loses nothing, unless a row has both spellings.
      const other = givenAs(name);
      if (given.has(name) || (other !== undefined && !hasBoth(name, other))) return false;
      if (stored.length > 0 && this.#stored.get(name)?.length === stored.length) return true;
      return merge === undefined && (this.#hasColumns || this.#replaced.has(name));
    });
  }

  #wrongType(name: string, target: string): string | undefined {
    const { csv, flags, stored } = this.#comparison;
    const [given, hasDates] = [this.#given.get(name) ?? [], keepsTypes(flags['value-encoding'])];
    const all = (this.#stored.get(target) ?? []).filter(isPresent);
    // Text beside another type probably stems from an earlier import, so it does not justify a column that is text only
    // by default.
    const typed = all.filter((value) => typeof value !== 'string');
    const isDefault = this.#hasColumns && csv?.types?.some(([one]) => isSameName(one, name)) !== true;
    const found = isDefault && typed.length > 0 ? typed : all;
    const mismatch = mismatchOf(given, found.length > 0 ? found : this.#containersAt(target), hasDates);
    if (mismatch === undefined) return undefined;
    const [type, wanted] = mismatch;
    // The flag names the column as the corrected header will.
    let fix = fixOf(wanted, this.#hasColumns ? target : undefined);
    // The type of a key column applies to the key as well.
    if (this.#hasColumns && this.#isKeyColumn(name) && isShownAsJson(flags['key-encoding'])) {
      const types = typesOf(
        stored.flatMap(({ key }) => key),
        keepsTypes(flags['key-encoding']),
      );
      if (types.length > 0 && !types.some((one) => TYPES[one][0] === TYPES[wanted][0])) {
        fix = `The keys have another type, so copy the column, and name the copy with --key-column. ${fix}`;
      }
    }
    const other = found.length > 0 ? 'the stored rows have' : 'an index expects';
    return `${this.#named([name])} has ${type}, but ${other} ${wanted}. ${fix}`;
  }

  /** A schema with an optional field accepts a row without that field, but may refuse null and empty text. */
  #omittedCells(name: string, target: string): string | undefined {
    const { stored, replaced } = this.#comparison;
    const found = [...(this.#stored.get(target) ?? []), ...(this.#replaced.get(target) ?? [])];
    const empty = this.#given.get(name)?.find((value) => value === null || value === '');
    if (!this.#hasColumns || empty === undefined || found.includes(empty) || found.includes(null)) return undefined;
    if (found.length === [...stored, ...replaced].filter(hasFields).length) return undefined;
    return (
      `the empty cells of ${this.#named([name])} become ${empty === null ? 'null' : 'empty text'}, ` +
      'but the stored rows omit that field instead. Give --omit-empty'
    );
  }

  #emptyCells(name: string, target: string): string | undefined {
    const found = this.#stored.get(target) ?? [];
    if (!this.#hasColumns || this.#given.get(name)?.includes('') !== true || found.includes('')) return undefined;
    const index = this.#indexesOn([target]).find(({ unique, sparse }) => unique || sparse === true);
    if (index === undefined && !found.includes(null)) return undefined;
    const reason =
      index === undefined ? 'but the stored rows have null' : `which the index "${index.name}" takes for a value`;
    return `the empty cells of ${this.#named([name])} become empty text, ${reason}. Give --empty-as-null`;
  }

  /** Returns an example of each container that the indexes look into at a top-level field. */
  #containersAt(name: string): unknown[] {
    return this.#comparison.indexes.flatMap(({ fields, each }) =>
      fields.flatMap((field): unknown[] => {
        const [top, inner] = field.split('.');
        if (top !== name) return [];
        if (inner === undefined) return each === field ? [[]] : [];
        return /^\d+$/.test(inner) ? [[], {}] : [{}];
      }),
    );
  }

  /** Returns a sentence about the indexes that miss these fields, or '' if there are none. */
  #harm(names: readonly string[]): string {
    const indexes = this.#indexesOn(names);
    if (indexes.length === 0) return '';
    const subject = `The ${indexes.length > 1 ? 'indexes' : 'index'} ${listedNames(indexes.map(({ name }) => name))}`;
    return `${subject} will not find the imported rows${indexes.some(({ unique }) => unique) ? ', nor refuse duplicates' : ''}. `;
  }

  #indexesOn(names: readonly string[]): IndexInfo[] {
    return this.#comparison.indexes.filter(({ fields }) => fields.some((field) => names.includes(topOf(field))));
  }

  #isKeyColumn(name: string): boolean {
    const { csv } = this.#comparison;
    return csv !== undefined && (csv.keyColumns ?? [DEFAULT_KEY_COLUMN]).some((one) => isSameName(one, name));
  }

  #named(names: readonly string[]): string {
    return `the ${this.#noun}${names.length > 1 ? 's' : ''} ${listedNames(names)}`;
  }
}

const isPresent = (value: unknown): boolean => value !== undefined && value !== null;
const hasFields = ({ value }: DecodedRow): boolean => isPresent(value) && typeOf(value, true) === 'objects';
const topOf = (path: string): string => path.split('.')[0] ?? '';
const typeFlag = (column: string, type: ColumnType): string => `--column-type ${shellWord(`${column}=${type}`)}`;

/**
 * Returns a function that finds a name among `known`, regardless of case and separators: "Created At" finds createdAt.
 */
function spellerOf(known: readonly string[]): (name: string) => string | undefined {
  const folded = (name: string): string =>
    name
      .normalize()
      .toLowerCase()
      .replaceAll(/(?<!^)[\s_-]/g, '');
  const [exact, similar] = [new Set(known), new Map(known.map((name) => [folded(name), name]))];
  return (name) => (exact.has(name) ? name : similar.get(folded(name)));
}

function fieldsOf(rows: readonly DecodedRow[]): Fields {
  const fields = new Map<string, unknown[]>();
  for (const { value } of rows.filter(hasFields)) {
    for (const [name, field] of Object.entries(value as object)) {
      if (field === undefined) continue;
      if (!fields.has(name)) fields.set(name, []);
      fields.get(name)?.push(field);
    }
  }
  return fields;
}

/**
 * Returns a type that only the file has, and the first stored type. `hasDates` is false if the encoding stores dates as
 * text.
 */
function mismatchOf(given: readonly unknown[], stored: readonly unknown[], hasDates: boolean): Mismatch | undefined {
  const known = typesOf(stored, hasDates);
  if (known.includes('text')) known.push('ISO times');
  const type = typesOf(given, hasDates).find((one) => !known.includes(one));
  return type === undefined || known[0] === undefined ? undefined : [type, known[0]];
}

function typesOf(values: readonly unknown[], hasDates: boolean): Type[] {
  return [...new Set(values.filter(isPresent).map((value) => typeOf(value, hasDates)))];
}

function typeOf(value: unknown, hasDates: boolean): Type {
  if (typeof value === 'string') return !hasDates && JSON_DATE.test(value) ? 'ISO times' : 'text';
  if (typeof value === 'number') return 'numbers';
  if (typeof value === 'boolean') return 'booleans';
  if (typeof value === 'bigint') return 'bigints';
  if (Array.isArray(value)) return 'arrays';
  if (ArrayBuffer.isView(value)) return 'bytes';
  if (isDate(value)) return 'dates';
  return isMap(value) ? 'maps' : isSet(value) ? 'sets' : 'objects';
}

/** `column` is undefined if the values come from JSON. */
function fixOf(wanted: Type, column: string | undefined): string {
  const [type, example] = TYPES[wanted];
  if (column === undefined) return `Write them like ${example}`;
  return `Give ${typeFlag(column, type)}${type === 'json' ? `, with cells like ${example}` : ''}`;
}
