/**
 * The interpreter of `nokv shell`. It runs one line at a time against a ShellRowStore and prints to a sink, so it
 * depends neither on a terminal nor on the source of the lines.
 */

import { NokvError } from '../../base/errors.js';
import { closestName } from '../../base/text/closest-name.js';
import { unescapeText } from '../../base/text/escaped-text.js';
import { harmlessCell } from '../../base/text/harmless-text.js';
import { formatTime } from '../../base/text/time-text.js';
import { formatCountOf, formatDuration, parseDuration } from '../../base/text/units.js';
import type { EncodingFlags, ShownPages, ShownRange, ShownRow } from '../../tools/decoded-rows/app-view.js';
import type { RowSearch } from '../../tools/filter/row-search.js';
import { ENCODINGS } from '../flags/app-flags.js';
import { checkJsonBytes } from '../format/json-limit.js';
import { formatKey, formatPieces, type TextFormat, parseKey, parseText } from '../format/key-format.js';
import { jsonRowPieces } from '../format/row-json.js';
import { valueFormatOf, valuePieces } from '../format/row-text.js';
import { shortened, tableLines } from '../format/table.js';
import { fieldsText, listedIndex } from '../reports/index-text.js';
import { helpLines, SHELL_COMMANDS, shellCommand } from './help.js';
import type { TypedIndexQuery } from './shell-indexes.js';
import type { ShellRowStore, ShellRowTransaction } from './shell-store.js';
import { type Argument, type ParsedWords, parseWords, wordsOf } from './words.js';

const SHELL_MODES = ['table', 'lines', 'json'] as const;
export type ShellMode = (typeof SHELL_MODES)[number];

export interface ShellSink {
  /** Prints a line of data. Resolves to false once the reader has closed the pipe. */
  line(pieces: Iterable<string>): Promise<boolean>;
  /** Prints a note that is not part of the data. */
  note(text: string): Promise<void>;
}

export interface ShellSettings {
  readonly mode: ShellMode;
  /** The formats of the keys and values that are not written as JSON. */
  readonly keyFormat: TextFormat;
  readonly valueFormat: TextFormat;
  /** If true, control characters are escaped. */
  readonly isTerminal: boolean;
  /** The row limit of a scan without --limit. It may be Infinity. */
  readonly scanLimit: number;
  readonly isTimed: boolean;
}

/** The maximum number of characters of a value in a table cell. */
const CELL_LENGTH_MAX = 200;
/** The length of the longest name of a Redis type. */
const TYPE_LENGTH = 6;
const JSON_HINT = 'Choose another .mode';

export class Shell {
  #store: ShellRowStore;
  readonly #chosen: Pick<ShellSettings, 'keyFormat' | 'valueFormat'>;
  /**
   * The encodings of each plain collection so far. They never carry over to another one, whose rows they could make
   * unreadable.
   */
  readonly #plainSelections = new Map<string, EncodingFlags>();
  readonly #sink: ShellSink;
  #settings: ShellSettings;
  #transaction: ShellRowTransaction | undefined = undefined;

  constructor(store: ShellRowStore, sink: ShellSink, settings: ShellSettings) {
    this.#store = store;
    this.#sink = sink;
    this.#settings = settings;
    this.#chosen = settings;
    this.#enter(store);
  }

  /** The store of the current collection. */
  get store(): ShellRowStore {
    return this.#store;
  }

  get prompt(): string {
    const { shownPath } = this.#store;
    const place = shownPath === '' ? '' : ` ${shownPath}`;
    return `nokv${place}${this.isInTransaction ? ' (transaction)' : ''}> `;
  }

  get isInTransaction(): boolean {
    return this.#transaction !== undefined;
  }

