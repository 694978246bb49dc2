/**
 * A defined collection. Programs see it as `DefinedCollection` (library/types/database.ts). Reads of rows go to a
 * view that checks the definition (read/current-rows.ts).
 */

import { durabilityOf, rejectedWith } from '../../base/arguments/checks.js';
import { checkNames, NAMES } from '../../base/arguments/option-names.js';
import { guardWrites } from '../../base/arguments/stray-writes.js';
import type { PutOptions, WriteOptions } from '../../base/arguments/types.js';
import type { Awaitable } from '../../base/awaitable.js';
import { rangeError, throwAtCaller, typeError } from '../../base/errors.js';
import { forwardMethods } from '../../base/forward-methods.js';
import { INDEX_FIELDS_MAX, INDEX_NAME_BYTES_MAX } from '../../base/limits.js';
import { isUtf8Text } from '../../base/text/utf8.js';
import { checkBody, retriesOf } from '../../engine/concurrency/attempts.js';
import { modifyRow } from '../../engine/concurrency/modify.js';
import { mustBeMeant, rangeToClear } from '../../engine/key-range.js';
import { BYTE_ROWS, storedRange } from '../encoding/call-options.js';
import { isFieldQuery } from '../queries/find.js';
import { liveRows } from '../queries/key-lists.js';
import type { CollectionKeys } from './collection-keys.js';
import type { IndexShape } from './format/definition.js';
import { checkedKind, KIND_OPTIONS } from './format/index-kinds.js';
import type { ByteTransaction, PlainView, RunOptions } from './host.js';
import { explainInsert } from './index-errors.js';
import { checkEachKey, checkKey, checkRange, refusedRead } from './key-arguments.js';
import { drop, ensureIndex, listIndexes, rebuild } from './maintenance/backfill.js';
import { check } from './maintenance/check.js';
import { clearRows, dropCollection } from './maintenance/clear.js';
import { checkStepOptions } from './maintenance/steps.js';
import { currentRows } from './read/current-rows.js';
import { IndexReader } from './read/index-reader.js';
import { Scope } from './txn/scope.js';
import { type DefinedPlace, DefinedTransactionView, modifyOnCluster, transact } from './txn/transaction.js';
import type { CollectionCheck, IndexInfo, IndexOptions, StepOptions } from './types.js';
import { countByFields, findByFields, liveByFields, type QueriedPlace } from './where/field-queries.js';
import { type CollectionWrites, writesOf } from './write/collection-writes.js';
import { insertOf } from './write/insert.js';
import { type BatchCaller, writeMixedBatch } from './write/mixed-batch.js';
import { modifiedRow } from './write/modify.js';
import { batchOf, DELETED, rangeWriteOf, type Write, WRITE_NAMES, writeOf } from './write/writes.js';

const RANGE_NAMES: ReadonlySet<string> = new Set(['prefix', 'gte', 'gt', 'lte', 'lt']);
const TRANSACTION_NAMES: ReadonlySet<string> = new Set(['retries', 'timeoutMs', 'durability']);
const BEGIN_NAMES: ReadonlySet<string> = new Set(['readOnly', 'timeoutMs']);
const VIEW_NAMES: ReadonlySet<string> = new Set(['timeoutMs']);

type Body<T> = (transaction: DefinedTransactionView) => Awaitable<T>;

export class DefinedRows implements DefinedPlace {
  readonly isDefined = true;
  readonly name: string;
  readonly keyEncoding: string;
  readonly valueEncoding: string;
  readonly keys: CollectionKeys;
  View = DefinedTransactionView;
  readonly rows: PlainView;
  /** The plain collection with the same name, which contains the nested collections. */
  readonly #parent: PlainView;
  readonly #queue: CollectionWrites;
  readonly #queried: QueriedPlace;

