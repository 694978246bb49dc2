/**
 * Finds the Redis collections whose elements lie in the corrupt parts of a salvaged workdir, and withholds their parent
 * rows from the export. An import takes a collection without a parent row as incomplete (held-heads.ts). The parent
 * rows follow all elements, so every loss is known by then.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { LossListener } from '../../engine/inspect/salvage.js';
import { encodeKey, userKeyOf } from '../../engine/key.js';
import type { StoredRow } from '../../engine/read/row.js';
import { familyOfRow, rowOfStored, storedKeyOfRow } from '../../redis/backend/local-rows.js';
import { idOfRow, isParentRow, parentIn } from '../../redis/keyspace/parent-rows.js';
import { collectionIdOf, elementSpan, idOfElementRow } from '../../redis/rows/element-keys.js';
import { databaseOf, keyOfRow } from '../../redis/rows/row-keys.js';
import type { RowPages } from '../row-store/row-store.js';

export interface DamagedCollection {
  /** The key as clients know it. */
  readonly key: Uint8Array;
  readonly database: number;
}

const textOf = (id: Uint8Array): string => Buffer.from(id).toString('latin1');

export class DamagedCollections {
  /** The collections that may lack elements. The list is complete once all pages have been read. */
  readonly found: DamagedCollection[] = [];
  /** Inclusive ranges of encoded keys. */
  readonly #gaps: { readonly lower: Uint8Array; readonly upper: Uint8Array }[] = [];
  /** The ids of the collections with an unreadable value. There may be far more such values than gaps. */
  readonly #ids = new Set<string>();
  /**
   * The ids in the exported heads. If a head is lost, the parent row must stay, so that the reaper deletes the imported
   * elements.
   */
  readonly #heads = new Set<string>();

  readonly onLoss: LossListener = (lower, upper) => {
    if (compareArrays(lower, upper) !== 0) {
      this.#gaps.push({ lower, upper });
      return;
    }
    const id = idOfElementRow(rowOfStored(lower[0] as number, userKeyOf(lower)));
    if (id !== undefined) this.#ids.add(textOf(id));
  };

  /**
   * Yields the pages without the parent rows of damaged collections. With `isKeeping`, it only lists those collections.
   */
  async *filter(pages: RowPages, isKeeping: boolean): AsyncGenerator<readonly StoredRow[], void, void> {
    for await (const page of pages) {
      for (const { value } of page) {
        const id = collectionIdOf(value);
        if (id !== undefined) this.#heads.add(textOf(id));
      }
      yield page.filter((row) => !this.#isDamagedParent(row) || isKeeping);
    }
  }

  #isDamagedParent({ key, value }: StoredRow): boolean {
    if (!isParentRow(key)) return false;
    const parent = parentIn(value);
    if (parent === undefined || !this.#heads.has(textOf(idOfRow(key)))) return false;
    const span = elementSpan(idOfRow(key));
    const encoded = (row: Uint8Array): Uint8Array => encodeKey(familyOfRow(row), storedKeyOfRow(row));
    const [start, end] = [encoded(span.start), encoded(span.end)];
    const isDamaged =
      this.#ids.has(textOf(idOfRow(key))) ||
      this.#gaps.some(({ lower, upper }) => compareArrays(lower, end) < 0 && compareArrays(start, upper) <= 0);
    if (isDamaged) this.found.push({ key: keyOfRow(parent), database: databaseOf(parent) });
    return isDamaged;
  }
}
