/**
 * Reads the options of `open()` from a TOML file. Names may use any case and any separators (`cacheBytes`,
 * `cache_bytes`, `Cache-Bytes`, or `bytes` in a table `[cache]`), and sizes may be written as "64MiB".
 *
 * Only this file imports the TOML parser, so `open()` and commands without --options do not pay for loading it. The
 * parser does not report the positions of values. To find the line for an error, this file does a binary search for the
 * shortest sequence of statements that contains the key.
 */

import { parse, TomlDate, TomlError, type TomlTable } from 'smol-toml';
import type { Fs } from '../../base/env.js';
import { type Details, NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { lowerBound } from '../../base/lower-bound.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { closestName } from '../../base/text/closest-name.js';
import { type OpenOptions, OPTION_RULES, type Options, resolveOptions, RULE_FIELDS } from '../../engine/options.js';
import { readInputFile } from '../../env/input-file.js';
import { decodeText } from '../../env/input-text.js';

/** A larger file cannot be an options file, and is rejected. */
const FILE_BYTES_MAX = MIB;

/**
 * A table with a longer name counts as one unknown option. This bounds the depth of tables, and the cost of each key in
 * them.
 */
const TABLE_NAME_LENGTH_MAX = 256;

/** A setting as the file spells it. */
interface Setting {
  readonly spelling: string;
  readonly value: unknown;
}

/** Settings by normalized name (see `plainName`): lower case, without separators. */
type Settings = ReadonlyMap<string, Setting>;

/**
 * Reads and validates an options file. The result has only the options that the file sets.
 * @throws NokvError NOKV_INVALID naming file, line and key; NOKV_NOT_FOUND; IoError
 */
export function readOptions(fs: Fs, path: string): OpenOptions {
  const found = fs.stat(path);
  if (found === undefined) {
    throw new NokvError('NOKV_NOT_FOUND', `Cannot read options: there is no ${path}`, {
      details: { path },
      hint: 'Name a file in TOML; docs/reference/options.md lists the options',
    });
  }
  if (found.isDirectory) throw invalid(path, undefined, 'it is a directory');
  if (found.bytes > FILE_BYTES_MAX) throw invalid(path, undefined, 'it has more than 1 MiB');
  return parseOptions(decodeText(readInputFile(fs, path, FILE_BYTES_MAX), path), path);
}

/** Parses and validates the text of an options file. `file` is used only in error messages. */
export function parseOptions(text: string, file: string): OpenOptions {
  return new OptionsText(text, file).options();
}

class OptionsText {
  readonly #text: string;
  readonly #file: string;

  constructor(text: string, file: string) {
    this.#text = text;
    this.#file = file;
  }

  options(): OpenOptions {
    const settings = this.#settings(parseToml(this.#text, this.#file));
    const names = Object.keys(OPTION_RULES);
    const options: Record<string, unknown> = {};
    for (const [plain, { spelling, value }] of settings) {
      const name = names.find((one) => plainName(one) === plain);
      if (name === undefined) throw this.#unknown(spelling, names, (table) => settingsOf(table, '').has(plain));
      options[name] = this.#valueOf(name as keyof Options, value);
    }
    try {
      resolveOptions(options);
    } catch (error) {
      throw error instanceof NokvError ? this.#located(error, settings) : error;
    }
    return options;
  }

  /**
   * Flattens a table into settings and rejects duplicate names. `isThere` locates the duplicate for the error message.
   */
  #settings(table: TomlTable, isThere = repeats): Settings {
    return settingsOf(table, '', (setting, other) => {
      const what = `"${setting.spelling}" is "${other.spelling}" again`;
      throw invalid(this.#file, this.#lineWhere(isThere), what, { option: setting.spelling });
    });
  }

  /**
   * Converts a value to the form that `open()` takes. An invalid value is passed through for resolveOptions to reject.
   */
  #valueOf(name: keyof Options, value: unknown): unknown {
    const rule = OPTION_RULES[name];
    if ((rule.kind === 'policies' || rule.kind === 'prefixes') && Array.isArray(value)) {
      const fields = RULE_FIELDS[rule.kind];
      return value.map((one: unknown, i) => (isTable(one) ? this.#rule(name, fields, one, i) : one));
    }
    const isSize = rule.kind === 'number' && rule.isBytes;
    return isSize && typeof value === 'string' ? sizeOf(value) : value;
  }

  /** Converts one rule of an option that is an array of tables. */
  #rule(option: string, fields: readonly string[], rule: TomlTable, index: number): Record<string, unknown> {
    const result: Record<string, unknown> = {};
    const list = plainName(option);
    const repeatsHere = (table: TomlTable): boolean => {
      const rules = settingsOf(table, '').get(list)?.value;
      const found: unknown = Array.isArray(rules) ? rules[index] : undefined;
      return isTable(found) && repeats(found);
    };
    for (const [plain, { spelling, value }] of this.#settings(rule, repeatsHere)) {
      const name = fields.find((one) => plainName(one) === plain);
      if (name === undefined) {
        const isThere = (table: TomlTable): boolean => hasRuleField(table, list, index, plain);
        throw this.#unknown(`${option}[${index}].${spelling}`, fields, isThere, spelling);
      }
      result[name] = name === 'threshold' && typeof value === 'string' ? sizeOf(value) : value;
    }
    return result;
  }

  #unknown(
    spelling: string,
    names: readonly string[],
    isThere: (table: TomlTable) => boolean,
    last = spelling,
  ): NokvError {
    const closest = closestName(plainName(last), names);
    const suggestion = closest === undefined ? '' : `; did you mean "${closest}"?`;
    const line = this.#lineWhere(isThere);
    return invalid(this.#file, line, `unknown option "${spelling}"${suggestion}`, {
      option: spelling,
      suggestion: closest ?? null,
    });
  }

  /** Adds the file and line of the offending option to an error from resolveOptions. */
  #located(error: NokvError, settings: Settings): NokvError {
    const { option, value, expected } = error.details;
    const [, name = '', index, field] = /^(\w+)(?:\[(\d+)\](?:\.(\w+))?)?$/.exec(String(option)) ?? [];
    const plain = plainName(name);
    const hasField = (table: TomlTable): boolean =>
      index === undefined
        ? settingsOf(table, '').has(plain)
        : hasRuleField(table, plain, Number(index), field === undefined ? undefined : plainName(field));
    // A field that is missing is looked for at its rule.
    const line =
      this.#lineWhere(hasField) ?? this.#lineWhere((table) => hasRuleField(table, plain, Number(index), undefined));
    const spelling = index === undefined ? (settings.get(plain)?.spelling ?? option) : option;
    const what = `"${String(spelling)}" must be ${String(expected)}`;
    return invalid(this.#file, line, what, error.details, `Got ${String(value)}`);
  }

  /** Returns the 1-based line of the first statement that makes `isThere` true for the file up to that statement. */
  #lineWhere(isThere: (table: TomlTable) => boolean): number | undefined {
    const text = this.#text;
    const starts = statementStarts(text);
    const at = lowerBound(starts, (_, i) => !isThere(parse(text.slice(0, starts[i + 1]))));
    return at === starts.length ? undefined : text.slice(0, starts[at]).split('\n').length;
  }
}

