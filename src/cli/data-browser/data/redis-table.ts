/** The keys of one Redis database, with their types and contents. The id of a row is its Redis key. */

import { NokvError } from '../../../base/errors.js';
import { intersectRanges, isEmptyRange } from '../../../base/key-range.js';
import { readableKey } from '../../../base/text/escaped-text.js';
import { boundsOf, keyRangeOf } from '../../../engine/key-range.js';
import type { StoredRow } from '../../../engine/read/row.js';
import { NodeClock } from '../../../env/node-clock.js';
import { isHead, typeOfValue } from '../../../redis/rows/head.js';
import type { RowSource } from '../../../tools/decoded-rows/app-view.js';
import { RedisView } from '../../../tools/decoded-rows/redis-view.js';
import type { RowFilter } from '../../../tools/filter/row-filter.js';
import { decodedRedisKey } from '../../../tools/filter/row-search.js';
import { encodeRow } from '../../../tools/json-lines/row-line.js';
import type { RowStore } from '../../../tools/row-store/row-store.js';
import { parseKey } from '../../format/key-format.js';
import { VALUE_BYTES_MAX } from '../shared/limits.js';
import type { PlaceInfo, Query, RowCount } from '../shared/messages.js';
import { countRange, redisKeyRange } from './measures.js';
import { readPart } from './redis-part.js';
import { type FoundRow, rangeFrom, type Selection, type ShownValue, type Start } from './table.js';
import type { Table } from './table.js';
import { plainValue } from './value-text.js';

/** The rows of a collection take more memory than its JSON. */
const SHOWN_ELEMENT_BYTES_MAX = 4 * VALUE_BYTES_MAX;

export class RedisTable implements Table {
  readonly info: PlaceInfo = {
    isDefined: false,
    keyEncoding: 'bytes',
    valueEncoding: 'bytes',
    indexes: [],
  };
  readonly flags = { redis: true };
  readonly #store: RowStore;
  readonly #database: number;
  /** Reads whole collections, for filters and downloads. */
  readonly #view: RedisView;
  /** Gives up on a collection that is too large to show at once. */
  readonly #brief: RedisView;

  constructor(store: RowStore, database: number) {
    this.#store = store;
    this.#database = database;
    this.#view = new RedisView(database, undefined);
    this.#brief = new RedisView(database, undefined, SHOWN_ELEMENT_BYTES_MAX);
  }

  walk({ prefix }: Query, start: Start): ReturnType<Table['walk']> {
    // The rows of the application's collections would count as keys of database 0.
    const own = this.#database === 0 ? redisKeyRange(0) : undefined;
    const given = keyRangeOf(prefix ? { prefix: this.#parseKey(prefix) } : {});
    const range = intersectRanges(intersectRanges(given, own), rangeFrom(start.position, start));
    if (isEmptyRange(range)) return [];
    return this.#view.heads(this.#store, { ...boundsOf(range), reverse: start.isReverse });
  }

  count({ prefix }: Query, signal: AbortSignal): Promise<RowCount> {
    const range = redisKeyRange(this.#database, prefix ? this.#parseKey(prefix) : undefined);
    return countRange(this.#store, range, signal);
  }

  async select(page: readonly FoundRow[], filter: RowFilter): Promise<Selection> {
    const rows: FoundRow[] = [];
    let undecodable = 0;
    for (const row of page) {
      const shown = isHead(row.value) ? await orUnreadable(this.#view.shown(this.#store, row)) : row;
      if (shown === undefined) continue;
      if (shown instanceof NokvError) undecodable++;
      if (filter(row.key, shown instanceof NokvError ? undefined : decodedRedisKey(shown).value)) rows.push(row);
    }
    return { rows, undecodable };
  }

  get(id: Uint8Array): Promise<StoredRow | undefined> {
    return this.#view.head(this.#store, id);
  }

  idOf({ key }: Pick<StoredRow, 'key'>): Uint8Array {
    return key;
  }

  seek(text: string): Promise<Uint8Array> {
    return Promise.resolve(this.#parseKey(text));
  }

  #parseKey(text: string): Uint8Array {
    return parseKey(text, 'escaped');
  }

  keyText({ key }: Pick<StoredRow, 'key'>): string {
    return readableKey(key);
  }

  async show(row: StoredRow, from?: number): Promise<ShownValue | undefined> {
    const type = typeOfValue(row.value);
    if (from === undefined) {
      const whole = await orUnreadable(this.#brief.shown(this.#store, row));
      if (whole === undefined) return undefined;
      if (!(whole instanceof NokvError) && whole.value.length <= VALUE_BYTES_MAX) {
        return whole.isValueJson === true
          ? { form: 'json', content: whole.value, type }
          : { ...plainValue(whole.value), type };
      }
    }
    const part = await orUnreadable(this.#part(row, from ?? 0));
    return part instanceof NokvError ? { form: 'bytes', content: row.value, type, notice: part.message } : part;
  }

  /** A client may have changed the value since its head was read, so the head is read again with the elements. */
  #part({ key }: StoredRow, from: number): Promise<ShownValue | undefined> {
    const read = async (source: RowSource): Promise<ShownValue | undefined> => {
      const head = await this.#view.head(source, key);
      return head && readPart(source, head, from, new NodeClock().nowMs());
    };
    return this.#store.atSnapshot?.(read) ?? read(this.#store);
  }

  async exportLine(row: StoredRow): Promise<string | undefined> {
    const shown = await this.#view.shown(this.#store, row);
    return shown && encodeRow(shown);
  }
}

/** Resolves to the error of a key that is corrupt or too large. */
function orUnreadable<T>(read: Promise<T>): Promise<T | NokvError> {
  return read.catch((error: unknown) => {
    if (error instanceof NokvError && error.code === 'NOKV_ENCODING') return error;
    throw error;
  });
}
