/** `iterator()`, `keys()` and `values()` of a `Level`: abstract-level's classes over Rows. */
import type { AbstractLevel as AbstractLevelClass } from 'abstract-level';
import type { Db } from '../api/open.js';
import type { Row } from '../engine/read/row.js';
import type { Snapshot } from '../engine/read/snapshot.js';
import { AbstractIterator, AbstractKeyIterator, AbstractValueIterator } from './abstract.js';
import { type Data, decodeTo } from './format.js';
import { type Range, Rows } from './rows.js';

type Level = AbstractLevelClass<Data, unknown, unknown>;

/** The validated and encoded iterator options that abstract-level passes to an implementation. */
export interface IterateOptions extends Range {
  readonly keyEncoding: string;
  readonly valueEncoding: string;
  readonly keys?: boolean;
  readonly values?: boolean;
  readonly signal?: AbortSignal;
  readonly highWaterMarkBytes?: number;
}

interface Source {
  readonly db: Db;
  readonly range: Range;
  readonly snapshot: Snapshot | undefined;
}

type Entry = [Data | undefined, Data | undefined];

function rowsOf<T>(
  { db, range, snapshot }: Source,
  options: IterateOptions,
  keysOnly: boolean,
  itemOf: (row: Row) => T,
): Rows<T> {
  const isCopied = !keysOnly && options.valueEncoding === 'utf8';
  const { signal, highWaterMarkBytes: bytesMax } = options;
  return new Rows(db, { range, keysOnly, snapshot, signal, bytesMax, itemOf, isCopied });
}

function entriesOf(source: Source, options: IterateOptions): Rows<Entry> {
  const { keys, values } = options;
  const keyOf = decodeTo(options.keyEncoding);
  const valueOf = decodeTo(options.valueEncoding);
  if (values === false) return rowsOf(source, options, true, ({ key }) => [keyOf(key), undefined]);
  if (keys === false) {
    return rowsOf(source, options, false, ({ value }) => [undefined, valueOf(value)]);
  }
  return rowsOf(source, options, false, ({ key, value }) => [keyOf(key), valueOf(value)]);
}

export class EntryIterator extends AbstractIterator<Level, unknown, unknown> {
  readonly #rows: Rows<Entry>;

  constructor(level: Level, source: Source, options: IterateOptions) {
    super(level, options);
    this.#rows = entriesOf(source, options);
  }

  _next(): unknown {
    return this.#rows.next();
  }

  _nextv(size: number): unknown {
    return this.#rows.take(size);
  }

  _seek(target: Data): void {
    this.#rows.seek(target);
  }

  _close(): void {
    this.#rows.close();
  }
}

export class KeyIterator extends AbstractKeyIterator<Level, unknown> {
  readonly #rows: Rows<Data>;

  constructor(level: Level, source: Source, options: IterateOptions) {
    super(level, options);
    const keyOf = decodeTo(options.keyEncoding);
    this.#rows = rowsOf(source, options, true, ({ key }) => keyOf(key));
  }

  _next(): unknown {
    return this.#rows.next();
  }

  _nextv(size: number): unknown {
    return this.#rows.take(size);
  }

  _seek(target: Data): void {
    this.#rows.seek(target);
  }

  _close(): void {
    this.#rows.close();
  }
}

export class ValueIterator extends AbstractValueIterator<Level, unknown, unknown> {
  readonly #rows: Rows<Data>;

  constructor(level: Level, source: Source, options: IterateOptions) {
    super(level, options);
    const valueOf = decodeTo(options.valueEncoding);
    this.#rows = rowsOf(source, options, false, ({ value }) => valueOf(value));
  }

  _next(): unknown {
    return this.#rows.next();
  }

  _nextv(size: number): unknown {
    return this.#rows.take(size);
  }

  _seek(target: Data): void {
    this.#rows.seek(target);
  }

  _close(): void {
    this.#rows.close();
  }
}
