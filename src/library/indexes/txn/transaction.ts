/** The view of a transaction on a defined collection. The state that all views share is in scope.ts. */

import { rejectedWith } from '../../../base/arguments/checks.js';
import { checkNames } from '../../../base/arguments/option-names.js';
import type { PutOptions, RowEntry } from '../../../base/arguments/types.js';
import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { retriesOf } from '../../../engine/concurrency/attempts.js';
import { modifyInTransaction } from '../../../engine/concurrency/modify-in-transaction.js';
import { type ModifyOptions, modifyRow } from '../../../engine/concurrency/modify.js';
import { isFieldQuery } from '../../queries/find.js';
import { countRows, type ListedView } from '../../queries/key-lists.js';
import { DeferredScan } from '../cluster/deferred-scan.js';
import type { CollectionKeys } from '../collection-keys.js';
import { copied } from '../copied-argument.js';
import type { DecodedReads, RunOptions } from '../host.js';
import { checkEachKey, checkKey, checkRange, refusedRead } from '../key-arguments.js';
import { countByFields, findByFields, type QueriedPlace } from '../where/field-queries.js';
import { afterEarlierWrites } from '../write/collection-writes.js';
import { insertOf } from '../write/insert.js';
import { modifiedRow } from '../write/modify.js';
import { DELETED, rangeWriteOf, type Write, WRITE_NAMES, writeOf } from '../write/writes.js';
import { checkedReads } from './checked-reads.js';
import { Scope } from './scope.js';

/** What a transaction needs of a defined collection. */
export interface DefinedPlace {
  readonly isDefined: true;
  readonly keys: CollectionKeys;
  /** The rows as a plain collection, for reading. */
  readonly rows: object;
  /** The class of the views of transactions, which has a property for each declared index. */
  readonly View: typeof DefinedTransactionView;
}

type Body<T> = (transaction: DefinedTransactionView) => T;

/**
 * Runs the `transaction` of a defined collection, which is serializable and begins after the writes that were called
 * before it. `isConfined` promises that `fn` uses no other collection.
 */
export function transact<T>(
  place: DefinedPlace,
  fn: Body<Awaitable<T>>,
  options: RunOptions & { readonly retries: number },
  isConfined = false,
): Promise<T> {
  const { keys } = place;
  return afterEarlierWrites(keys, { retries: options.retries, isConfined }, (clearing) =>
    keys.transaction((transaction) => {
      const scope = Scope.of(keys.host, transaction);
      scope.clearingAtCall = clearing;
      // The reads that the function has not awaited end before the commit begins.
      return Promise.resolve(fn(new place.View(scope, place))).then((value) =>
        transaction.isOpen ? andThen(scope.flush(), () => value) : value,
      );
    }, options),
  );
}

/**
 * Runs the `modify` of a defined collection on a cluster, which needs fewer round trips than a general transaction. It
 * does not wait for the writes of other collections, and it reads the definition together with the row.
 */
export function modifyOnCluster(
  place: DefinedPlace,
  given: unknown,
  fn: (value: unknown) => unknown,
  options: ModifyOptions | undefined,
): Promise<unknown> {
  const key = copied(given);
  return modifyRow<DefinedTransactionView>(
    (body, run) => transact(place, body, { ...run, retries: retriesOf(run.retries) }, true),
    {
      ...modifiedRow(place.keys, key),
      read: (view) => DefinedTransactionView.readAhead(view, key),
    },
    fn,
    options,
  );
}

/** The view of a transaction on one defined collection. Programs see it as `DefinedTransaction`. */
export class DefinedTransactionView {
  readonly #scope: Scope;
  readonly #keys: CollectionKeys;
  readonly #view: DecodedReads;

  constructor(scope: Scope, { keys, rows }: DefinedPlace) {
    this.#scope = scope;
    this.#keys = keys;
    const view = scope.host.viewIn(scope.transaction, rows);
    this.#view = scope.host.isEmbedded ? view : checkedReads(scope, keys, view);
  }

  /** See `Scope.readAhead`. */
  static readAhead(view: DefinedTransactionView, key: unknown): Promise<RowEntry | undefined> {
    return view.#scope.readAhead(view.#keys, view.#keys.format.pooledKeyOf(key));
  }

  get isOpen(): boolean {
    return this.#scope.transaction.isOpen;
  }

  in(place: unknown): unknown {
    return this.#scope.host.viewIn(this.#scope.transaction, place);
  }

