/** The shell's reads of the indexes of its collection. The index layer loads at the first of them. */

import { NokvError } from '../../base/errors.js';
import type { DefinedRows } from '../../library/indexes/defined-rows.js';
import type { IndexInfo } from '../../library/indexes/types.js';
import type { RowCodec, ShownRow, ViewFlags } from '../../tools/decoded-rows/app-view.js';
import { mustKnowDefinition } from '../../tools/decoded-rows/definitions.js';
import type { IndexQuery } from '../../tools/decoded-rows/index-rows.js';
import { checkBound } from '../../tools/filter/condition.js';
import { type RowSearch, searchStored } from '../../tools/filter/row-search.js';
import type { RowStore } from '../../tools/row-store/row-store.js';

export interface IndexScope {
  readonly flags: ViewFlags;
  readonly codec: RowCodec;
}

export interface TypedIndexQuery extends IndexQuery {
  /** The bounds as the user has typed them, before a bare word became a JSON string. */
  readonly typedBounds: readonly string[];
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
    query.typedBounds.forEach(checkBound);
    const { queryIndex } = await import('../../tools/decoded-rows/index-rows.js');
    const read = search ? { ...query, limit: Infinity } : query;
    const { pages } = await queryIndex(await this.#open(), read, this.#transaction);
    yield* searchStored(this.#scope.codec, pages, { limit: query.limit, keysOnly }, search);
  }

  async count(query: TypedIndexQuery, signal: AbortSignal): Promise<number> {
    query.typedBounds.forEach(checkBound);
    const { countIndex } = await import('../../tools/decoded-rows/index-rows.js');
    return countIndex(await this.#open(), query, signal, this.#transaction);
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
