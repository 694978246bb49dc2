/**
 * Converts the cells of a CSV record to a line of JSON Lines (row-line.ts). A cell is text unless the user or the
 * stored rows give its column a type, so that a code such as 007 is never taken for a number.
 */

import { NokvError } from '../../base/errors.js';
import { parseBoolean } from '../../base/text/boolean-text.js';
import { closestName } from '../../base/text/closest-name.js';
import { timeText } from '../../base/text/time-text.js';
import { type ColumnType, type CsvOptions, DEFAULT_KEY_COLUMN, type FileFields } from '../json-lines/import-format.js';
import { compactJson, problemOfSize } from '../json-lines/json-text.js';
import { type JsonParts, shown } from '../json-lines/row-line.js';
import { isSameName, listedNames, mustHaveKeyFields } from './column-names.js';
import { DateReader } from './dates.js';

/** The limit of Excel and LibreOffice. */
const COLUMNS_MAX = 16_384;
const NUMBER = /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i;
/**
 * Matches a number such as 1.234. Its point separates thousands in the countries whose spreadsheets put semicolons
 * between cells.
 */
const MAYBE_THOUSANDS = /^-?[1-9]\d{0,2}\.\d{3}$/;

/**
 * How the encodings take keys and values. An encoding without dates gets the ISO text of a date, as from
 * JSON.stringify.
 */
export interface CsvParts extends JsonParts {
  readonly hasKeyDates: boolean;
  readonly hasValueDates: boolean;
}

/** What the cells of a column become. */
export interface ColumnUse {
  readonly name: string;
  /** For a key column, the empty path, or its position in the tuple. */
  readonly keyPath: readonly string[] | undefined;
  /** True if a cell is the whole value. */
  readonly isValue: boolean;
  readonly isField: boolean;
}

/** A clause that says why a record is not a row. */
export class BadRecord extends Error {}

/**
 * pandas and R write the index of a table into leading columns without a name. This function names them column1,
 * column2 and so on.
 */
export function withIndexNames(header: readonly string[]): string[] {
  const names = header.map((name) => name.trim());
  const firstNamed = names.findIndex((name) => name !== '');
  const taken = new Set(names.map((name) => name.toLowerCase()));
  for (let i = 0; i < firstNamed; i++) {
    let name = `column${i + 1}`;
    while (taken.has(name)) name += '_';
    names[i] = name;
  }
  return names;
}

export class Columns {
  /** The names as the file has them. */
  readonly #header: readonly string[];
  readonly #names: readonly string[];
  /** The start of each column's property in an object, or undefined for a column without a name. */
  readonly #properties: readonly (string | undefined)[];
  /** A column without a type is text. */
  readonly #types: (ColumnType | undefined)[];
  readonly #keys: readonly number[];
  readonly #isTuple: boolean;
  readonly #value: number | undefined;
  readonly #expiry: number | undefined;
  /** A record may lack the columns without a name at the end of the header. */
  readonly #cellsMin: number;
  readonly #parts: CsvParts;
  readonly #dates: DateReader;
  readonly #isEmptyNull: boolean;
  readonly #omitsEmpty: boolean;
  readonly #decimal: 'point' | 'comma' | 'unknown';
  readonly #where: string;

  /** `where` names the header in errors. @throws NokvError NOKV_INVALID if the header does not fit the options */
  constructor(header: readonly string[], options: CsvOptions, parts: CsvParts, where: string) {
    const names = withIndexNames(header);
    this.#header = header.map((name) => name.trim());
    this.#names = names;
    this.#parts = parts;
    this.#where = where;
    this.#dates = new DateReader(options);
    this.#isEmptyNull = options.isEmptyNull === true;
    this.#omitsEmpty = options.omitsEmpty === true;
    this.#decimal = options.decimal ?? (options.delimiter === ';' ? 'unknown' : 'point');
    if (names.length > COLUMNS_MAX) {
      throw this.#refusal(`it has more than ${COLUMNS_MAX} columns`, 'Check the line ends of the file');
    }
    this.#properties = names.map((name) => (name === '' ? undefined : `${JSON.stringify(name)}:`));
    this.#cellsMin = names.findLastIndex((name) => name !== '') + 1;
    const has = (wanted: string): boolean => names.some((name) => isSameName(name, wanted));
    const isRowFile =
      has('key') &&
      has('value') &&
      header.every((name) => ['', 'key', 'value', 'expires_at'].some((one) => isSameName(name, one)));
    const valueColumn = options.valueColumn ?? (isRowFile ? 'value' : undefined);
    if (valueColumn === undefined) mustHaveKeyFields(names, options, where);
    this.#keys = (options.keyColumns ?? [DEFAULT_KEY_COLUMN]).map((name) => this.#indexOf(name));
    this.#isTuple = options.isTuple ?? this.#keys.length > 1;
    if (this.#isTuple && parts.isKeyJson !== true) {
      throw this.#refusal('several key columns make a tuple, which is not text', 'Give --key-encoding ordered');
    }
    this.#types = names.map(() => undefined);
    for (const [name, type] of options.types ?? []) this.#types[this.#indexOf(name)] = type;
    this.#value = valueColumn === undefined ? undefined : this.#indexOf(valueColumn);
    this.#expiry = isRowFile && has('expires_at') ? this.#indexOf('expires_at') : undefined;
    if (this.#value === undefined) {
      this.#checkDistinct();
    } else if (this.#omitsEmpty) {
      throw this.#refusal('its values are single cells, which have no fields to leave out', 'Omit --omit-empty');
    }
  }

