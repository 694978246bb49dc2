/**
 * The rows of a collection, or the rows outside all collections. They pass through the same view as those of the data
 * commands.
 */

import { NokvError } from '../../../base/errors.js';
import { byStart, intersectRanges, isEmptyRange, type UserRange } from '../../../base/key-range.js';
import { readableKey } from '../../../base/text/escaped-text.js';
import { boundsOf, keyRangeOf } from '../../../engine/key-range.js';
import type { StoredRow } from '../../../engine/read/row.js';
import { isCollectionKey } from '../../../library/encoding/collection-prefix.js';
import { RECORD_FIELDS } from '../../../library/encoding/encoding-record.js';
import type { DefinedRows } from '../../../library/indexes/defined-rows.js';
import { isInternalName } from '../../../library/indexes/format/layout.js';
import { isHead, typeOfValue } from '../../../redis/rows/head.js';
import type { DecodedRow, ShownRange, ViewFlags } from '../../../tools/decoded-rows/app-view.js';
import { grantedKeysOf } from '../../../tools/decoded-rows/collection-grants.js';
import { firstRows, prefixOfRows } from '../../../tools/decoded-rows/collections.js';
import { EncodedView } from '../../../tools/decoded-rows/encoded-view.js';
import { countIndex, openCollection, queryIndex } from '../../../tools/decoded-rows/index-rows.js';
import { withEncodings } from '../../../tools/decoded-rows/recorded-encodings.js';
import type { RowFilter } from '../../../tools/filter/row-filter.js';
import { candidatesOf } from '../../../tools/filter/row-search.js';
import { encodeRow } from '../../../tools/json-lines/row-line.js';
import type { RowStore } from '../../../tools/row-store/row-store.js';
import { parseText } from '../../format/key-format.js';
import { VALUE_BYTES_MAX } from '../shared/limits.js';
import type { Place, PlaceInfo, Query, RowCount } from '../shared/messages.js';
import { guessEncodings } from './guess-encodings.js';
import { indexRangeOf } from './index-query.js';
import { countRange, estimateRange, exactRowsMax, indexSummaries } from './measures.js';
import { newKeyReading, readingsOf, storedReading, strictJson } from './readings.js';
import { type FoundRow, rangeFrom, type Selection, type ShownValue, type Start } from './table.js';
import type { Table } from './table.js';
import { jsonKeyText, plainValue, tooLarge } from './value-text.js';

/** The number of keys from each of four places that decide the type of a new key. */
const SAMPLED_KEYS = 32;

export class CollectionTable implements Table {
  readonly info: PlaceInfo;
  readonly flags: ViewFlags;
  readonly view: EncodedView;
  readonly #store: RowStore;
  readonly #defined: DefinedRows | undefined;
  readonly #prefix: Uint8Array;

  private constructor(store: RowStore, flags: ViewFlags, info: PlaceInfo, defined?: DefinedRows) {
    const { keyEncoding, valueEncoding } = info;
    this.info = info;
    this.flags = { ...flags, 'key-encoding': keyEncoding, 'value-encoding': valueEncoding };
    this.view = new EncodedView(this.flags);
    this.#store = store;
    this.#defined = defined;
    this.#prefix = prefixOfRows(flags);
  }

  /** Defined and recorded encodings apply whatever the place says. @throws (rejects) as `withEncodings` */
  static async open(store: RowStore, place: Place): Promise<CollectionTable> {
    const named: ViewFlags = place.path.length === 0 ? {} : { collection: place.path };
    checkPath(place.path);
    const flags = await withEncodings(store, named);
    if (flags.isDefined !== true) {
      const { record = {} } = flags;
      const { keyEncoding = place.keyEncoding, valueEncoding = place.valueEncoding } = record;
      const encodings = await guessEncodings(store, { ...place, keyEncoding, valueEncoding });
      const recorded = RECORD_FIELDS.filter((field) => record[field] !== undefined);
      const info = { isDefined: false, indexes: [], ...encodings, ...(recorded.length > 0 && { recorded }) };
      return new CollectionTable(store, flags, info);
    }
    const defined = await openCollection(store, place.path);
    const { keyEncoding, valueEncoding } = defined.keys.encodings;
    const indexes = await indexSummaries(defined);
    const { key } = defined.keys.form;
    const keyFields = key === undefined ? {} : { keyFields: [key].flat() };
    const info = { isDefined: true, keyEncoding, valueEncoding, indexes, ...keyFields };
    return new CollectionTable(store, flags, info, defined);
  }

