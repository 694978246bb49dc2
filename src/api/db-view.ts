/**
 * A view of a database or of one collection that encodes and decodes keys and values. All views delegate to the same byte-level
 * database, so batches and transactions that span several views are atomic.
 */
import type { Watch } from '../base/rows/change.js';
import { ClosedError, rangeError } from '../base/errors.js';
import { assert } from '../base/assert.js';
import type { AtomicOperator } from '../base/rows/row-update.js';
import {
  type CallOptions,
  collectionFormat,
  ENCODING_NAMES,
  plainOptions,
  rangeOptions,
  storedOperations,
  storedRange,
} from '../encoding/call-options.js';
import { behindName, innerPrefix, nameAt } from '../encoding/collection-prefix.js';
import { UsedFormats } from '../encoding/conflict-key.js';
import { DecodedWatch } from '../encoding/decoded-watch.js';
import type { EncodingOptions, RowFormat } from '../encoding/row-format.js';
import type { Db as EngineDb } from '../engine/db.js';
import { estimateRange, type RangeEstimate } from '../engine/read/range-estimate.js';
import { begun } from '../engine/read/read-view.js';
import {
  type BatchInput,
  checkNames,
  familyOf,
  isConditional,
  NAMES,
  rangeOf,
  rejectedWith,
  type WriteOptions,
} from '../engine/requests.js';
import type { Snapshot } from '../engine/read/snapshot.js';
import type { BeginOptions } from '../engine/txn/oracle.js';
import type { TransactionOptions } from '../engine/txn/run.js';
import type { Transaction, TransactionParts } from '../engine/txn/transaction.js';
import type { KeyVersion } from '../engine/txn/versions.js';
import { define } from '../indexes/define.js';
import type { IndexHost } from '../indexes/host.js';
import { listedNames, mustBePlain, notACollection } from '../indexes/layout.js';
import type { DefineOptions } from '../indexes/types.js';
import { LockElection } from '../locks/election.js';
import type { LockHost } from '../locks/host.js';
import { acquireLock, tryAcquireLock } from '../locks/lock.js';
import type { Election, Lock, LockOptions } from '../locks/types.js';
import { clear, type ClearOptions } from './clear.js';
import { count, type CountOptions } from './count.js';
import { indexHostOf } from './index-host.js';
import { lockHostOf } from './lock-host.js';
import { RowView } from './row-view.js';
import { ByteTransaction, type Place, TransactionView } from './transaction.js';

/** The database under a view, or the stand-in of a shared handle (handle-scope.ts). */
type ViewedDb = EngineDb & { watch(options: object): Watch };
type Body = (transaction: TransactionView) => unknown;
type Version = Omit<KeyVersion, 'value'> & { readonly value: unknown };

export class DbView extends RowView<ViewedDb> implements Place {
  mustBeOf(parts: TransactionParts): void {
    if (this.rows.parts === parts) return;
    // A closed handle of a shared database has its own copy of the parts.
    if (this.rows.parts.reader === parts.reader) throw new ClosedError('use collection');
    throw rangeError('Cannot use collection: it belongs to another database');
  }

  override put(key: unknown, value: unknown, options?: CallOptions): Promise<void> {
    return promised(() => this.#naming(super.put(key, value, options), options));
  }

  protected override atomic(
    type: AtomicOperator,
    key: unknown,
    operand: number,
    options: CallOptions | undefined,
  ): unknown {
    return promised(() => super.atomic(type, key, operand, options));
  }

  override del(key: unknown, options?: CallOptions): Promise<void> {
    return promised(() => this.#naming(super.del(key, options), options));
  }

  /** Makes the error of a conditional write name the decoded key. Other writes keep the promise that their write group shares. */
  #naming(write: unknown, options: CallOptions | undefined): unknown {
    if (typeof options !== 'object' || options === null || !isConditional(options as object))
      return write;
    return new UsedFormats().add(this.formatOf(options)).naming(write as Promise<void>);
  }

  override deleteRange(start: unknown, end: unknown, options?: CallOptions): Promise<void> {
    return promised(() => super.deleteRange(start, end, options));
  }

  clear(range?: object, options?: ClearOptions): Promise<void> {
    return clear(this.rows, this.format, range, options);
  }

  estimate(range?: object): RangeEstimate {
    return estimate(this.rows, this.format, range);
  }

  count(range?: object, options?: CountOptions): Promise<number> {
    return count(this.rows, this.format, range, options);
  }

  /** An operation with `in` applies to that collection. Any other applies to this view, with the encodings in `options`. */
  batch(operations: readonly unknown[], options?: WriteOptions & CallOptions): Promise<void> {
    return promised(() => {
      const formatIn = (place: unknown): RowFormat => {
        if (!(place instanceof DbView)) throw notACollection(place);
        place.mustBeOf(this.rows.parts);
        return place.format;
      };
      const used = new UsedFormats();
      const stored = storedOperations(operations, this.formatOf(options), formatIn, used);
      return used.naming(this.rows.batch(stored as BatchInput[], plainOptions(options)));
    });
  }

  watch(options?: CallOptions): DecodedWatch {
    const format = this.formatOf(options);
    return new DecodedWatch(this.rows.watch(rangeOptions(format, options)), format);
  }

  versions(key: unknown, options?: CallOptions): Generator<Version, void, void> {
    const format = this.formatOf(options);
    const versions = this.rows.versions(format.keyOf(key), plainOptions(options));
    return begun(decodedVersions(versions, format, key));
  }

  snapshot(): Snapshot {
    return this.rows.snapshot();
  }

  begin(options?: BeginOptions): TransactionView {
    return this.#viewOf(this.rows.begin(options));
  }

  #viewOf(transaction: Transaction): TransactionView {
    assert(transaction instanceof ByteTransaction, 'db-view: EncodedDb begins ByteTransactions');
    return new TransactionView(transaction, this.format);
  }