/** The four kinds of strings, comments, brackets and line ends. */
const TOKEN = /"""(?:[^\\]|\\[^])*?"{3,5}|'''[^]*?'{3,5}|"(?:[^"\\]|\\[^])*"|'[^']*'|#[^\n]*|[[\]{}\n]/g;

/** Returns the offsets of the lines that do not continue a statement. Requires valid TOML. */
function statementStarts(text: string): number[] {
  const starts = [0];
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(TOKEN)) {
    if (token === '[' || token === '{') depth++;
    else if (token === ']' || token === '}') depth--;
    else if (token === '\n' && depth === 0) starts.push(index + 1);
  }
  return starts;
}

function parseToml(text: string, file: string): TomlTable {
  try {
    return parse(text);
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    // The first line says what is wrong, the others show the place.
    const what = error.message.split('\n')[0]?.replace(/^Invalid TOML document: /, '') ?? '';
    throw invalid(file, error.line, `invalid TOML: ${what}`, { column: error.column });
  }
}

/** Flattens nested tables: `bytes` in `[cache]` becomes `cache.bytes`. If a name occurs twice, the first one wins. */
function settingsOf(
  table: TomlTable,
  prefix: string,
  onRepeat: (setting: Setting, other: Setting) => void = () => undefined,
  settings = new Map<string, Setting>(),
): Settings {
  for (const [key, value] of Object.entries(table)) {
    const spelling = `${prefix}${key}`;
    if (isTable(value) && spelling.length <= TABLE_NAME_LENGTH_MAX) {
      settingsOf(value, `${spelling}.`, onRepeat, settings);
      continue;
    }
    const setting = { spelling, value };
    const other = settings.get(plainName(spelling));
    if (other === undefined) settings.set(plainName(spelling), setting);
    else onRepeat(setting, other);
  }
  return settings;
}

function repeats(table: TomlTable): boolean {
  let isRepeated = false;
  settingsOf(table, '', () => {
    isRepeated = true;
  });
  return isRepeated;
}

function plainName(name: string): string {
  return name.replaceAll(/[-_.\s]/g, '').toLowerCase();
}

function isTable(value: unknown): value is TomlTable {
  return typeof value === 'object' && value?.constructor !== Array && !(value instanceof TomlDate);
}

/**
 * True if rule `index` of the option `list` has the field `plain`, or, without `plain`, exists. Both names are
 * normalized.
 */
function hasRuleField(table: TomlTable, list: string, index: number, plain: string | undefined): boolean {
  const rules = settingsOf(table, '').get(list)?.value;
  const rule: unknown = Array.isArray(rules) ? rules[index] : undefined;
  if (rule === undefined || plain === undefined) return rule !== undefined;
  return isTable(rule) && Object.keys(rule).some((key) => plainName(key) === plain);
}

/** Parses a size into bytes. Returns the text unchanged if it is not a size. */
function sizeOf(text: string): number | string {
  try {
    return parseBytes(text);
  } catch {
    return text;
  }
}

function invalid(
  file: string,
  line: number | undefined,
  what: string,
  details: Details = {},
  hint = 'Correct the file; docs/reference/options.md lists the options',
): NokvError {
  const where = line === undefined ? file : `${file}, line ${line}`;
  return new NokvError('NOKV_INVALID', `Cannot read options from ${where}: ${what}`, {
    details: { file, line: line ?? null, ...details },
    hint,
  });
}
