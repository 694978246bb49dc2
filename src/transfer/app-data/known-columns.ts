/**
 * Refuses a column that no stored row has, for `import --update-only`. A sample could miss a rare field, so a refusal
 * follows a search of the whole collection. The search ends as soon as it has found every column, which is usually at
 * the first row.
 */

import { NokvError } from '../../base/errors.js';
import { closestName } from '../../base/text/closest-name.js';
import { NodeClock } from '../../env/node-clock.js';
import { listedNames } from '../csv/column-names.js';
import { fieldBytes, shown } from '../lines/row-line.js';
import type { RowStore, RowWrite } from '../rows/row-store.js';
import { fieldAt, isPath } from './field-paths.js';
import { type Fields, isPlainObject, type RowFields } from './row-fields.js';

/** The number of found columns that are remembered, and of stored names among which a hint looks for a similar one. */
const NAMES_MAX = 20_000;
/** The number of keys that one read looks up. */
const PROBE_KEYS = 128;

export interface KnownColumnsOptions {
  /** The prefix of the collection's rows. */
  readonly prefix: Uint8Array;
  readonly isDeep: boolean;
  /** The columns that a header names. They are checked before the first write, even if their first cells are empty. */
  readonly header: readonly string[];
  readonly keyFields: readonly string[];
}

export class KnownColumns {
  readonly #store: RowStore;
  readonly #format: RowFields;
  readonly #options: KnownColumnsOptions;
  readonly #clock = new NodeClock();
  readonly #found = new Set<string>();
  /** An import that fails submits its last batch once more, which must not search again. */
  #refusal: NokvError | undefined;

  constructor(store: RowStore, format: RowFields, options: KnownColumnsOptions) {
    this.#store = store;
    this.#format = format;
    this.#options = options;
  }

  /** Call it before each batch is written. @throws (rejects) NokvError NOKV_INVALID; the errors of the store's reads */
  async check(writes: readonly RowWrite[], signal: AbortSignal): Promise<void> {
    if (this.#refusal !== undefined) throw this.#refusal;
    const { header, keyFields, isDeep } = this.#options;
    const given = writes.flatMap((write) =>
      write.type === 'put' ? Object.keys(this.#format.decode(fieldBytes(write.value)) ?? {}) : [],
    );
    const missing = new Set(
      [...header, ...given].filter((name) => !this.#found.has(name) && !keyFields.includes(name)),
    );
    if (missing.size === 0) return;
    const names = new Set<string>();
    for await (const value of this.#storedValues(writes, signal)) {
      const row = this.#format.decode(value) ?? {};
      for (const column of missing) {
        if (fieldAt(row, column, isDeep) === undefined) continue;
        missing.delete(column);
        if (this.#found.size < NAMES_MAX) this.#found.add(column);
      }
      if (missing.size === 0) return;
      addNames(names, row);
    }
    throw (this.#refusal = this.#refusalOf([...missing], [...names]));
  }

  /** Yields the rows of the batch first, because they are the most likely to have its columns. */
  async *#storedValues(writes: readonly RowWrite[], signal: AbortSignal): AsyncGenerator<Uint8Array, void, void> {
    const { prefix } = this.#options;
    const keys = writes.map(({ key }) => fieldBytes(key));
    // Values may be large, so the first reads are small.
    for (let count = 1; keys.length > 0; count = Math.min(2 * count, PROBE_KEYS)) {
      const values = (await this.#store.notes?.valuesOf(keys.splice(0, count), 'default')) ?? [];
      yield* values.filter((value) => value !== undefined);
    }
    for await (const page of this.#store.scan({ prefix })) {
      for (const { value } of page) yield value;
      // An embedded scan is synchronous, so Ctrl-C needs a turn of the event loop.
      await this.#clock.nextTurn();
      signal.throwIfAborted();
    }
  }

  #refusalOf(columns: readonly string[], names: readonly string[]): NokvError {
    const [first = ''] = columns;
    const closest = closestName(first, names);
    const isNested = !this.#options.isDeep && isPath(first) && closest !== undefined && isPath(closest);
    const guess = closest === undefined || closest === first ? '' : `Did you mean ${shown(closest)}? `;
    const fix = isNested
      ? `${guess}Give --deep to change a nested field`
      : `${guess}Correct or delete the column. To add a new field, give --merge instead of --update-only`;
    return new NokvError(
      'NOKV_INVALID',
      `Cannot update: no stored row has the field${columns.length > 1 ? 's' : ''} ${listedNames(columns)}`,
      {
        hint: names.length === 0 ? 'The collection has no rows with fields. Check --collection and the encodings' : fix,
        details: { column: first },
      },
    );
  }
}

/** Collects the names of a row's fields, and the paths of the fields one level below them. */
function addNames(names: Set<string>, row: Fields): void {
  if (names.size >= NAMES_MAX) return;
  for (const [name, value] of Object.entries(row)) {
    names.add(name);
    if (isPlainObject(value)) for (const inner of Object.keys(value)) names.add(`${name}.${inner}`);
  }
}
