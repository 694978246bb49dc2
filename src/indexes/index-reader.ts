/** The reads of one index. Programs see it as `Index`. Every read checks the definition, and compares each entry with its row. */
import { compareArrays } from '../base/bytes/bytes.js';
import { typeError } from '../base/errors.js';
import { endOf, isPrefixEnd, prefixIn } from '../base/prefix-end.js';
import { encodeOrdered } from '../encoding/ordered.js';
import { checkNames, type RowEntry } from '../engine/requests.js';
import { encodeCursor } from '../paging/cursor.js';
import { planPage } from '../paging/page-plan.js';
import type { Page } from '../paging/types.js';
import { andThen, type Awaitable } from './awaitable.js';
import { type CollectionKeys, joined, type LiveIndex } from './collection-keys.js';
import { copied } from './copied-argument.js';
import { type IndexShape, isSameShape } from './definition.js';
import { entryKeyOf, isIndexable } from './entries.js';
import type { ByteRange, ByteReads, ByteRow } from './host.js';
import { contradiction, missingIndex, unreadableIndex } from './index-errors.js';

type Row = Page<unknown, unknown>['rows'][number];

const BOUNDS = ['prefix', 'gte', 'gt', 'lte', 'lt'] as const;
const PAGE_NAMES: ReadonlySet<string> = new Set([...BOUNDS, 'reverse', 'limit', 'cursor']);

export class IndexReader implements IndexShape {
  readonly name: string;
  readonly fields: readonly string[];
  readonly unique: boolean;
  readonly keys: CollectionKeys;
  /** The stored index, as a read has last found it ready. */
  #known: LiveIndex | undefined;

  constructor(keys: CollectionKeys, { name, fields, unique }: IndexShape) {
    this.name = name;
    this.fields = Object.freeze([...fields]);
    this.unique = unique;
    this.keys = keys;
  }

  /** Keeps a logger from walking into the memory of the database. */
  toJSON(): IndexShape {
    return { name: this.name, fields: this.fields, unique: this.unique };
  }

  get(fields: unknown): Awaitable<Row | undefined> {
    return this.keys.host.isEmbedded ? this.#get(fields) : this.#getLater(fields);
  }