  async *walk(query: Query, start: Start, conditions?: RowFilter): AsyncGenerator<readonly FoundRow[], void, void> {
    const { position, isReverse: reverse, limit } = start;
    if (query.index !== undefined) {
      const rows = this.#mustBeDefined();
      const read = {
        ...(await indexRangeOf(rows, query)),
        after: position,
        reverse,
        limit,
        adaptsPages: true,
      };
      yield* (await queryIndex(rows, read)).pages;
      return;
    }
    const from = rangeFrom(position && this.storedKey(position), start);
    const ranges = this.#rangesOf(query.prefix).map((range) => intersectRanges(range, from));
    for (const range of reverse ? ranges.reverse() : ranges) {
      if (isEmptyRange(range)) continue;
      const bounds = { ...boundsOf(range), reverse };
      if (conditions !== undefined) yield* candidatesOf(this.view, this.#store, bounds, { matches: conditions });
      else yield* this.#store.scan({ ...bounds, ...(limit < Infinity && { limit }) });
    }
  }

  async count(query: Query, signal: AbortSignal): Promise<RowCount | null> {
    if (query.index === undefined) {
      const counts = await Promise.all(
        this.#rangesOf(query.prefix).map((range) => countRange(this.#store, range, signal)),
      );
      return {
        rows: counts.reduce((sum, { rows }) => sum + rows, 0),
        isExact: counts.every(({ isExact }) => isExact),
      };
    }
    const { rows } = await estimateRange(this.#store, this.#rangeOf({}));
    if (rows > exactRowsMax(this.#store)) {
      return query.values.length > 0 || query.from || query.below ? null : { rows, isExact: false };
    }
    const defined = this.#mustBeDefined();
    const all = { ...(await indexRangeOf(defined, query)), reverse: false, limit: Infinity };
    return { rows: await countIndex(defined, all, signal), isExact: true };
  }

  /**
   * Returns the keys with a prefix, in order. Each reading of the prefix has another type, so their ranges are
   * disjoint.
   */
  #rangesOf(prefix = ''): UserRange[] {
    if (prefix === '') return [this.#rangeOf({})];
    // A key that begins like JSON is shown in quotes, so such a prefix has only one reading.
    if (this.info.keyEncoding !== 'ordered' || /^\s*["'[{]/.test(prefix)) {
      return [this.#rangeOf({ prefix: this.#shownKey(prefix) })];
    }
    return readingsOf(prefix)
      .map(({ json }) => this.#rangeOf({ prefix: Buffer.from(json) }))
      .sort(byStart);
  }

  #rangeOf(given: ShownRange): UserRange {
    // At the top level, the view ends before the collections only if it gets no prefix.
    const whole = keyRangeOf(this.view.storedRange({}));
    return intersectRanges(whole, keyRangeOf(this.view.storedRange(given)));
  }

  async #hasKey(given: ShownRange): Promise<boolean> {
    const range = this.#rangeOf(given);
    if (isEmptyRange(range)) return false;
    for await (const _ of this.#store.scan({ ...boundsOf(range), keysOnly: true, limit: 1 })) return true;
    return false;
  }

  #hasKeyBetween(fromJson: string, toJson: string): Promise<boolean> {
    return this.#hasKey({ gte: Buffer.from(fromJson), lt: Buffer.from(toJson) });
  }

  #mustBeDefined(): DefinedRows {
    if (this.#defined !== undefined) return this.#defined;
    throw new NokvError('NOKV_NOT_FOUND', 'Cannot use an index: the collection is not defined', {
      hint: 'Order the rows by their key',
    });
  }

  select(page: readonly FoundRow[], filter: RowFilter): Promise<Selection> {
    let undecodable = 0;
    const rows = page.filter((row) => {
      let decoded: DecodedRow;
      try {
        decoded = this.view.decodedRow(row);
      } catch {
        decoded = { key: this.idOf(row), value: row.value };
        undecodable++;
      }
      return filter(decoded.key, decoded.value);
    });
    return Promise.resolve({ rows, undecodable });
  }

  get(id: Uint8Array): Promise<StoredRow | undefined> {
    return this.#store.get(this.storedKey(id));
  }

  /** @throws NokvError NOKV_INVALID for a key outside collections that would lie within one */
  storedKey(id: Uint8Array): Uint8Array {
    const prefix = this.#prefix;
    if (prefix.length > 0 || !isCollectionKey(id)) return Buffer.concat([prefix, id]);
    throw new NokvError('NOKV_INVALID', 'Cannot use the key: it begins with \\xff\\xff', {
      hint: 'Such keys belong to collections. Select the collection instead',
    });
  }

  idOf({ key }: Pick<StoredRow, 'key'>): Uint8Array {
    return key.subarray(this.#prefix.length);
  }

  async seek(text: string): Promise<Uint8Array> {
    if (this.info.keyEncoding !== 'ordered') return this.parseKey(text);
    const json = await storedReading(text, {
      hasValue: (value) => this.#hasKey({ prefix: Buffer.from(value) }),
      hasBetween: (from, to) => this.#hasKeyBetween(from, to),
    });
    return this.parseKey(json);
  }

  /**
   * Like `parseKey`, for the key of a new row. It refuses a bare word that the stored keys give another type, such as
   * 1001 among texts, because the application would never find that row. @throws (rejects) NokvError NOKV_INVALID
   */
  async parseNewKey(text: string): Promise<Uint8Array> {
    const id = this.parseKey(text);
    if (!this.view.isKeyJson || /^\s*["[{]/.test(text)) return id;
    const hasKey = async (json: string): Promise<boolean> => (await this.get(this.parseKey(json))) !== undefined;
    const stored = await newKeyReading(text, hasKey, await this.#sampledKeys(id));
    if (stored === strictJson(text)) return id;
    throw new NokvError('NOKV_INVALID', `Cannot use the key ${text}: the stored keys have another type`, {
      hint: `Write ${stored} for a key of their type. "nokv put" stores a key of any type`,
    });
  }

  /**
   * Returns the JSON of the first and last keys, and of those around `id`. Every key encoding sorts keys of one type
   * together, so the neighbours have the type of `id` if any key has.
   */
  async #sampledKeys(id: Uint8Array): Promise<string[]> {
    const [all, at] = [this.#rangeOf({}), this.storedKey(id)];
    const halves = [
      intersectRanges(all, { start: undefined, end: at }),
      intersectRanges(all, { start: at, end: undefined }),
    ];
    const keys: string[] = [];
    for (const range of halves.filter((half) => !isEmptyRange(half))) {
      for (const reverse of [false, true]) {
        for (const { key } of await firstRows(this.#store, { ...boundsOf(range), reverse, limit: SAMPLED_KEYS })) {
          const shown = this.#decodedKey(key);
          if (shown !== undefined) keys.push(Buffer.from(shown).toString());
        }
      }
    }
    return keys;
  }

  /**
   * Returns the id that the fields of a new row give, or undefined if the collection has no key from fields. `content`
   * is the value as the user has written it. @throws NokvError NOKV_INVALID
   */
  derivedId(content: Uint8Array): Uint8Array | undefined {
    const keys = this.#defined?.keys;
    if (keys?.ownKey === undefined) return undefined;
    const row = keys.format.valueFrom(this.view.storedValue(content, Buffer.from('"(new)"')), undefined);
    return this.idOf({ key: keys.format.pooledKeyOf(keys.ownKey.of(row)) });
  }

  /** Returns the id of a key that is written as on the command line. @throws NokvError NOKV_INVALID */
  parseKey(text: string): Uint8Array {
    return this.idOf({ key: this.view.storedKey(this.#shownKey(text)) });
  }

  #shownKey(text: string): Uint8Array {
    return parseText(text, this.view.isKeyJson ? 'json' : 'escaped');
  }

  keyText(row: Pick<StoredRow, 'key'>): string {
    return this.decodedKeyText(row) ?? readableKey(this.idOf(row));
  }

  /** Returns undefined for a key that does not have the encoding of the place. */
  decodedKeyText({ key }: Pick<StoredRow, 'key'>): string | undefined {
    const shown = this.#decodedKey(key);
    return shown && (this.view.isKeyJson ? jsonKeyText(shown) : readableKey(shown));
  }

  #decodedKey(key: Uint8Array): Uint8Array | undefined {
    try {
      return this.view.shownRow({ key, value: key, expiresAt: 0 }, true).key;
    } catch {
      return undefined;
    }
  }

  show(row: StoredRow): Promise<ShownValue> {
    return Promise.resolve(this.shownValue(row));
  }

  shownValue(row: StoredRow): ShownValue {
    const { value } = row;
    const { valueEncoding } = this.info;
    if (this.#prefix.length === 0 && isHead(value)) {
      const notice = `This is a Redis ${typeOfValue(value)}; see it under Redis, database 0`;
      return { form: 'bytes', content: value, notice };
    }
    if (value.length > VALUE_BYTES_MAX) return tooLarge(value);
    if (!this.view.isValueJson) return plainValue(value);
    try {
      const content = this.view.shownRow(row, false).value;
      return { form: valueEncoding === 'json' ? 'json' : 'tagged', content };
    } catch {
      const part = this.decodedKeyText(row) === undefined ? 'key' : 'value';
      const notice = `The ${part} cannot be decoded as ${this.info[`${part}Encoding`]}`;
      return { ...plainValue(value), notice };
    }
  }

  exportLine(row: StoredRow): Promise<string> {
    return Promise.resolve(encodeRow(this.view.shownRow(row, false)));
  }
}

/**
 * @throws NokvError NOKV_INVALID for a bad name, and for a part of a defined collection, through which an edit would
 * bypass its indexes
 */
function checkPath(path: Place['path']): void {
  grantedKeysOf({ collection: path });
  if (!path.slice(1).some(isInternalName)) return;
  throw new NokvError('NOKV_INVALID', 'Cannot open a part of a defined collection', {
    hint: 'Select the collection itself',
  });
}