  static {
    forwardMethods(this, ['collection', 'collections', 'define'], (self) => self.#parent);
    forwardMethods(this, ['lock', 'tryLock', 'election'], (self) => self.#parent.locksFor(self));
    const writes = ['del', 'batch', 'modify', 'clear', 'deleteRange', 'drop', 'dropIndex', 'transaction'] as const;
    guardWrites(this, ['insert', ...writes], (self) => self.keys.host.store.strayWrites);
  }

  constructor(keys: CollectionKeys) {
    this.name = keys.name;
    this.keyEncoding = keys.encodings.keyEncoding;
    this.valueEncoding = keys.encodings.valueEncoding;
    this.keys = keys;
    this.rows = currentRows(keys);
    this.#parent = keys.host.viewOf(BYTE_ROWS.with(keys.encodings, keys.plainPrefix));
    this.#queue = writesOf(keys);
    this.#queried = { keys, scope: undefined, find: (options) => this.rows.find(options) };
  }

  /** Keeps a logger from walking into the memory of the database. */
  toJSON(): object {
    return { name: this.name, ...this.keys.encodings };
  }

  get(key: unknown, options?: object): unknown {
    return refusedRead(this.keys, checkKey, key, options) ?? this.rows.get(key, options);
  }

  getEntry(key: unknown, options?: object): unknown {
    return refusedRead(this.keys, checkKey, key, options) ?? this.rows.getEntry(key, options);
  }

  has(key: unknown, options?: object): unknown {
    return refusedRead(this.keys, checkKey, key, options) ?? this.rows.has(key, options);
  }

  getMany(keys: unknown, options?: object): unknown {
    return refusedRead(this.keys, checkEachKey, keys, options) ?? this.rows.getMany(keys, options);
  }

  async getAsync(key: unknown, options?: object): Promise<unknown> {
    checkKey(this.keys, key, options);
    return await this.rows.getAsync(key, options);
  }

  async getManyAsync(keys: unknown, options?: object): Promise<unknown> {
    checkEachKey(this.keys, keys, options);
    return await this.rows.getManyAsync(keys, options);
  }

  scan(options?: object): unknown {
    checkRange(this.keys, options);
    return this.rows.scan(options);
  }

  page(options?: object): unknown {
    return refusedRead(this.keys, checkRange, options) ?? this.rows.page(options);
  }

  estimate(range?: object): unknown {
    return refusedRead(this.keys, checkRange, range) ?? this.rows.estimate(range);
  }

  watch(options?: object): unknown {
    checkRange(this.keys, options);
    return this.rows.watch(options);
  }

  find(options?: object): unknown {
    try {
      if (isFieldQuery(options)) return findByFields(this.#queried, options);
      checkRange(this.keys, options);
      return this.rows.find(options);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  async count(range?: object, options?: object): Promise<number> {
    const count = (plain: object | undefined): Promise<number> => this.rows.count(plain, options) as Promise<number>;
    if (isFieldQuery(range)) return countByFields(this.#queried, range, options ?? {}, count);
    checkRange(this.keys, range);
    return count(range);
  }

  live(options: object = {}): unknown {
    const live = (plain: object): unknown => liveRows(this.rows.liveHost, () => this.rows, plain);
    if (isFieldQuery(options)) return liveByFields(this.#queried, options, live);
    checkRange(this.keys, options);
    return live(options);
  }

  snapshot(): unknown {
    return this.rows.snapshot();
  }

  put(key: unknown, value: unknown, options?: PutOptions): Promise<void> {
    const refused = this.keys.host.store.strayWrites.refuse('put');
    if (refused !== undefined) return refused;
    try {
      return this.#write([writeOf(this.keys, key, value, options, WRITE_NAMES.put)], options);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  async insert(given: unknown, options: PutOptions = {}): Promise<unknown> {
    const { write, row } = insertOf(this.keys, given, options, WRITE_NAMES.insert);
    try {
      await this.#write([write], options);
    } catch (error) {
      // The owner of a shared database does not know that the write was an insert.
      explainInsert(this.keys, write.key, error);
      throw error;
    }
    return row;
  }

  async modify(key: unknown, fn: (value: unknown) => unknown, options?: object): Promise<unknown> {
    if (!this.keys.host.isEmbedded) return modifyOnCluster(this, key, fn, options);
    const row = modifiedRow(this.keys, key);
    const lone = this.keys.host.direct?.loneAttempt();
    return modifyRow((body, run) => this.transaction(body, run), row, fn, options, lone);
  }

  del(key: unknown, options?: PutOptions): Promise<void> {
    try {
      return this.#write([writeOf(this.keys, key, DELETED, options, WRITE_NAMES.del)], options);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  async batch(operations: readonly unknown[], options: WriteOptions = {}): Promise<void> {
    checkNames(options, NAMES.write);
    await this.#write(batchOf(this.keys, operations), options);
  }

  /** Implements `BatchPlace`. */
  writeBatch(caller: BatchCaller, operations: readonly unknown[], options?: WriteOptions): Promise<void> {
    return writeMixedBatch(caller, operations, options);
  }

  #write(writes: readonly Write[], options: WriteOptions | undefined): Promise<void> {
    if (options !== undefined) durabilityOf(options, 'os');
    return this.#queue.write(this.keys, writes, options?.durability);
  }

  async clear(range: object = {}, options: WriteOptions = {}): Promise<void> {
    checkNames(range, RANGE_NAMES);
    mustBeMeant(range);
    checkRange(this.keys, range);
    checkNames(options, NAMES.write);
    durabilityOf(options, 'os');
    const [stored, own] = [storedRange(this.keys.format, range), { ...options }];
    rangeToClear(stored);
    await this.#queue.clear(this.keys, stored, own, () => clearRows(this.keys, stored, own));
  }

  async deleteRange(start: unknown, end: unknown, options: WriteOptions = {}): Promise<void> {
    checkNames(options, NAMES.write);
    await this.#write([rangeWriteOf(this.keys, start, end)], options);
  }

  async drop(...given: unknown[]): Promise<void> {
    // A caller who passes a name or a key means `dropIndex` or `del`, and must not lose the collection.
    if (given.length > 0) {
      throw typeError('Cannot drop: this call deletes the whole collection, and takes no arguments');
    }
    const { keys } = this;
    await this.#queue.clear(keys, { prefix: keys.format.prefix }, {}, () => dropCollection(keys));
  }

  async transaction<T>(fn: Body<T>, options: RunOptions = {}): Promise<T> {
    checkBody(fn);
    checkNames(options, TRANSACTION_NAMES);
    return transact(this, fn, { ...options, retries: retriesOf(options.retries) });
  }

  update<T>(fn: Body<T>, options?: RunOptions): Promise<T> {
    return this.transaction(fn, { ...options, retries: 0 });
  }

  view<T>(fn: Body<T>, options: RunOptions = {}): unknown {
    checkBody(fn);
    checkNames(options, VIEW_NAMES);
    return this.keys.host.store.view((reads) => fn(this.joinTransaction(reads)), options);
  }

  begin(options: object = {}): DefinedTransactionView {
    checkNames(options, BEGIN_NAMES);
    const { store } = this.keys.host;
    return this.joinTransaction(store.begin({ isolation: 'serializable', ...options }));
  }

  /** Implements `LayeredPlace`. */
  joinTransaction(transaction: ByteTransaction, database = this.keys.host.database): DefinedTransactionView {
    return new this.View(Scope.join(this.keys, transaction, database), this);
  }

  async index(name: string, options: IndexOptions): Promise<IndexReader> {
    if (Array.isArray(options)) {
      throw typeError("Cannot create index: pass its fields as an option, as in { fields: ['email'] }");
    }
    checkStepOptions(options, 'fields', 'unique', ...KIND_OPTIONS);
    const shape = shapeOf(name, options);
    await ensureIndex(this.keys, shape, options).catch(throwAtCaller);
    return new IndexReader(this.keys, shape);
  }

  indexes(): Promise<IndexInfo[]> {
    return listIndexes(this.keys);
  }

  async dropIndex(name: string): Promise<boolean> {
    checkName(name);
    return drop(this.keys, (index) => index.name === name);
  }

  async rebuild(options: StepOptions & { readonly index?: string } = {}): Promise<void> {
    checkStepOptions(options, 'index');
    if (options.index !== undefined) checkName(options.index);
    await rebuild(this.keys, options.index, options).catch(throwAtCaller);
  }

  async check(options: StepOptions = {}): Promise<CollectionCheck> {
    checkStepOptions(options);
    return check(this.keys, options);
  }
}

function checkName(name: string): void {
  if (typeof name !== 'string' || !isUtf8Text(name)) throw typeError('Cannot use index: its name must be a string');
  if (name === '' || Buffer.byteLength(name) > INDEX_NAME_BYTES_MAX) {
    throw rangeError(`Cannot use index: its name must have 1 to ${INDEX_NAME_BYTES_MAX} bytes`);
  }
}

/** @throws TypeError, RangeError */
export function shapeOf(name: string, options: IndexOptions): IndexShape {
  const { fields: given, unique = false } = options;
  checkName(name);
  const what = `Cannot create index "${name}"`;
  if (typeof unique !== 'boolean') throw typeError(`${what}: unique must be true or false`);
  if (!Array.isArray(given)) throw typeError(`${what}: fields must be an array of paths`);
  const fields = Array.from(given, (field: unknown) => {
    if (typeof field === 'string' && !field.split('.').includes('')) return field;
    throw typeError(`${what}: each field must be a path such as "email" or "address.city"`);
  });
  if (fields.length === 0 || fields.length > INDEX_FIELDS_MAX || new Set(fields).size < fields.length) {
    throw rangeError(`${what}: it must have 1 to ${INDEX_FIELDS_MAX} different fields`);
  }
  return { name, fields, unique, ...checkedKind(what, fields, options) };
}
