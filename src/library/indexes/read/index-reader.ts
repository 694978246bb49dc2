/**
 * The reads of one index. Programs see it as `Index`. Every read checks the definition, and compares each entry with
 * its row.
 */

import { isDate } from 'node:util/types';
import { checkNames } from '../../../base/arguments/option-names.js';
import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { detach } from '../../../base/bytes/bytes.js';
import { typeError } from '../../../base/errors.js';
import { KeyWriter } from '../../encoding/key-writer.js';
import { encodeCursor } from '../../queries/cursor.js';
import { countIn, countSearchOf, findIn, type Search, searchOf } from '../../queries/find.js';
import { planPage } from '../../queries/page-plan.js';
import type { Page } from '../../queries/page-types.js';
import { handled } from '../cluster/deferred-scan.js';
import { type CollectionKeys, joined, type LiveIndex } from '../collection-keys.js';
import { copied } from '../copied-argument.js';
import { folded } from '../format/case-folding.js';
import { type IndexShape, isSameShape } from '../format/definition.js';
import { hasEntry, hasFields, writeClaim } from '../format/entries.js';
import { kindOf } from '../format/index-kinds.js';
import { isIndexable } from '../format/row-fields.js';
import type {
  ByteRange,
  ByteReads,
  ByteTransaction,
  DirectReads,
  IndexReads,
  IndexScan,
  JoinedEntry,
} from '../host.js';
import { contradiction, missingIndex, unreadableIndex } from '../index-errors.js';
import { Scope } from '../txn/scope.js';
import { LatestDefinition } from './definition-check.js';
import { type GivenRange, IndexBounds } from './index-bounds.js';
import { IndexLists } from './index-lists.js';
import { type Checks, IndexRange, type Selection } from './index-range.js';
import { joinedEntry, readsAt, readsOf } from './joined-reads.js';

type Row = Page<unknown, unknown>['rows'][number];

export interface IndexPosition {
  /** The key of an entry without the prefix of its index. */
  readonly position: Uint8Array;
  /** The stored key of its row. */
  readonly key: Uint8Array;
}

const BOUNDS = ['prefix', 'gte', 'gt', 'lte', 'lt'] as const;
const namesWith = (...more: string[]): Record<'get' | 'count' | 'scan' | 'page' | 'find', ReadonlySet<string>> => ({
  get: new Set(more),
  count: new Set([...BOUNDS, 'filter', ...more]),
  scan: new Set([...BOUNDS, 'reverse', 'limit', ...more]),
  page: new Set([...BOUNDS, 'reverse', 'limit', 'cursor', ...more]),
  find: new Set([...BOUNDS, 'reverse', 'limit', 'cursor', 'filter', 'maxRead', 'signal', ...more]),
});
const [NAMES, NAMES_IN_TRANSACTION] = [namesWith('snapshot'), namesWith()];
const LIVE_NAMES: ReadonlySet<string> = new Set([...BOUNDS, 'reverse', 'limit', 'filter', 'signal']);

