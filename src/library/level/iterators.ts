/**
 * `iterator()`, `keys()` and `values()` of a `Level` or a `ClusterLevel`: abstract-level's classes over a source of
 * items.
 */

import type { AbstractLevel as AbstractLevelClass } from 'abstract-level';
import type { DatabaseRow } from '../types/database.js';
import { AbstractIterator, AbstractKeyIterator, AbstractValueIterator } from './abstract.js';
import { type Data, decodeTo } from './format.js';
import type { ItemOptions, Items, Range } from './rows.js';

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

/** Opens the items of one iterator. */
export type Source = <T>(options: ItemOptions<T>) => Items<T>;

type Entry = [Data | undefined, Data | undefined];

function rowsOf<T>(
  source: Source,
  options: IterateOptions,
  keysOnly: boolean,
  itemOf: (row: DatabaseRow) => T,
): Items<T> {
  const isCopied = !keysOnly && options.valueEncoding === 'utf8';
  const { signal, highWaterMarkBytes: bytesMax } = options;
  return source({ keysOnly, signal, bytesMax, itemOf, isCopied });
}

function entriesOf(source: Source, options: IterateOptions): Items<Entry> {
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
  readonly #rows: Items<Entry>;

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

  _close(): unknown {
    return this.#rows.close();
  }
}

export class KeyIterator extends AbstractKeyIterator<Level, unknown> {
  readonly #rows: Items<Data>;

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

  _close(): unknown {
    return this.#rows.close();
  }
}

export class ValueIterator extends AbstractValueIterator<Level, unknown, unknown> {
  readonly #rows: Items<Data>;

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

  _close(): unknown {
    return this.#rows.close();
  }
}