  /**
   * The columns that become fields. It is undefined if a value is a single cell, and omits the columns without a name
   * in the file.
   */
  get fields(): FileFields | undefined {
    if (this.#value !== undefined) return undefined;
    return {
      header: this.#header.filter((name) => name !== ''),
      keyFields: this.#keys.map((i) => this.#names[i] as string),
    };
  }

  /** The columns that have no type yet. */
  get untyped(): ColumnUse[] {
    return this.#names.flatMap((name, i) => {
      if (name === '' || this.#types[i] !== undefined) return [];
      const part = this.#keys.indexOf(i);
      const keyPath = part < 0 ? undefined : this.#isTuple ? [String(part)] : [];
      const isValue = i === this.#value && this.#parts.isValueJson === true;
      return [{ name, keyPath, isValue, isField: this.#value === undefined }];
    });
  }

  /** Gives types to the columns that have none. Call it before the first record is converted. */
  setTypes(types: ReadonlyMap<string, ColumnType>): void {
    for (const [i, name] of this.#names.entries()) this.#types[i] ??= types.get(name);
  }

  /** @throws BadRecord */
  lineOf(cells: readonly string[]): string {
    const names = this.#names;
    if (cells.length < this.#cellsMin || cells.length > names.length) {
      const advice = cells.length > names.length ? '; quote a cell that contains the delimiter' : '';
      throw new BadRecord(
        `it has ${cells.length} ${cells.length === 1 ? 'cell' : 'cells'}, but there are ${names.length} columns${advice}`,
      );
    }
    if (names.length > 1 && cells.every((cell, i) => cell.trim() === this.#header[i])) {
      throw new BadRecord('it repeats the header');
    }
    // Text after the last named column is usually the rest of a cell that lacks its quotes. An object would lose any
    // unnamed cell.
    for (let i = this.#value === undefined ? 0 : this.#cellsMin; i < cells.length; i++) {
      if (names[i] === '' && cells[i]?.trim() !== '') {
        throw new BadRecord(`it has text in column ${i + 1}, which has no name in the header`);
      }
    }
    const value =
      this.#value === undefined
        ? this.#objectOf(cells)
        : this.#fieldOf(cells, this.#value, this.#parts.isValueJson, this.#parts.hasValueDates);
    return `{"key":${this.#keyOf(cells)},"value":${value}${this.#expiryOf(cells)}}`;
  }

  #keyOf(cells: readonly string[]): string {
    const parts = this.#keys.map((i) => {
      if (cells[i]?.trim() === '') throw new BadRecord(`its key column ${shown(this.#names[i])} is empty`);
      return this.#fieldOf(cells, i, this.#parts.isKeyJson, this.#parts.hasKeyDates);
    });
    return this.#isTuple ? `[${parts.join(',')}]` : parts.join('');
  }

  #objectOf(cells: readonly string[]): string {
    const properties: string[] = [];
    for (const [i, cell] of cells.entries()) {
      const property = this.#properties[i];
      // A table that does not begin in the first column of its sheet has empty cells where others have an index.
      if ((this.#omitsEmpty || this.#header[i] === '') && cell.trim() === '') continue;
      if (property !== undefined) properties.push(property + this.#jsonOf(cell, i, this.#parts.hasValueDates));
    }
    return `{${properties.join(',')}}`;
  }

  #expiryOf(cells: readonly string[]): string {
    const text = this.#expiry === undefined ? '' : (cells[this.#expiry] ?? '').trim();
    // Any other text becomes a string, which `parseRow` reports as an invalid time.
    return text === '' ? '' : `,"expires_at":${/^\d+$/.test(text) ? Number(text) : '""'}`;
  }

  /**
   * Returns a cell as a whole key or value. Without an encoding that takes JSON, any cell but text or a date is stored
   * as its JSON.
   */
  #fieldOf(cells: readonly string[], i: number, isJson: boolean | undefined, hasDates: boolean): string {
    const json = this.#jsonOf(cells[i] ?? '', i, hasDates);
    const isText = this.#types[i] !== 'json' && json.startsWith('"');
    return isJson === true || isText ? json : JSON.stringify(json);
  }

  #jsonOf(cell: string, i: number, hasDates: boolean): string {
    const type = this.#types[i] ?? 'text';
    if (type === 'text') return this.#isEmptyNull && cell.trim() === '' ? 'null' : JSON.stringify(cell);
    const text = cell.trim();
    if (text === '') return 'null';
    const bad = (what: string): BadRecord => new BadRecord(`${shown(text)} in column ${shown(this.#names[i])} ${what}`);
    if (type === 'number') return this.#numberOf(text, bad);
    if (type === 'date') {
      const ms = this.#dates.read(text);
      if (typeof ms === 'string') throw bad(ms);
      return hasDates ? `{"$date":"${timeText(ms)}"}` : `"${timeText(ms)}"`;
    }
    if (type === 'boolean') {
      const value = parseBoolean(text);
      if (value === undefined) throw bad('is not true or false');
      return String(value);
    }
    const problem = problemOfSize(text);
    if (problem !== undefined) throw bad(problem);
    try {
      JSON.parse(text);
    } catch {
      throw bad('is not valid JSON');
    }
    return compactJson(text);
  }