  /**
   * Runs one line, ignoring empty lines and # comments. Resolves to false if the shell should exit. `signal` stops long
   * listings.
   * @throws NokvError; the signal's reason on abort
   */
  async execute(line: string, signal: AbortSignal): Promise<boolean> {
    const [first, ...rest] = wordsOf(line);
    if (first === undefined || first.text.startsWith('#')) return true;
    const found = shellCommand(first.text);
    if (found === undefined) throw unknownCommand(first.text);
    const { name, command } = found;
    const startMs = performance.now();
    const given = parseWords(rest, command.options);
    const shouldContinue = await this.#run(name, given, signal);
    if (this.#settings.isTimed) await this.#sink.note(`(${formatDuration(performance.now() - startMs)})`);
    return shouldContinue;
  }

  /** Rolls back the open transaction, and returns true if there was one. */
  end(): boolean {
    const wasOpen = this.#transaction !== undefined;
    this.#transaction?.rollback();
    this.#transaction = undefined;
    return wasOpen;
  }

  async #run(name: string, given: ParsedWords, signal: AbortSignal): Promise<boolean> {
    const { words } = given;
    const prefixWords = given.options.has('index') ? Infinity : 1;
    switch (name) {
      case 'get':
        checkArgumentCount(name, words, 1, Infinity);
        return this.#get(words.map((word) => this.#key(word)));
      case 'put':
        checkArgumentCount(name, words, 2, 2);
        return this.#put(given);
      case 'del':
        checkArgumentCount(name, words, 1, Infinity);
        return this.#del(words);
      case 'scan':
        checkArgumentCount(name, words, 0, prefixWords);
        return this.#scan(given, signal);
      case 'count':
        checkArgumentCount(name, words, 0, prefixWords);
        return this.#count(given, signal);
      case 'collections':
        checkArgumentCount(name, words, 0, 0);
        return this.#collections(signal);
      case 'use':
        return this.#use(given, signal);
      case 'indexes':
        checkArgumentCount(name, words, 0, 0);
        return this.#indexes();
      case '.help':
        for (const text of helpLines()) await this.#sink.line([text]);
        return true;
      case '.mode':
        this.#settings = { ...this.#settings, mode: oneOf(name, words, SHELL_MODES) };
        return true;
      case '.timer':
        this.#settings = {
          ...this.#settings,
          isTimed: oneOf(name, words, ['on', 'off'] as const) === 'on',
        };
        return true;
      default:
        checkArgumentCount(name, words, 0, 0);
        return name === '.exit' ? false : this.#transact(name, signal);
    }
  }

  get #rows(): ShellRowStore | ShellRowTransaction {
    return this.#transaction ?? this.#store;
  }

  async #transact(name: string, signal: AbortSignal): Promise<true> {
    const transaction = this.#transaction;
    if (name === 'begin') {
      if (transaction !== undefined) {
        throw new NokvError('NOKV_INVALID', 'Cannot begin: a transaction is open', {
          hint: 'End it with commit or rollback',
        });
      }
      const begun = await this.#store.begin();
      // After Ctrl-C, the user already types further lines at a prompt that shows no transaction.
      if (signal.aborted) begun.rollback();
      signal.throwIfAborted();
      this.#transaction = begun;
      return true;
    }
    if (transaction === undefined) {
      throw new NokvError('NOKV_INVALID', `Cannot ${name}: no transaction is open`, {
        hint: 'Start one with begin',
      });
    }
    // The transaction is over even if the commit fails.
    this.#transaction = undefined;
    if (name === 'commit') await transaction.commit();
    else transaction.rollback();
    return true;
  }

  async #get(keys: readonly Uint8Array[]): Promise<boolean> {
    for (const key of keys) {
      const row = await this.#rows.get(key);
      const { keyFormat, valueFormat, isTerminal, mode } = this.#settings;
      if (row === undefined) {
        const shown = formatKey(key, keyFormat === 'json' ? 'json' : 'auto', true);
        throw new NokvError('NOKV_NOT_FOUND', `There is no key ${shown}`, {
          hint: 'Type keys as they are printed; "scan" lists them',
        });
      }
      const value = valuePieces(row, valueFormat, isTerminal);
      const named = [`${formatKey(key, keyFormat, isTerminal)}\t`];
      const pieces = mode === 'json' ? this.#jsonOf(row, false) : keys.length === 1 ? value : chained(named, value);
      if (!(await this.#sink.line(pieces))) return false;
      if (mode !== 'json' && row.expiresAt > 0) {
        await this.#sink.note(`expires ${formatTime(row.expiresAt)}`);
      }
    }
    return true;
  }

  async #put({ words, options }: ParsedWords): Promise<boolean> {
    this.#store.mustBeWritable('put');
    const [key, value] = words as readonly [Argument, Argument];
    const ttl = options.get('ttl')?.text;
    const ttlMs = ttl === undefined ? 0 : Math.ceil(parseDuration(ttl));
    if (ttl !== undefined && !(ttlMs > 0)) {
      throw new NokvError('NOKV_INVALID', 'Cannot put: --ttl is out of range', {
        hint: 'Give a duration above 0, or omit --ttl',
      });
    }
    const { valueFormat } = this.#settings;
    const [keyBytes, valueBytes] = [this.#key(key), parseText(textOf(value, valueFormat), valueFormat)];
    // The target is chosen before the wait, because after Ctrl-C the next line may begin or end a transaction
    // meanwhile.
    const rows = this.#rows;
    await this.#store.checkWrite('put', [keyBytes], valueBytes);
    for (const note of await rows.put(keyBytes, valueBytes, ttlMs)) await this.#sink.note(note);
    return true;
  }

  async #del(words: readonly Argument[]): Promise<boolean> {
    this.#store.mustBeWritable('del');
    const [rows, keys] = [this.#rows, words.map((word) => this.#key(word))];
    await this.#store.checkWrite('del', keys);
    await rows.del(keys);
    return true;
  }

  async #scan(given: ParsedWords, signal: AbortSignal): Promise<boolean> {
    const { options } = given;
    const text = options.get('limit')?.text;
    const limit = text === undefined ? this.#settings.scanLimit : Number(text);
    if (text !== undefined && !/^\d{1,15}$/.test(text)) {
      throw new NokvError('NOKV_INVALID', `Cannot scan: "${text}" is not a number of rows`);
    }
    const keysOnly = options.has('keys-only');
    const search = this.#search(given, signal);
    // One extra row shows whether the default limit has truncated the listing.
    const extra = text === undefined ? 1 : 0;
    const { pages, note } = await this.#select(given, limit + extra, keysOnly, search, this.#settings.mode === 'json');
    const seen: { isTruncated: boolean } = { isTruncated: false };
    const rows = (async function* () {
      let left = limit;
      for await (const page of pages) {
        for (const row of page) {
          signal.throwIfAborted();
          if (left-- > 0) yield row;
          else seen.isTruncated = true;
        }
        await checkInterrupt(signal);
      }
    })();
    const shouldContinue = await this.#print(rows, keysOnly);
    if (seen.isTruncated) {
      await this.#sink.note(`the first ${formatCountOf(limit, 'row')}; --limit gives more`);
    }
    if (note !== undefined) await this.#sink.note(note);
    return shouldContinue;
  }

  /** Resolves to false once the reader has closed the pipe. */
  async #print(rows: AsyncIterable<ShownRow>, keysOnly: boolean): Promise<boolean> {
    const { keyFormat, valueFormat, isTerminal, mode } = this.#settings;
    const keyOf = ({ key }: ShownRow): string => formatKey(key, keyFormat, isTerminal);
    if (mode === 'table') {
      const columns = keysOnly ? ['KEY'] : ['KEY', 'VALUE'];
      const cells = (async function* () {
        for await (const row of rows) {
          const part = row.value.subarray(0, CELL_LENGTH_MAX + 3);
          const value = shortened(formatPart(part, row.value, valueFormatOf(row, valueFormat)), CELL_LENGTH_MAX);
          yield keysOnly
            ? [keyOf(row)]
            : [keyOf(row), row.type === undefined ? value : `${row.type.padEnd(TYPE_LENGTH)}  ${value}`];
        }
      })();
      for await (const line of tableLines(columns, cells)) {
        if (!(await this.#sink.line([line]))) return false;
      }
      return true;
    }
    for await (const row of rows) {
      const value = keysOnly ? [] : valuePieces(row, valueFormat, isTerminal);
      const text = keysOnly ? [keyOf(row)] : chained([`${keyOf(row)}\t`], value);
      if (!(await this.#sink.line(mode === 'json' ? this.#jsonOf(row, keysOnly) : text))) return false;
    }
    return true;
  }

  /** Returns undefined without --where and --contains. */
  #search({ options, lists }: ParsedWords, signal: AbortSignal): RowSearch | undefined {
    const [where, contains] = [lists.get('where'), options.get('contains')?.text];
    const matches = this.#store.filterOf({ where, contains });
    return matches && { matches, onPage: () => checkInterrupt(signal) };
  }

  /**
   * Returns the rows of a scan or count, and a note if they leave out the collections. With `isCopy` they never do,
   * because `nokv import` may read them.
   */
  async #select(
    given: ParsedWords,
    limit: number,
    keysOnly: boolean,
    search: RowSearch | undefined,
    isCopy = false,
  ): Promise<{ pages: ShownPages; note?: string | undefined }> {
    const rows = this.#rows;
    const query = indexQueryOf(given, limit);
    if (query !== undefined) return { pages: (await rows.indexes()).scan(query, keysOnly, search) };
    const range = {
      ...this.#range(given),
      reverse: given.options.has('reverse'),
      keysOnly,
      ...(limit < Infinity && { limit }),
    };
    const hidden = isCopy ? undefined : await rows.hideCollections(range);
    return { pages: rows.scan({ ...range, ...hidden?.bound }, search), note: hidden?.note };
  }

  async #count(given: ParsedWords, signal: AbortSignal): Promise<boolean> {
    const query = indexQueryOf(given, Infinity);
    const search = this.#search(given, signal);
    let rows = 0;
    if (query !== undefined && search === undefined) {
      rows = await (await this.#rows.indexes()).count(query, signal);
    } else {
      const { pages, note } = await this.#select(given, Infinity, true, search);
      for await (const page of pages) {
        rows += page.length;
        await checkInterrupt(signal);
      }
      if (note !== undefined) await this.#sink.note(note);
    }
    return this.#sink.line([this.#settings.mode === 'json' ? JSON.stringify({ rows }) : `${rows}`]);
  }

  async #use({ words, options }: ParsedWords, signal: AbortSignal): Promise<true> {
    if (this.#transaction !== undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot switch collections: a transaction is open', {
        hint: 'End it with commit or rollback',
      });
    }
    const collection = words.length === 0 ? undefined : words.map(({ text }) => text);
    const earlier = this.#plainSelections.get(JSON.stringify(collection ?? []));
    const encodingOf = (name: 'key-encoding' | 'value-encoding'): EncodingFlags[typeof name] => {
      const word = options.get(name);
      if (word !== undefined) return oneOf(`--${name}`, [word], ENCODINGS[name]);
      return earlier?.[name];
    };
    const store = await this.#store.use({
      collection,
      'key-encoding': encodingOf('key-encoding'),
      'value-encoding': encodingOf('value-encoding'),
    });
    const notes = await store.notes();
    // After Ctrl-C, the user already types further lines for the collection that the prompt shows.
    signal.throwIfAborted();
    this.#enter(store);
    for (const note of notes) await this.#sink.note(note);
    return true;
  }

  #enter(store: ShellRowStore): void {
    const { view, selection } = store;
    this.#store = store;
    this.#settings = {
      ...this.#settings,
      keyFormat: view.isKeyJson === true ? 'json' : this.#chosen.keyFormat,
      valueFormat: view.isValueJson === true ? 'json' : this.#chosen.valueFormat,
    };
    if (selection.isDefined !== true) this.#plainSelections.set(JSON.stringify(selection.collection ?? []), selection);
  }

  async #indexes(): Promise<boolean> {
    const { mode } = this.#settings;
    const indexes = (await (await this.#rows.indexes()).list()).map(listedIndex);
    const cells = indexes.map((one) =>
      [one.name, one.unique ? 'yes' : 'no', one.state, fieldsText(one)].map(harmlessCell),
    );
    const lines =
      mode === 'table'
        ? tableLines(['INDEX', 'UNIQUE', 'STATE', 'FIELDS'], cells)
        : mode === 'json'
          ? indexes.map((one) => JSON.stringify(one))
          : cells.map((row) => row.join('\t'));
    for await (const line of lines) if (!(await this.#sink.line([line]))) return false;
    return true;
  }

  async #collections(signal: AbortSignal): Promise<boolean> {
    const isJson = this.#settings.mode === 'json';
    for (const { path, text, isDefined } of await this.#rows.collections(signal)) {
      const mark = isDefined && this.#settings.mode === 'table' ? '  (defined)' : '';
      const line = isJson ? JSON.stringify({ collection: path, ...(isDefined && { defined: true }) }) : text + mark;
      if (!(await this.#sink.line([line]))) return false;
    }
    return true;
  }

  #range({ words: [prefix], options }: ParsedWords): ShownRange {
    const [from, to] = [options.get('from'), options.get('to')];
    return {
      ...(prefix === undefined || prefix.text === '' ? {} : { prefix: this.#key(prefix) }),
      ...(from === undefined ? {} : { gte: this.#key(from) }),
      ...(to === undefined ? {} : { lt: this.#key(to) }),
    };
  }

  #key(word: Argument): Uint8Array {
    const { keyFormat } = this.#settings;
    return keyOfWord(textOf(word, keyFormat), keyFormat);
  }

  *#jsonOf(row: ShownRow, isKeyOnly: boolean): Generator<string, void, void> {
    if (!isKeyOnly) checkJsonBytes(row.value.length, JSON_HINT);
    yield* this.#store.view.isDecoding ? [this.#store.decodedJson(row, isKeyOnly)] : jsonRowPieces(row, isKeyOnly);
  }
}

/** Parses a key in the form that formatKey prints, so `auto` interprets escapes. @throws NokvError NOKV_INVALID */
export function keyOfWord(text: string, format: TextFormat): Uint8Array {
  if (format !== 'auto') return parseKey(text, format);
  if (unescapeText(text) === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot read key "${text}": invalid escape sequence`, {
      hint: 'Write \\\\ for a backslash: keys are given as they are printed',
    });
  }
  return parseKey(text, 'escaped');
}

/** Returns undefined without --index. */
function indexQueryOf({ words, options }: ParsedWords, limit: number): TypedIndexQuery | undefined {
  const [index, from, to] = ['index', 'from', 'to'].map((name) => options.get(name));
  if (index === undefined) return undefined;
  const jsonOf = (word: Argument): string => Buffer.from(parseText(textOf(word, 'json'), 'json')).toString();
  return {
    index: index.text,
    values: words.map(jsonOf),
    from: from && jsonOf(from),
    to: to && jsonOf(to),
    typedBounds: { from: from && textOf(from, 'json'), to: to && textOf(to, 'json') },
    limit,
    reverse: options.has('reverse'),
  };
}

/** Yields to the event loop, so that Ctrl-C can arrive. */
async function checkInterrupt(signal: AbortSignal): Promise<void> {
  await new Promise(setImmediate);
  signal.throwIfAborted();
}

/**
 * In JSON, double quotes belong to the word, so that the key "42" is typed as it is printed and differs from the
 * key 42.
 */
function textOf({ text, quote }: Argument, format: TextFormat): string {
  return format === 'json' && quote === '"' ? `"${text}"` : text;
}

function* chained(...parts: readonly Iterable<string>[]): Generator<string, void, void> {
  for (const part of parts) yield* part;
}

/**
 * Formats the start of a value. It is cut at a character boundary, because a partial character would make text print as
 * binary.
 */
function formatPart(part: Uint8Array, whole: Uint8Array, format: TextFormat): string {
  const shown = part.length < whole.length && (format === 'auto' || format === 'json') ? atCharacter(part) : part;
  const text = [...formatPieces(shown, format, true)].join('');
  return shown.length < whole.length ? `${text}...` : text;
}

function atCharacter(bytes: Uint8Array): Uint8Array {
  let end = bytes.length;
  while (end > 0 && ((bytes[end - 1] as number) & 0xc0) === 0x80) end--;
  return end > 0 && (bytes[end - 1] as number) >= 0xc0 ? bytes.subarray(0, end - 1) : bytes;
}

function checkArgumentCount(name: string, words: readonly Argument[], min: number, max: number): void {
  if (words.length >= min && words.length <= max) return;
  const { usage = name } = SHELL_COMMANDS[name] ?? {};
  throw new NokvError('NOKV_INVALID', `Cannot ${name}: the command is ${usage}`, {
    hint: 'Quote words that contain spaces; see .help',
  });
}

function oneOf<T extends string>(name: string, words: readonly Argument[], known: readonly T[]): T {
  const found = known.find((one) => one === words[0]?.text);
  if (found !== undefined && words.length === 1) return found;
  throw new NokvError('NOKV_INVALID', `${name} takes one of ${known.join(', ')}`);
}

function unknownCommand(text: string): NokvError {
  const closest = closestName(text, Object.keys(SHELL_COMMANDS));
  return new NokvError('NOKV_INVALID', `There is no command "${text}"`, {
    hint: closest === undefined ? 'See .help' : `Did you mean ${closest}? See .help`,
  });
}