  get(key: unknown, options?: object): unknown {
    return refusedRead(this.#keys, checkKey, key, options) ?? this.#read('get', key, options);
  }

  getEntry(key: unknown, options?: object): unknown {
    return refusedRead(this.#keys, checkKey, key, options) ?? this.#read('getEntry', key, options);
  }

  getMany(keys: unknown, options?: object): unknown {
    return refusedRead(this.#keys, checkEachKey, keys, options) ?? this.#read('getMany', keys, options);
  }

  async getAsync(key: unknown, options?: object): Promise<unknown> {
    checkKey(this.#keys, key, options);
    return await this.#read('getAsync', key, options);
  }

  async getManyAsync(keys: unknown, options?: object): Promise<unknown> {
    checkEachKey(this.#keys, keys, options);
    return await this.#read('getManyAsync', keys, options);
  }

  has(key: unknown, options?: object): unknown {
    return refusedRead(this.#keys, checkKey, key, options) ?? this.#read('has', key, options);
  }

  page(options: unknown): unknown {
    return refusedRead(this.#keys, checkRange, options) ?? this.#read('page', options);
  }

  async find(options?: object): Promise<unknown> {
    if (isFieldQuery(options)) return findByFields(this.#queried, options);
    checkRange(this.#keys, options);
    return await this.#read('find', options);
  }

  async count(range: object = {}, options: object = {}): Promise<number> {
    const count = async (plain: object): Promise<number> =>
      this.#scope.readRows((own) => countRows(this.#rows as DecodedReads & ListedView, own, options), plain);
    if (isFieldQuery(range)) return countByFields(this.#queried, range, options, count);
    checkRange(this.#keys, range);
    return count(range);
  }

  get #queried(): QueriedPlace {
    return { keys: this.#keys, scope: this.#scope, find: async (options) => await this.#read('find', options) };
  }

  scan(options?: object): ReturnType<DecodedReads['scan']> {
    checkRange(this.#keys, options);
    const scan = this.#scope.readRows((own) => this.#rows.scan(own), options);
    return scan instanceof Promise ? new DeferredScan(scan) : scan;
  }

  #read(call: Exclude<keyof DecodedReads, 'scan' | 'format'>, ...args: unknown[]): unknown {
    return this.#scope.readRows((...own) => this.#rows[call](...own), ...args);
  }

  /** An embedded transaction checks the definition before its first read. On a cluster, the view does that. */
  get #rows(): DecodedReads {
    if (this.#scope.host.isEmbedded) void this.#scope.checkRows(this.#keys);
    return this.#view;
  }

  put(key: unknown, value: unknown, options?: PutOptions): void {
    this.#put(writeOf(this.#keys, key, value, options, WRITE_NAMES.transactionPut));
  }

  insert(given: unknown, options: PutOptions = {}): unknown {
    const { write, row } = insertOf(this.#keys, given, options, WRITE_NAMES.transactionInsert);
    this.#put(write);
    return row;
  }

  #put(write: Write): void {
    const keys = this.#keys;
    const ttlMs = write.expiry?.ttlMs;
    if (ttlMs === undefined || !keys.host.isEmbedded) return this.#scope.write(keys, write);
    // In an embedded transaction, a TTL starts at the put.
    this.#scope.write(keys, {
      ...write,
      expiry: { expiresAt: keys.host.env.clock.nowMs() + ttlMs },
    });
  }

  modify(key: unknown, fn: (value: unknown) => unknown, options?: object): unknown {
    const [scope, keys] = [this.#scope, this.#keys];
    try {
      const stored = keys.format.pooledKeyOf(key);
      const id = stored.toString('latin1');
      const row = { id, ownWrite: () => scope.ownWrite(stored, id), ...modifiedRow(keys, key) };
      return modifyInTransaction(scope.transaction, this, row, fn, options);
    } catch (error) {
      if (keys.host.isEmbedded) throw error;
      return rejectedWith(error);
    }
  }

  del(key: unknown, options?: object): void {
    this.#scope.write(this.#keys, writeOf(this.#keys, key, DELETED, options, WRITE_NAMES.transactionDel));
  }

  deleteRange(start: unknown, end: unknown, options: object = {}): void {
    checkNames(options, WRITE_NAMES.transactionDel);
    this.#scope.write(this.#keys, rangeWriteOf(this.#keys, start, end));
  }

  savepoint(): object {
    return this.#scope.transaction.savepoint();
  }

  rollbackTo(savepoint: object): void {
    this.#scope.transaction.rollbackTo(savepoint);
  }

  onCommit(callback: () => void): void {
    this.#scope.transaction.onCommit(callback);
  }

  onRollback(callback: (reason: object) => void): void {
    this.#scope.transaction.onRollback(callback);
  }

  commit(options?: object): Promise<void> {
    return this.#scope.transaction.commit(options);
  }

  rollback(): void {
    this.#scope.transaction.rollback();
  }

  [Symbol.dispose](): void {
    if (this.isOpen) this.rollback();
  }
}