  transaction(fn: Body, options?: TransactionOptions): Promise<unknown> {
    return this.rows.transaction(this.#bodyOf(fn), options);
  }

  update(fn: Body, options?: TransactionOptions): Promise<unknown> {
    return this.rows.update(this.#bodyOf(fn), options);
  }

  view(fn: Body, options?: BeginOptions): unknown {
    return this.rows.view(this.#bodyOf(fn), options);
  }

  /** Wraps `fn` so that it receives a view. If `fn` is not a function, it is passed on for the engine to reject. */
  #bodyOf(fn: Body): (transaction: Transaction) => unknown {
    if (typeof fn !== 'function') return fn;
    return (transaction) => fn(this.#viewOf(transaction));
  }

  lock(name: string, options?: LockOptions): Promise<Lock<TransactionView>> {
    return acquireLock(this.#locks, name, options);
  }

  tryLock(name: string, options?: LockOptions): Promise<Lock<TransactionView> | undefined> {
    return tryAcquireLock(this.#locks, name, options);
  }

  election(name: string): Election<TransactionView> {
    return new LockElection(this.#locks, name);
  }

  get #locks(): LockHost<TransactionView> {
    return lockHostOf(this.rows, this.format.prefix, (transaction) => this.#viewOf(transaction));
  }

  collection(name: string, options: EncodingOptions = {}): CollectionView {
    checkNames(options, ENCODING_NAMES);
    const format = collectionFormat(this.format, name, options);
    mustBePlain(this.rows, format.prefix, name);
    return new CollectionView(this.rows, format, name);
  }

  async define(name: string, options: DefineOptions): Promise<unknown> {
    return define(this.indexHost, name, options);
  }

  /** @internal */
  get indexHost(): IndexHost {
    return indexHostOf(this.rows, this.format.prefix, (format) => new DbView(this.rows, format));
  }

  /** Returns the names of the non-empty collections directly inside this view. Reads one or two rows of each. */
  collections(): string[] {
    const base = innerPrefix(this.format.prefix);
    const names: string[] = [];
    const iterator = this.rows.iterator({ prefix: base });
    try {
      let isRow = iterator.first();
      while (isRow) {
        const name = nameAt(iterator.key, base.length);
        if (name !== undefined) names.push(name);
        isRow = name === undefined ? iterator.next() : iterator.seek(behindName(base, name));
      }
    } finally {
      iterator.close();
    }
    return listedNames(this.format.prefix, names);
  }
}

export class CollectionView extends DbView {
  readonly name: string;

  constructor(rows: ViewedDb, format: RowFormat, name: string) {
    super(rows, format);
    this.name = name;
  }
}

/** Runs `call` and turns a synchronous exception into a rejection. */
function promised(call: () => unknown): Promise<void> {
  try {
    return call() as Promise<void>;
  } catch (error) {
    return rejectedWith(error);
  }
}

function* decodedVersions(
  versions: Generator<KeyVersion, void, void>,
  format: RowFormat,
  key: unknown,
): Generator<Version | undefined, void, void> {
  try {
    yield undefined;
    for (const version of versions) {
      const { value } = version;
      yield { ...version, value: value === undefined ? value : format.valueFrom(value, key) };
    }
  } finally {
    versions.return();
  }
}

/** Approximates the size of a range without reading rows. `format` encodes its bounds. @throws TypeError, RangeError, ClosedError */
function estimate(db: EngineDb, format: RowFormat, given: object = {}): RangeEstimate {
  db.parts.core.member?.catchUp();
  const state = db.parts.state();
  if (state === undefined) throw new ClosedError('estimate');
  const range = storedRange(format, given);
  return estimateRange(state, rangeOf(familyOf(range, NAMES.range), range));
}
