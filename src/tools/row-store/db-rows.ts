/** The RowStore for a database that this process has opened. */

import { familyOf, SYSTEM_FAMILY } from '../../base/arguments/families.js';
import type { DeleteOptions, PutOptions, WriteOptions } from '../../base/arguments/types.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Db } from '../../engine/db.js';
import type { DbIterator } from '../../engine/read/db-iterator.js';
import type { StoredRow } from '../../engine/read/row.js';
import type { ReadOptions, RowRange } from '../../engine/requests.js';
import type { OpenCollections } from '../../library/indexes/open-collections.js';
import { type RowSize, visitRowSizes } from './row-sizes.js';
import type { ImportNotes, RowStore, RowWrite } from './row-store.js';

/** A page ends with the row that reaches either limit. */
export const PAGE_ROWS = 256;
export const PAGE_BYTES: number = 256 * 1024;
/** The time argument that makes an entry reader use the current time. */
const NOW = 0;

export class DbRows implements RowStore {
  readonly notes: ImportNotes;
  readonly #db: Db;
  /** The write queues of the index layer, which the engine's `close` does not wait for. */
  #openCollections: OpenCollections | undefined;

  /** Takes ownership of `db`, and closes it in `close`. */
  constructor(db: Db) {
    this.#db = db;
    this.notes = {
      columnFamily: SYSTEM_FAMILY,
      run: db.options.multiProcess === true ? db.parts.env.random.u32() + 1 : 0,
      read: (keys) => {
        const found = db.getMany(keys, { columnFamily: SYSTEM_FAMILY });
        return Promise.resolve(found.filter((value) => value !== undefined));
      },
      rowsOf: (keys, columnFamily) => Promise.resolve(this.#rowsOf(keys, { columnFamily })),
      flush: () => db.flush(),
    };
  }

  get(key: Uint8Array, options: Pick<ReadOptions, 'columnFamily'> = {}): Promise<StoredRow | undefined> {
    return Promise.resolve(this.#rowsOf([key], options)[0]);
  }

  /** The keys share one reader, because creating a reader costs more than looking up an absent key. */
  #rowsOf(keys: readonly Uint8Array[], options: Pick<ReadOptions, 'columnFamily'>): (StoredRow | undefined)[] {
    const reader = this.#db.entryReader();
    const family = familyOf(options);
    return keys.map((key) => {
      const value = reader.get(family, key, NOW);
      return value === undefined ? undefined : { key, value, expiresAt: reader.expiresAt };
    });
  }

  *scan(range: RowRange): Generator<readonly StoredRow[], void, void> {
    const { limit = Infinity, reverse = false, keysOnly = false, ...bounds } = this.#db.parts.narrowScan(range);
    if (limit === 0) return;
    const iterator = this.#db.iterator(bounds);
    try {
      let left = limit;
      let isOnRow = reverse ? iterator.last() : iterator.first();
      while (isOnRow) {
        const page: StoredRow[] = [];
        try {
          for (let bytes = 0; isOnRow && page.length < PAGE_ROWS && bytes < PAGE_BYTES; left--) {
            const row = rowAt(iterator, keysOnly);
            page.push(row);
            bytes += row.key.length + row.value.length;
            isOnRow = left > 1 && (reverse ? iterator.prev() : iterator.next());
          }
        } catch (error) {
          if (page.length > 0) yield page;
          throw error;
        }
        yield page;
      }
    } finally {
      iterator.close();
    }
  }

  /** Counts the rows of a range and the bytes of their keys and values, without reading the values. */
  async measure(
    range: Pick<RowRange, 'gte' | 'lt' | 'columnFamily'>,
    signal: AbortSignal,
  ): Promise<{ rows: number; bytes: number }> {
    const size = { rows: 0, bytes: 0 };
    const add = ({ key, value_bytes: valueBytes }: RowSize): void => {
      size.rows++;
      size.bytes += key.length + valueBytes;
    };
    await visitRowSizes(this.#db, range, add, async () => {
      await this.#db.parts.env.clock.nextTurn();
      signal.throwIfAborted();
    });
    return size;
  }

  put(key: Uint8Array, value: Uint8Array, options: Omit<PutOptions, 'version'> = {}): Promise<void> {
    return this.#db.put(key, value, options);
  }

  del(key: Uint8Array, options: Omit<DeleteOptions, 'version'> = {}): Promise<void> {
    return this.#db.del(key, options);
  }

  batch(operations: readonly RowWrite[], options: WriteOptions = {}): Promise<void> {
    return this.#db.batch(operations, options);
  }

  deleteRange(start: Uint8Array, end: Uint8Array, options: Pick<DeleteOptions, 'columnFamily'> = {}): Promise<void> {
    return this.#db.deleteRange(start, end, options);
  }

  async openPlace(): Promise<object> {
    const place = (await import('../../library/embedded/byte-place.js')).bytePlaceOf(this.#db);
    this.#openCollections = place.indexHost.open;
    return place;
  }

  close(): Promise<void> {
    const close = (): Promise<void> => this.#db.close();
    return this.#openCollections?.afterWrites(close) ?? close();
  }
}

function rowAt(iterator: DbIterator, keysOnly: boolean): StoredRow {
  const value = keysOnly ? EMPTY_BYTES : iterator.value;
  return { key: iterator.key, value, expiresAt: iterator.expiresAt };
}