export class IndexReader implements IndexShape {
  readonly name: string;
  readonly fields: readonly string[];
  readonly unique: boolean;
  declare readonly ignoreCase?: readonly string[];
  declare readonly each?: string;
  declare readonly sparse?: boolean;
  readonly keys: CollectionKeys;
  /** The stored index, as a read has last found it ready. */
  #known: LiveIndex | undefined;
  /**
   * The index that a direct read has found ready, by the state of that read. A weak map does not keep old memtables
   * alive.
   */
  readonly #readyIn = new WeakMap<object, { readonly seq: number; readonly index: LiveIndex }>();
  readonly #latest: LatestDefinition;
  /** Holds the claim of the latest lookup. */
  readonly #claim = new KeyWriter();
  readonly #checks: Checks = {
    withIndex: (reads, read, discard) => this.#withIndex(reads, read, discard),
    readyIn: (reads) => this.#readyNow(reads),
    rowOf: (index, entry) => this.#verified(index, entry, this.#decode(entry)),
  };

  constructor(keys: CollectionKeys, shape: IndexShape) {
    const { name, fields, unique } = shape;
    this.name = name;
    this.fields = Object.freeze([...fields]);
    this.unique = unique;
    this.keys = keys;
    this.#latest = new LatestDefinition(keys);
    Object.assign(this, kindOf(shape));
  }

  /** Keeps a logger from walking into the memory of the database. */
  toJSON(): IndexShape {
    return { name: this.name, fields: this.fields, unique: this.unique, ...kindOf(this) };
  }

  get(given: unknown, options?: object): Awaitable<Row | undefined> {
    const { keys } = this;
    const { direct } = keys.host;
    if (direct === undefined) return this.#getLater(given, options);
    const at = this.#readsFor(options);
    if (at !== undefined) return this.getIn(at, given);
    const fields = this.#tupleOf(given, true);
    const reads = direct.read();
    const index = this.#readyNow(reads);
    if (!index.unique) return this.#first(reads, index, fields);
    if (fields.includes(null)) return undefined;
    const claim = this.#claimOf(index, fields);
    const entry = reads.joinOne(claim.bytes, claim.length, keys.format.prefix);
    if (entry === undefined) return undefined;
    const row = this.#decode(entry);
    return row !== undefined && hasFields(index, row.value, fields) ? row : this.#verified(index, entry, row);
  }

  /**
   * A lookup of a claim needs no snapshot. A row that has the fields proves a hit. An absent claim proves a miss if the
   * index was readable under the same id before and after the read, because an index never becomes readable twice under
   * one id of a generation.
   */
  async #getLater(given: unknown, options: object | undefined): Promise<Row | undefined> {
    const fields = this.#tupleOf(copied(given), true);
    const at = this.#readsFor(options);
    if (at !== undefined) return this.getIn(at, fields);
    const { keys } = this;
    const index = this.#known;
    if (index?.unique !== true || fields.includes(null)) return this.#getAtSnapshot(fields);
    const { store } = keys.host;
    const { bytes, length } = this.#claimOf(index, fields);
    const claim = detach(bytes, 0, length);
    const own = await store.get(claim);
    const stored = own && keys.rowKey(own);
    const { definition, values } = await this.#latest.withRows(stored === undefined ? [] : [stored]);
    const { id, generation } = this.#ready(definition);
    if (id !== index.id || generation !== index.generation) return this.#getAtSnapshot(fields);
    if (own === undefined || stored === undefined) return undefined;
    const entry = joinedEntry(store, { key: claim }, stored, values[0]);
    const row = this.#decode(entry);
    return this.#matches(index, entry, row) ? row : this.#getAtSnapshot(fields);
  }

  #getAtSnapshot(fields: unknown): Awaitable<Row | undefined> {
    return this.keys.read((transaction) => this.getIn(transaction, fields));
  }

  page(given: unknown = {}): Awaitable<Page<unknown, unknown>> {
    const { direct } = this.keys.host;
    if (direct === undefined) return this.#pageLater(given);
    // The getters of the options may use the database, so they must run before the direct reads begin.
    const selection = this.#select(given, NAMES.page);
    const { snapshot } = selection;
    if (snapshot !== undefined) return this.#pageAt(readsAt(this.keys.host.store, snapshot), selection);
    const reads = direct.read();
    return this.#page(reads, this.#readyNow(reads), selection);
  }

  async #pageLater(given: unknown): Promise<Page<unknown, unknown>> {
    const selection = this.#select(given, NAMES.page);
    if (selection.snapshot === undefined) return this.keys.read((reads) => this.#pageAt(reads, selection));
    return this.#pageAt(readsAt(this.keys.host.store, selection.snapshot), selection);
  }

  scan(given: unknown = {}): IndexScan {
    return this.#range(given, NAMES.scan).scan();
  }

  async count(given: unknown = {}, options: object = {}): Promise<number> {
    return this.#count(given, options, undefined);
  }

  #count(given: unknown, options: object, scope: Scope | undefined, encoded?: ByteRange): Awaitable<number> {
    const names = (scope === undefined ? NAMES : NAMES_IN_TRANSACTION).count;
    const search = countSearchOf(given as object, options, names);
    if (search.filter === undefined) {
      const { filter: _, ...bounds } = given as { readonly filter?: undefined };
      const range = this.#range(bounds, names, encoded);
      return scope === undefined ? range.count(options) : range.countIn(scope, options);
    }
    const lists = this.#lists(search, encoded);
    return countIn(scope === undefined ? lists.rows() : lists.rowsIn(scope), search);
  }

  async find(given: object = {}): Promise<unknown> {
    const search = searchOf(given, NAMES.find);
    return findIn(this.#lists(search).rows(), search);
  }

  live(given: object = {}): unknown {
    return this.#lists(searchOf(given, LIVE_NAMES)).live();
  }

  /** Like `find`, for the encoded range that the planner of `where` has computed. `scope` is that of a transaction. */
  findWithin(range: ByteRange, given: object, scope: Scope | undefined): Promise<unknown> {
    const search = searchOf(given, NAMES.find);
    const lists = this.#lists(search, range);
    return findIn(scope === undefined ? lists.rows() : lists.rowsIn(scope), search);
  }

  countWithin(range: ByteRange, given: object, options: object, scope: Scope | undefined): Awaitable<number> {
    return this.#count(given, options, scope, range);
  }

  liveWithin(range: ByteRange, given: object): unknown {
    return this.#lists(searchOf(given, LIVE_NAMES), range).live();
  }

  #lists(search: Search, encoded?: ByteRange): IndexLists {
    return new IndexLists(this.keys, this.#checks, search, this.#select(search.page, NAMES.page, encoded));
  }

  /** Implements `LayeredPlace`. */
  joinTransaction(transaction: ByteTransaction, database: object): object {
    const [scope, names] = [Scope.join(this.keys, transaction, database), NAMES_IN_TRANSACTION];
    return {
      get: (fields: unknown, options?: object) =>
        scope.readIndex((own) => {
          if (options !== undefined) checkNames(options, names.get);
          return this.getIn(transaction, own);
        }, fields),
      page: (given: unknown = {}) => scope.readIndex((own) => this.pageIn(transaction, own), given),
      scan: (given: unknown = {}) => this.#range(given, names.scan).scanIn(scope),
      count: async (given: unknown = {}, options: object = {}) => this.#count(given, options, scope),
      find: async (given: object = {}) => {
        const search = searchOf(given, names.find);
        return findIn(this.#lists(search).rowsIn(scope), search);
      },
    };
  }

  #range(given: unknown, names: ReadonlySet<string>, encoded?: ByteRange): IndexRange {
    return new IndexRange(this.keys, this.#select(given, names, encoded), this.#checks);
  }

  /** Returns the reads of the snapshot that the options of a lookup name, if any. */
  #readsFor(options: Pick<Selection, 'snapshot'> | undefined): ByteReads | undefined {
    if (options === undefined) return undefined;
    checkNames(options, NAMES.get);
    const { snapshot } = options;
    return snapshot === undefined ? undefined : readsAt(this.keys.host.store, snapshot);
  }

  getIn(transaction: ByteReads, given: unknown): Awaitable<Row | undefined> {
    const fields = this.#tupleOf(given, true);
    return this.#withIndex(transaction, (index) => {
      if (!index.unique) return this.#first(readsOf(transaction), index, fields);
      // Any number of rows may have null in a field, so the first would be a stranger, such as a user without a token.
      return fields.includes(null) ? undefined : this.#holderIn(transaction, index, fields);
    });
  }

  /**
   * Runs `read` on the index as it is defined in the state of `reads`. On a cluster, it guesses that this is the index
   * that was last seen, and starts while the definition is being read. Neither the result nor the error of the guess
   * counts unless the definition confirms it. `discard` receives a result that does not count.
   */
  #withIndex<T>(
    reads: ByteReads,
    read: (index: LiveIndex) => Awaitable<T>,
    discard?: (result: T) => void,
  ): Awaitable<T> {
    const definition = reads.get(this.keys.definitionKey);
    const guess = this.#known;
    if (!(definition instanceof Promise) || guess === undefined) {
      return andThen(definition, (bytes) => read(this.#ready(bytes)));
    }
    const early = handled((async () => read(guess))());
    return (async () => {
      let index: LiveIndex | undefined;
      try {
        index = this.#ready(await definition);
      } finally {
        if (index !== guess) void handled(early.then(discard));
      }
      return index === guess ? early : read(index);
    })();
  }

  /** Looks up a claim with point reads. Unlike a scan, they need no sorted list of the transaction's writes. */
  #holderIn(transaction: ByteReads, index: LiveIndex, fields: readonly unknown[]): Awaitable<Row | undefined> {
    const { bytes, length } = this.#claimOf(index, fields);
    const key = detach(bytes, 0, length);
    return andThen(transaction.getEntry(key), (claim) => {
      if (claim === undefined) return undefined;
      const stored = this.keys.rowKey(claim.value);
      return andThen(transaction.get(stored), (value) => {
        const entry = joinedEntry(transaction, { key, expiresAt: claim.expiresAt }, stored, value);
        return this.#verified(index, entry, this.#decode(entry));
      });
    });
  }

  pageIn(transaction: ByteReads, given: unknown = {}): Awaitable<Page<unknown, unknown>> {
    return this.#pageAt(transaction, this.#select(given, NAMES_IN_TRANSACTION.page));
  }

  /**
   * Like `pageIn`, for tools that page in both directions. It returns the stored key of each row, and the position of
   * its entry, which a rebuild does not change. The page begins behind the position `after`, and `next` is set if
   * another page follows.
   */
  positionsIn(
    transaction: ByteReads,
    given: object,
    after: Uint8Array | undefined,
  ): Awaitable<{ rows: IndexPosition[]; next: Uint8Array | undefined }> {
    const { bounds, options } = this.#select(given, NAMES_IN_TRANSACTION.scan);
    return this.#withIndex(transaction, (index) => {
      const { format, prefix } = index;
      const cursor = after && encodeCursor(planPage(format, options), joined(prefix, after));
      const plan = planPage(format, { cursor, ...options });
      const rows: IndexPosition[] = [];
      const reading = bounds.join(readsOf(transaction), index, plan, this.keys.format.prefix, (entry) => {
        if (this.#verified(index, entry, this.#decode(entry)) === undefined) return;
        const position = detach(entry.key, prefix.length, entry.keyLength - prefix.length);
        rows.push({ position, key: detach(entry.rowKey, 0, entry.rowKeyLength) });
      });
      return andThen(reading, (last) => ({ rows, next: last?.subarray(prefix.length) }));
    });
  }

  #pageAt(transaction: ByteReads, selection: Selection): Awaitable<Page<unknown, unknown>> {
    return this.#withIndex(transaction, (index) => this.#page(readsOf(transaction), index, selection));
  }

  /**
   * Returns the result of a lookup from a page. A page is empty but has a cursor if its only entry has outlived its
   * row.
   */
  #first(reads: IndexReads, index: LiveIndex, prefix: readonly unknown[], after?: string): Awaitable<Row | undefined> {
    const bounds = new IndexBounds(this, { prefix }, () => prefix);
    const page = this.#page(reads, index, { bounds, options: { limit: 1, cursor: after, ...bounds.range } });
    return andThen(page, ({ rows, cursor }) =>
      rows.length > 0 || cursor === undefined ? rows[0] : this.#first(reads, index, prefix, cursor),
    );
  }

  #page(reads: IndexReads, index: LiveIndex, { bounds, options }: Selection): Awaitable<Page<unknown, unknown>> {
    const plan = planPage(index.format, options);
    const rows: Row[] = [];
    const reading = bounds.join(reads, index, plan, this.keys.format.prefix, (entry) => {
      const row = this.#verified(index, entry, this.#decode(entry));
      if (row !== undefined) rows.push(row);
    });
    return andThen(reading, (last) => ({ rows, cursor: last && encodeCursor(plan, last) }));
  }

  /** Decodes the row that an entry names. Returns undefined if the row is absent. */
  #decode({ rowKey, rowKeyLength, row }: JoinedEntry): Row | undefined {
    if (row === undefined) return undefined;
    const { format } = this.keys;
    const key = format.keyFromPart(rowKey, rowKeyLength);
    return { key, value: format.valueFromPart(row.bytes, row.start, row.length, key) };
  }

  #matches(index: LiveIndex, entry: JoinedEntry, row: Row | undefined): boolean {
    return row !== undefined && hasEntry(index, row.value, entry);
  }

  /**
   * Returns the row if it has the entry, which must come from the same state. An entry with an expiry time may outlive
   * its row, and is then skipped. A writer that replaces an expired row does not delete its entries, and they can be
   * visible again after the clock of an embedded database is set back. In a cluster, one region may see them expire
   * later than another sees the row expire.
   * @throws NokvError if any other entry contradicts its row
   */
  #verified(index: LiveIndex, entry: JoinedEntry, row: Row | undefined): Row | undefined {
    if (this.#matches(index, entry, row)) return row;
    if (entry.expires()) return undefined;
    throw contradiction(this.keys, this.name, detach(entry.rowKey, 0, entry.rowKeyLength));
  }

  /** Like `#ready`, but reads the definition only if the database has changed since the last direct read. */
  #readyNow(reads: DirectReads): LiveIndex {
    const { state, seq } = reads;
    const last = this.#readyIn.get(state);
    if (last?.seq === seq) return last.index;
    const index = this.#ready(reads.get(this.keys.definitionKey));
    this.#readyIn.set(state, { seq, index });
    return index;
  }

  /**
   * @throws NokvError unless the definition has complete entries of this index, which during a rebuild are the previous
   * ones
   */
  #ready(definition: Uint8Array | undefined): LiveIndex {
    const indexes = this.keys.maintainedOf(definition);
    if (this.#known !== undefined && indexes.includes(this.#known)) return this.#known;
    const index = indexes.find(({ name }) => name === this.name);
    if (index === undefined || !isSameShape(index, this)) throw missingIndex(this.keys, this.name);
    const readable = indexes.find(({ name, isReadable }) => isReadable && name === this.name);
    if (readable === undefined) throw unreadableIndex(this.keys, index);
    return (this.#known = readable);
  }

  /** The result shares no memory with the bounds of the caller. `encoded` replaces them. @throws TypeError */
  #select(given: unknown, names: ReadonlySet<string>, encoded?: ByteRange): Selection {
    checkNames(given as object, names);
    const { prefix, gte, gt, lte, lt, snapshot, ...options } = given as GivenRange & Pick<Selection, 'snapshot'>;
    const tupleOf = (bound: unknown): readonly unknown[] => this.#tupleOf(bound, false);
    const hasBigints = this.keys.encodings.valueEncoding !== 'json';
    const bounds =
      encoded === undefined
        ? new IndexBounds(this, { prefix, gte, gt, lte, lt }, tupleOf, hasBigints)
        : new IndexBounds(this, encoded);
    return { bounds, snapshot, options: Object.assign(options, bounds.range) };
  }

  /**
   * Returns the values of a lookup or of a bound as an entry would hold them. A bound may omit the last fields. @throws
   * TypeError
   */
  #tupleOf(given: unknown, isWhole: boolean): readonly unknown[] {
    const { fields } = this;
    if (!Array.isArray(given) || given.length > fields.length || (isWhole && given.length < fields.length)) {
      const which = isWhole ? 'values' : 'leading values';
      throw typeError(`Cannot read index "${this.name}": pass an array with the ${which} of ${fields.join(', ')}`);
    }
    const isJson = this.keys.encodings.valueEncoding === 'json';
    const tuple = [...(given as unknown[])];
    for (let i = 0; i < tuple.length; i++) {
      const value = tuple[i];
      const reason = whyNoFieldValue(value, isJson);
      if (reason !== undefined) {
        throw typeError(`Cannot read index "${this.name}": the value for "${fields[i] as string}" ${reason}`);
      }
      if (isJson && typeof value === 'object' && isDate(value)) tuple[i] = value.toJSON();
      if (this.ignoreCase?.includes(fields[i] as string) === true) tuple[i] = folded(tuple[i]);
    }
    return tuple;
  }

  #claimOf(index: LiveIndex, fields: readonly unknown[]): KeyWriter {
    try {
      writeClaim(this.#claim, index, fields);
      return this.#claim;
    } catch (cause) {
      throw typeError(`Cannot read index "${this.name}" with this tuple: ${(cause as Error).message}`, { cause });
    }
  }
}

/** A lookup of a value that no row can hold would silently find nothing. */
function whyNoFieldValue(value: unknown, isJson: boolean): string | undefined {
  if (value === undefined) return 'is undefined; a missing field counts as null';
  if (!isIndexable(value)) return 'is an array or an object';
  if (isJson && typeof value === 'object' && isDate(value)) {
    return Number.isNaN(value.getTime()) ? 'is an invalid date' : undefined;
  }
  if (isJson && (typeof value === 'bigint' || (typeof value === 'object' && value !== null))) {
    return 'has a type that JSON does not store';
  }
  return undefined;
}