  async #getLater(fields: unknown): Promise<Row | undefined> {
    return this.#get(copied(fields));
  }

  /**
   * A lookup of a claim needs no snapshot. A row that has the fields proves a hit. An absent claim proves a miss if the index was ready
   * under the same id before and after the read, because an index never becomes ready twice under one id.
   */
  #get(given: unknown): Awaitable<Row | undefined> {
    const fields = this.#tupleOf(given, true);
    const index = this.#known;
    if (index?.unique !== true || fields.includes(null)) return this.#getAtSnapshot(fields);
    const { store, isEmbedded } = this.keys.host;
    const claim = joined(index.prefix, this.#encoded(fields));
    if (!isEmbedded) return this.#getClaimLater(index, claim, fields);
    const own = store.get(claim) as Uint8Array | undefined;
    const definition = store.get(this.keys.definitionKey) as Uint8Array | undefined;
    if (this.#ready(definition).id !== index.id) return this.#getAtSnapshot(fields);
    if (own === undefined) return undefined;
    const stored = this.keys.rowKey(own);
    const value = store.get(stored) as Uint8Array | undefined;
    return (
      this.#rowOf(index, { key: claim, value: own }, stored, value) ?? this.#getAtSnapshot(fields)
    );
  }

  async #getClaimLater(
    index: LiveIndex,
    claim: Uint8Array,
    fields: unknown,
  ): Promise<Row | undefined> {
    const { keys } = this;
    const { store } = keys.host;
    const own = await store.get(claim);
    const stored = own && keys.rowKey(own);
    const [definition, value] = await Promise.all([
      store.get(keys.definitionKey),
      stored && store.get(stored),
    ]);
    if (this.#ready(definition).id !== index.id) return this.#getAtSnapshot(fields);
    if (own === undefined || stored === undefined) return undefined;
    return (
      this.#rowOf(index, { key: claim, value: own }, stored, value) ?? this.#getAtSnapshot(fields)
    );
  }

  #getAtSnapshot(fields: unknown): Awaitable<Row | undefined> {
    return this.keys.host.store.view((transaction) => this.getIn(transaction, fields));
  }

  page(options?: unknown): Awaitable<Page<unknown, unknown>> {
    const { store, isEmbedded } = this.keys.host;
    const own = isEmbedded ? options : copied(options);
    return store.view((transaction) => this.pageIn(transaction, own));
  }

  /** The page is empty but has a cursor if its only entry has outlived its row. */
  getIn(reads: ByteReads, fields: unknown, after?: string): Awaitable<Row | undefined> {
    const prefix = this.#tupleOf(fields, true);
    return andThen(this.pageIn(reads, { prefix, limit: 1, cursor: after }), ({ rows, cursor }) =>
      rows.length > 0 || cursor === undefined ? rows[0] : this.getIn(reads, fields, cursor),
    );
  }

  pageIn(reads: ByteReads, given: unknown = {}): Awaitable<Page<unknown, unknown>> {
    const options = this.#pageOptionsOf(given as object);
    return andThen(reads.get(this.keys.definitionKey), (definition) => {
      const index = this.#ready(definition);
      const plan = planPage(index.format, options);
      const scan = reads.scan(plan.scan as ByteRange);
      // The end of the transaction closes the scan if this read fails.
      return andThen(scan.take(plan.limit + 1), (found) => {
        scan.close();
        const entries = found.slice(0, plan.limit);
        const last = found.length > plan.limit ? entries.at(-1) : undefined;
        const cursor = last && encodeCursor(plan, last.key);
        return andThen(this.#rowsOf(reads, index, entries), (rows) => ({ rows, cursor }));
      });
    });
  }

  #rowsOf(reads: ByteReads, index: LiveIndex, entries: readonly ByteRow[]): Awaitable<Row[]> {
    const stored = entries.map(({ value }) => this.keys.rowKey(value));
    return andThen(reads.getMany(stored), (values) => {
      const rows: Row[] = [];
      entries.forEach((entry, i) => {
        const row = this.#rowOf(index, entry, stored[i] as Uint8Array, values[i]);
        if (row !== undefined) rows.push(row);
        else if (!mayOutliveRow(reads, entry))
          throw contradiction(this.keys, this.name, stored[i] as Uint8Array);
      });
      return rows;
    });
  }

  /** Decodes the row that an entry names. Returns undefined if the row is absent, or would have another entry. */
  #rowOf(
    index: LiveIndex,
    entry: ByteRow,
    stored: Uint8Array,
    bytes: Uint8Array | undefined,
  ): Row | undefined {
    if (bytes === undefined) return undefined;
    const { format } = this.keys;
    const key = format.keyFromPart(stored, stored.length);
    const value = format.valueFrom(bytes, key);
    const expected = entryKeyOf(index, entry.value, value);
    return expected !== undefined && compareArrays(expected, entry.key) === 0
      ? { key, value }
      : undefined;
  }

  /** @throws NokvError unless the definition has this index in the state `ready` */
  #ready(definition: Uint8Array | undefined): LiveIndex {
    const indexes = this.keys.indexesOf(definition);
    if (this.#known !== undefined && indexes.includes(this.#known)) return this.#known;
    const index = indexes.find(({ name }) => name === this.name);
    if (index === undefined || !isSameShape(index, this)) throw missingIndex(this.keys, this.name);
    if (index.state !== 'ready') throw unreadableIndex(this.keys, index);
    return (this.#known = index);
  }

  /** The key of an entry may continue after its fields, so `lte` and `gt` must lie behind all keys that begin with their tuple. */
  #pageOptionsOf(given: object): object {
    checkNames(given, PAGE_NAMES);
    const options: Record<string, unknown> = { ...given };
    for (const name of BOUNDS) {
      const bound = options[name];
      if (bound === undefined) continue;
      const isEnd = name !== 'prefix' && isPrefixEnd(bound);
      const tuple = [...this.#tupleOf(isEnd ? prefixIn(bound) : bound, false)];
      options[name] = isEnd || name === 'lte' || name === 'gt' ? endOf(tuple) : tuple;
    }
    return options;
  }

  /** Checks the values of a lookup, or those of a bound, which may omit the last fields. @throws TypeError */
  #tupleOf(given: unknown, isWhole: boolean): readonly unknown[] {
    const { fields } = this;
    if (
      !Array.isArray(given) ||
      given.length > fields.length ||
      (isWhole && given.length < fields.length)
    ) {
      const which = isWhole ? 'values' : 'leading values';
      throw typeError(
        `Cannot read index "${this.name}": pass an array with the ${which} of ${fields.join(', ')}`,
      );
    }
    const isJson = this.keys.encodings.valueEncoding === 'json';
    for (let i = 0; i < given.length; i++) {
      const reason = whyNoFieldValue(given[i], isJson);
      if (reason !== undefined)
        throw typeError(
          `Cannot read index "${this.name}": the value for "${fields[i] as string}" ${reason}`,
        );
    }
    return given as unknown[];
  }

  #encoded(fields: readonly unknown[]): Uint8Array {
    try {
      return encodeOrdered(fields);
    } catch (cause) {
      throw typeError(
        `Cannot read index "${this.name}" with this tuple: ${(cause as Error).message}`,
        { cause },
      );
    }
  }
}

/**
 * True for an entry with an expiry time. A writer that replaces an expired row does not delete its entries, and they can be visible again
 * after the clock of an embedded database is set back. In a cluster, one region may see them expire later than another sees the row expire.
 */
function mayOutliveRow(reads: ByteReads, { key, expiresAt }: ByteRow): boolean {
  // Only the rows of an embedded scan lack the expiry time, so this read is synchronous.
  return (expiresAt ?? (reads.getEntry(key) as RowEntry | undefined)?.expiresAt ?? 0) > 0;
}

/** A lookup of a value that no row can hold would silently find nothing. */
function whyNoFieldValue(value: unknown, isJson: boolean): string | undefined {
  if (value === undefined) return 'is undefined; pass null to find the rows without that field';
  if (!isIndexable(value)) return 'is an array or an object';
  if (isJson && (typeof value === 'bigint' || (typeof value === 'object' && value !== null)))
    return 'has a type that JSON does not store; pass a date as its toISOString()';
  return undefined;
}