  /**
   * Keeps the digits. A number with thousands separators or leading zeros is refused, because the text may mean
   * something else.
   */
  #numberOf(text: string, bad: (what: string) => BadRecord): string {
    const isComma = this.#decimal === 'comma';
    const unsigned = text.replace(/^\+(?=\d)/, '');
    const number = isComma ? unsigned.replace(',', '.') : unsigned;
    if (this.#decimal === 'unknown' && MAYBE_THOUSANDS.test(number)) {
      throw bad('may have a thousands separator; give --decimal point if it is a fraction');
    }
    if (NUMBER.test(number) && !(isComma && text.includes('.'))) return number;
    if (/^-?0\d/.test(number)) throw bad('would lose its leading zero as a number');
    if (/\d[.,'\s]\d{3}[.,'\s]\d/.test(text)) throw bad('has a thousands separator');
    const advice = !isComma && text.includes(',') ? '; give --decimal comma if the comma is a decimal mark' : '';
    throw bad(`is not a number such as ${isComma ? '-1234,5' : '-1234.5'}${advice}`);
  }

  /** A name that matches exactly wins over those that differ in case. */
  #indexOf(wanted: string): number {
    const names = this.#names;
    const matching = (isMatch: (name: string) => boolean): number[] =>
      names.flatMap((name, i) => (name !== '' && isMatch(name) ? [i] : []));
    const exact = matching((name) => name === wanted);
    const [first, second] = exact.length > 0 ? exact : matching((name) => isSameName(name, wanted));
    if (second !== undefined) throw this.#twice(wanted);
    if (first !== undefined) return first;
    const closest = closestName(wanted, names);
    const hint = closest === undefined ? `The columns are ${listedNames(names)}` : `Did you mean ${shown(closest)}?`;
    throw this.#refusal(`it has no column ${shown(wanted)}`, hint);
  }

  #checkDistinct(): void {
    const seen = new Set<string>();
    for (const name of this.#names) {
      if (name !== '' && seen.has(name)) throw this.#twice(name);
      seen.add(name);
    }
  }

  #twice(name: string): NokvError {
    return this.#refusal(`it has the column ${shown(name)} twice`, 'Rename one of the two');
  }

  #refusal(reason: string, hint: string): NokvError {
    return new NokvError('NOKV_INVALID', `Cannot use ${this.#where}: ${reason}`, { hint });
  }
}
