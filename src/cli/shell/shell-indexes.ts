/** The shell's reads of the indexes of its collection. The index layer loads at the first of them. */

import { NokvError } from '../../base/errors.js';
import type { DefinedRows } from '../../library/indexes/defined-rows.js';
import type { IndexInfo } from '../../library/indexes/types.js';
import type { RowCodec, ShownRow, ViewFlags } from '../../tools/decoded-rows/app-view.js';
import { mustKnowDefinition } from '../../tools/decoded-rows/definitions.js';
import type { IndexQuery } from '../../tools/decoded-rows/index-rows.js';
import { checkBound } from '../../tools/filter/condition.js';
import { type RowSearch, searchStored } from '../../tools/filter/row-search.js';
import type { TypedBounds } from '../../tools/filter/time-bounds.js';
import type { RowStore } from '../../tools/row-store/row-store.js';

export interface IndexScope {
  readonly flags: ViewFlags;
  readonly codec: RowCodec;
}

export interface TypedIndexQuery extends IndexQuery {
  readonly typedBounds: TypedBounds;
}

export class ShellIndexes {
  readonly #store: RowStore;
  readonly #scope: IndexScope;
  readonly #transaction: object | undefined;

  /** With `transaction`, the reads see its snapshot and its writes. */
  constructor(store: RowStore, scope: IndexScope, transaction?: object) {
    this.#store = store;
    this.#scope = scope;
    this.#transaction = transaction;
  }

  async list(): Promise<readonly IndexInfo[]> {
    return (await this.#open()).indexes();
  }

  async *scan(
    query: TypedIndexQuery,
    keysOnly: boolean,
    search?: RowSearch,
  ): AsyncGenerator<readonly ShownRow[], void, void> {
    const [rows, range] = await this.#prepare(query);
    const { queryIndex } = await import('../../tools/decoded-rows/index-rows.js');
    const read = search ? { ...range, limit: Infinity } : range;
    const { pages } = await queryIndex(rows, read, this.#transaction);
    yield* searchStored(this.#scope.codec, pages, { limit: query.limit, keysOnly }, search);
  }

  async count(query: TypedIndexQuery, signal: AbortSignal): Promise<number> {
    const [rows, range] = await this.#prepare(query);
    const { countIndex } = await import('../../tools/decoded-rows/index-rows.js');
    return countIndex(rows, range, signal, this.#transaction);
  }

  async #prepare(query: TypedIndexQuery): Promise<[DefinedRows, IndexQuery]> {
    const { typedBounds } = query;
    for (const bound of [typedBounds.from, typedBounds.to]) checkBound(bound ?? '');
    const { withTimeBounds } = await import('../../tools/filter/time-bounds.js');
    const rows = await this.#open();
    return [rows, await withTimeBounds(rows, query, typedBounds, this.#transaction)];
  }

  async #open(): Promise<DefinedRows> {
    const { collection = [], isDefined } = this.#scope.flags;
    if (isDefined !== true) {
      mustKnowDefinition(this.#scope.flags, 'read indexes');
      throw new NokvError('NOKV_INVALID', 'Cannot read indexes: the shell is not in a defined collection', {
        hint: '"collections" lists the collections, and "use NAME" switches to one',
      });
    }
    const { openCollection } = await import('../../tools/decoded-rows/index-rows.js');
    return openCollection(this.#store, collection);
  }
}
