/**
 * The view of one Redis database: its keys with their types and contents, and none of the gateway's internal rows. It
 * only reads.
 */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { containsKey, intersectRanges, isEmptyRange } from '../../base/key-range.js';
import { KEY_BYTES_MAX } from '../../base/limits.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { formatBytes } from '../../base/text/units.js';
import { boundsOf, keyRangeOf } from '../../engine/key-range.js';
import type { StoredRow } from '../../engine/read/row.js';
import { NodeClock } from '../../env/node-clock.js';
import { memorySize } from '../../env/node-host.js';
import { ROW_BYTES } from '../../redis/keyspace/memory-guard.js';
import { RedisError } from '../../redis/protocol/reply.js';
import { collectionIdOf, elementSpan } from '../../redis/rows/element-keys.js';
import { isHead, typeOfValue } from '../../redis/rows/head.js';
import { databaseOf, keyOfRow, rowKeyOf, spansOf } from '../../redis/rows/row-keys.js';
import { scanRows } from '../row-store/export-rows.js';
import { readRedisRow } from '../row-store/redis-empty-key.js';
import type { AppView, RowSource, ShownPages, ShownRange, ShownRow } from './app-view.js';
import { contentOf } from './redis-content.js';

/** The share of the heap that the element rows of one key may take. */
const HEAP_SHARE = 1 / 4;
const SHOWN_BYTES = 200;

export class RedisView implements AppView {
  readonly isPlain = false;
  readonly isDecoding = true;
  readonly #db: number;
  readonly #asOf: number | undefined;
  readonly #clock = new NodeClock();
  readonly #elementBytesMax: number | undefined;

  /**
   * `asOf` is the wall time at which the source is read, if that is not the present. It decides which hash fields have
   * expired. `elementBytesMax` limits the element rows of one key, instead of a share of the heap.
   */
  constructor(db: number, asOf: number | undefined, elementBytesMax?: number) {
    this.#elementBytesMax = elementBytesMax;
    this.#db = db;
    this.#asOf = asOf;
  }

  async get(source: RowSource, key: Uint8Array): Promise<ShownRow | undefined> {
    const row = await this.head(source, key);
    return row && this.shown(source, row);
  }

  async *scan(source: RowSource, range: ShownRange): AsyncGenerator<readonly ShownRow[], void, void> {
    let left = range.limit ?? Infinity;
    if (left === 0) return;
    for await (const page of this.heads(source, range)) {
      if (range.keysOnly === true) {
        yield page.slice(0, left);
        if ((left -= page.length) <= 0) return;
        continue;
      }
      for (const row of page) {
        const shown = await this.shown(source, row);
        if (shown === undefined) continue;
        yield [shown];
        if (--left === 0) return;
      }
    }
  }

  /** Reads the row of a key, and returns it under the key that Redis clients use. */
  async head(source: RowSource, key: Uint8Array): Promise<StoredRow | undefined> {
    const rowKey = rowKeyOf(this.#db, key);
    if (rowKey.length > KEY_BYTES_MAX) return undefined;
    const row = await (rowKey.length === 0 ? readRedisRow(source) : source.get(rowKey));
    return row && { ...row, key };
  }

  /** Like `head`, for a range. */
  async *heads(source: RowSource, range: ShownRange): AsyncGenerator<readonly StoredRow[], void, void> {
    const { reverse = false, keysOnly = false } = range;
    const keys = keyRangeOf(range);
    const [start, end] = [keys.start, keys.end].map((key) => key && rowKeyOf(this.#db, key).subarray(0, KEY_BYTES_MAX));
    const parts = spansOf(this.#db)
      .map((span) => intersectRanges(span, { start, end }))
      .filter((span) => !isEmptyRange(span))
      .map((span) => (): ShownPages => source.scan({ ...boundsOf(span), reverse, keysOnly }));
    // The empty key of database 0 lies in a hidden column family.
    const empty = this.#db === 0 && containsKey(keys, EMPTY_BYTES) ? await this.head(source, EMPTY_BYTES) : undefined;
    if (empty !== undefined) parts.unshift(() => [[empty]]);
    for (const part of reverse ? parts.reverse() : parts) {
      for await (const page of part()) {
        const own = page.filter(({ key }) => databaseOf(key) === this.#db);
        if (own.length > 0) yield own.map((row) => ({ ...row, key: keyOfRow(row.key) }));
      }
    }
  }

  /** Resolves to undefined if the key has been deleted meanwhile, or is a hash whose fields have all expired. */
  async shown(source: RowSource, row: StoredRow): Promise<ShownRow | undefined> {
    if (!isHead(row.value)) return { ...row, type: 'string' };
    if (source.atSnapshot === undefined || collectionIdOf(row.value) === undefined) {
      return this.#withContent(source, row);
    }
    // A client may have changed the collection since its head was read, so the head is read again with the elements.
    return source.atSnapshot(async (snapshot) => {
      const head = await this.head(snapshot, row.key);
      return head && this.#withContent(snapshot, { ...row, value: head.value });
    });
  }

  async #withContent(source: RowSource, row: StoredRow): Promise<ShownRow | undefined> {
    const elements = await this.#elements(source, row);
    const type = typeOfValue(row.value);
    try {
      const getRow = (key: Uint8Array): Uint8Array | undefined => elements.get(textOf(key));
      const value = contentOf(row, getRow, this.#asOf ?? this.#clock.nowMs());
      return value && { ...row, value, type, isValueJson: type !== 'string' };
    } catch (error) {
      if (error instanceof RedisError) throw unreadable(row, error.text.replace(/^ERR /, ''));
      throw error instanceof Error ? unreadable(row, error.message) : error;
    }
  }

  /**
   * Reads all element rows in one scan, because the types read synchronously and a cluster would need a request for
   * each row.
   */
  async #elements(source: RowSource, row: StoredRow): Promise<Map<string, Uint8Array>> {
    const elements = new Map<string, Uint8Array>();
    const id = collectionIdOf(row.value);
    if (id === undefined) return elements;
    const given = this.#elementBytesMax;
    const bytesMax = given ?? memorySize().heapBytes * HEAP_SHARE;
    let bytes = 0;
    for await (const page of scanRows(source, elementSpan(id))) {
      for (const { key, value } of page) {
        elements.set(textOf(key), value);
        bytes += ROW_BYTES + key.length + value.length;
      }
      if (bytes <= bytesMax) continue;
      const limit = given === undefined ? 'a quarter of the heap' : formatBytes(given);
      throw unreadable(row, `its elements exceed ${limit}`);
    }
    return elements;
  }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

function unreadable({ key, value }: StoredRow, reason: string): NokvError {
  const name = readableKey(key.subarray(0, SHOWN_BYTES));
  return new NokvError('NOKV_ENCODING', `Cannot show the Redis ${typeOfValue(value)} ${name}: ${reason}`, {
    hint: 'Read the key with a Redis client, or leave it out with --prefix, --from and --to',
    details: { key: name },
  });
}
