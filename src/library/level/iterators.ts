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

function keysOf(source: Source, options: IterateOptions): Items<Data> {
  const keyOf = decodeTo(options.keyEncoding);
  return rowsOf(source, options, true, ({ key }) => keyOf(key));
}

function valuesOf(source: Source, options: IterateOptions): Items<Data> {
  const valueOf = decodeTo(options.valueEncoding);
  return rowsOf(source, options, false, ({ value }) => valueOf(value));
}

/** Extends one of abstract-level's three iterator classes, so that it reads the items that `itemsOf` opens. */
function overItems(
  Base: new (level: Level, options: IterateOptions) => object,
  itemsOf: (source: Source, options: IterateOptions) => Items<unknown>,
): new (level: Level, source: Source, options: IterateOptions) => object {
  return class extends Base {
    readonly #rows: Items<unknown>;

    constructor(level: Level, source: Source, options: IterateOptions) {
      super(level, options);
      this.#rows = itemsOf(source, options);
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
  };
}

export class EntryIterator extends overItems(AbstractIterator, entriesOf) {}
export class KeyIterator extends overItems(AbstractKeyIterator, keysOf) {}
export class ValueIterator extends overItems(AbstractValueIterator, valuesOf) {}
