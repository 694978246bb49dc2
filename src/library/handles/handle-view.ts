/**
 * The view of an embedded database or a cluster client on one key space: its top level or a collection. All views of a
 * database delegate to the same byte-level handle, so batches and transactions that span several views are atomic.
 *
 * Each write first asks `strayWrites` whether to refuse it, and returns that refusal itself (stray-writes.ts).
 *
 * A call that builds on other calls is written here, once for all handles. docs/internals/calls.md lists the steps.
 */

import { isConditional, rejectedWith } from '../../base/arguments/checks.js';
import { checkNames } from '../../base/arguments/option-names.js';
import type { BatchInput, Key, WriteOptions } from '../../base/arguments/types.js';
import type { Watch } from '../../base/rows/change.js';
import { type AtomicOperator, isAtomicOperator } from '../../base/rows/row-update.js';
import { definedPlaceIn, isDefinedPlace } from '../../base/rows/transaction-layer.js';
import { type LoneAttempt, modifyRow } from '../../engine/concurrency/modify.js';
import { mustBeMeant } from '../../engine/key-range.js';
import {
  callFormat,
  type CallOptions,
  collectionFormat,
  ENCODING_NAMES,
  hasFilter,
  isByteCounter,
  isCounter,
  isEncoded,
  isPlaced,
  plainOptions,
  rangeOptions,
  storedOperations,
  storedRange,
} from '../encoding/call-options.js';
import { collectionPrefix } from '../encoding/collection-prefix.js';
import { UsedFormats } from '../encoding/conflict-key.js';
import { DecodedWatch } from '../encoding/decoded-watch.js';
import type { RunningCheck } from '../encoding/encoding-record.js';
import type { EncodingOptions, RowFormat } from '../encoding/row-format.js';
import { define } from '../indexes/define.js';
import type { IndexHost } from '../indexes/host.js';
import type { DefineOptions } from '../indexes/types.js';
import { LockElection } from '../locks/election.js';
import type { LockHost } from '../locks/host.js';
import { acquireLock, tryAcquireLock } from '../locks/lock.js';
import type { Election, Lock, LockOptions } from '../locks/types.js';
import type { LiveHost } from '../queries/feeds.js';
import { countMatches, liveRows } from '../queries/key-lists.js';
import type { ByteHandle, ByteTransaction } from './backend.js';
import { collectionNames } from './collection-names.js';
import type { EncodingGuards } from './encoding-guards.js';
import { plainRow } from './modified-row.js';
import { RootHandle, type RootHost } from './root/root-rows.js';
import { mayTouchShared } from './root/root-writes.js';
import { run } from './root/steps.js';
import { allDone, RowView } from './row-view.js';
import type { TransactionView } from './transaction-view.js';

type Body<X extends ByteTransaction> = (transaction: TransactionView<X>) => unknown;

/** `H` is the type of the byte-level handle, and `X` that of its transactions. */
export abstract class HandleView<H extends ByteHandle<X>, X extends ByteTransaction> extends RowView<H> {
  /** A separate object, because a program may freeze its handle. */
  private readonly cache: { root: RootHandle | undefined } = { root: undefined };

  /** @internal */
  abstract get indexHost(): IndexHost;
  /** @internal */
  abstract get liveHost(): LiveHost;
  /** Returns the calls on stored keys that differ between an embedded database and a cluster. */
  protected abstract rootHost(): RootHost;
  protected abstract lockHost(): LockHost<TransactionView<X>>;
  /** Returns the view of a transaction on the rows of this view. */
  protected abstract viewOf(transaction: X): TransactionView<X>;
  /** Returns the view of a collection inside this one. */
  protected abstract collectionOf(format: RowFormat, name: string): HandleView<H, X>;
  /** Returns the format of a collection. @throws TypeError, RangeError unless `place` is one of the same database */
  protected abstract formatIn(place: unknown): RowFormat;
  /**
   * Resolves when the earlier plain writes of a stored key are visible or have failed. Returns undefined if there are
   * none.
   */
  protected abstract untilWritten(key: Key): Promise<unknown> | undefined;
  /** The guards of the database or client. */
  protected abstract get guards(): EncodingGuards;
  /**
   * Like `writeAfter`, for a batch. `write` must append the given operations to the batch, and start it before it
   * returns.
   */
  protected abstract batchAfter(
    checks: readonly RunningCheck[],
    write: (conditions: readonly BatchInput[]) => Promise<void>,
  ): Promise<void>;
  /** Returns a stand-in for the first transaction of a `modify`. Only an embedded database has this method. */
  protected loneAttempt?(): LoneAttempt;

  protected override get root(): RootHandle {
    return (this.cache.root ??= new RootHandle(this.rows, this.rootHost()));
  }

  override put(key: unknown, value: unknown, options?: CallOptions): Promise<void> {
    try {
      return this.rows.strayWrites.refuse('put') ?? this.naming(super.put(key, value, options), options);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  protected override atomic(
    type: AtomicOperator,
    key: unknown,
    operand: number,
    options: CallOptions | undefined,
  ): unknown {
    try {
      return this.rows.strayWrites.refuse(type) ?? super.atomic(type, key, operand, options);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  override del(key: unknown, options?: CallOptions): Promise<void> {
    try {
      return this.rows.strayWrites.refuse('del') ?? this.naming(super.del(key, options), options);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  /**
   * Makes the error of a conditional write name the decoded key. Other writes keep the promise that their write group
   * shares.
   */
  private naming(write: unknown, options: CallOptions | undefined): Promise<void> {
    const written = write as Promise<void>;
    if (this.isPlainCall(options) || typeof options !== 'object' || options === null) return written;
    return isConditional(options as object) ? new UsedFormats().add(this.formatOf(options)).naming(written) : written;
  }

  override deleteRange(start: unknown, end: unknown, options?: CallOptions): Promise<void> {
    try {
      return this.rows.strayWrites.refuse('deleteRange') ?? (super.deleteRange(start, end, options) as Promise<void>);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  /**
   * An operation with `in` applies to that collection. Any other applies to this view, with the encodings in `options`.
   */
  batch(operations: readonly unknown[], options?: WriteOptions & CallOptions): Promise<void> {
    try {
      if (this.isPlainBatch(operations, options)) return this.rows.batch(operations as BatchInput[], options);
      return this.rows.strayWrites.refuse('batch') ?? this.encodedBatch(operations, options);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  /** True if the backend can take the operations as they are, without a copy or a check of the recorded encodings. */
  private isPlainBatch(operations: readonly unknown[], options: CallOptions | undefined): boolean {
    if (!this.isPlainCall(options) || !Array.isArray(operations) || operations.some(isPlaced)) return false;
    const { isRoot, guard } = this.format;
    return !isRoot || (!operations.some(mayTouchShared) && (guard.counters.isReadable || !operations.some(isCounter)));
  }

  private encodedBatch(operations: readonly unknown[], options: CallOptions | undefined): Promise<void> {
    const used = new UsedFormats();
    let shared: Set<object> | undefined;
    const onRoot = (one: object): void => {
      if (mayTouchShared(one)) (shared ??= new Set()).add(one);
    };
    const encode = (plain: readonly unknown[]): readonly unknown[] =>
      storedOperations(plain, callFormat(this.format, options), (place) => this.formatIn(place), used, onRoot);
    const defined = definedPlaceIn(operations);
    const stored = defined === undefined ? (encode(operations) as BatchInput[]) : [];
    const checks = this.checksOf(operations, options);
    const write = (conditions?: readonly BatchInput[]): Promise<void> => {
      if (defined === undefined) {
        const all = conditions === undefined ? stored : [...stored, ...conditions];
        if (shared === undefined) return this.rows.batch(all, plainOptions(options));
        return this.root.mixedBatch(all, shared, plainOptions(options));
      }
      const expand = (all: readonly unknown[]): readonly unknown[] =>
        shared === undefined ? all : this.root.storedWrites(all as BatchInput[], shared);
      const caller = {
        host: this.indexHost,
        encode: (plain: readonly unknown[]) => [...expand(encode(plain)), ...(conditions ?? [])],
        checked: checks && allDone(checks),
      };
      return defined.writeBatch(caller, operations, plainOptions(options));
    };
    return used.naming(checks === undefined ? write() : this.batchAfter(checks, write));
  }

  /** Checks the plain key spaces of a batch against their records. Returns the checks that are still running. */
  private checksOf(operations: readonly unknown[], options: CallOptions | undefined): RunningCheck[] | undefined {
    if (!Array.isArray(operations)) return undefined;
    let checks: RunningCheck[] | undefined;
    for (const operation of operations as ({ type?: unknown; in?: unknown } | null | undefined)[]) {
      const place = operation?.in;
      if (place !== undefined && isDefinedPlace(place)) continue;
      const format = place === undefined ? this.format : this.formatIn(place);
      const { guard } = format;
      if (isByteCounter(operation, format, place === undefined ? options : undefined)) {
        const check = guard.counters.check(false);
        if (check !== undefined && checks?.includes(check) !== true) (checks ??= []).push(check);
      }
      if (guard.isWritable) continue;
      const hasOwnEncodings = isEncoded(operation) || (place === undefined && isEncoded(options));
      const check = guard.check(!hasOwnEncodings && (operation?.type === 'put' || isAtomicOperator(operation?.type)));
      if (check !== undefined && checks?.includes(check) !== true) (checks ??= []).push(check);
    }
    return checks;
  }

  modify(key: unknown, fn: (value: unknown) => unknown, options?: CallOptions): Promise<unknown> {
    return this.rows.strayWrites.refuse('modify') ?? this.modifyKey(key, fn, options);
  }

  private async modifyKey(
    key: unknown,
    fn: (value: unknown) => unknown,
    options: CallOptions | undefined,
  ): Promise<unknown> {
    const format = this.formatOf(options);
    const row = plainRow<X>(this.rows.strayWrites, format, key, (transaction) => this.viewOf(transaction).root);
    const check = this.format.guard.check(format === this.format);
    if (check !== undefined) await check.done;
    const transact = (body: (transaction: X) => unknown, run: object): Promise<unknown> => {
      const begin = (): Promise<unknown> => this.rows.transaction(body, { isolation: 'serializable', ...run });
      return this.untilWritten(row.storedKey)?.then(begin) ?? begin();
    };
    // The stand-in lacks the reads with which the root checks a shared key.
    return modifyRow<X>(transact, row, fn, plainOptions(options), row.isShared ? undefined : this.loneAttempt?.());
  }

  watch(options?: CallOptions): Watch<unknown> {
    const format = this.formatOf(options);
    const rows = format.isRoot ? this.root : this.rows;
    if (this.isPlainCall(options)) return rows.watch(options);
    return new DecodedWatch(rows.watch(rangeOptions(format, options)), format, this.format.guard.check(false)?.done);
  }

  count(range?: object, options?: object): Promise<number> {
    if (!hasFilter(range)) return this.countKeys(range, options);
    return countMatches(this, range, options ?? {}, (bounds) => this.countKeys(bounds, options));
  }

  /** Counts the keys of a range without reading values. */
  protected async countKeys(range: object = {}, options?: object): Promise<number> {
    const isRoot = this.formatOf(range).isRoot;
    const stored = storedRange(this.format, range);
    return isRoot ? this.root.countKeys(stored, options) : this.root.host.count(stored, options);
  }

  estimate(range: object = {}): unknown {
    try {
      const isRoot = this.formatOf(range).isRoot;
      const stored = storedRange(this.format, range);
      return isRoot ? this.root.estimateKeys(stored) : this.root.host.estimate(stored);
    } catch (error) {
      return this.failedRead(error);
    }
  }

  clear(range: object = {}, options?: object): Promise<void> {
    return this.rows.strayWrites.refuse('clear') ?? this.clearRange(range, options);
  }

  private async clearRange(range: object, options: object | undefined): Promise<void> {
    mustBeMeant(range);
    const isRoot = this.formatOf(range).isRoot;
    const stored = storedRange(this.format, range);
    return isRoot ? this.root.clearKeys(stored, options) : this.root.host.clear(stored, options);
  }

  /** Returns the names of the non-empty collections directly inside this view. Reads one or two rows of each. */
  collections(): unknown {
    try {
      return run(collectionNames(this.rows, this.format.prefix));
    } catch (error) {
      return this.failedRead(error);
    }
  }

  live(options: CallOptions = {}): unknown {
    return liveRows(this.liveHost, () => this, options);
  }

  snapshot(): unknown {
    return this.rows.snapshot();
  }

  begin(options?: object): TransactionView<X> {
    return this.viewOf(this.rows.begin(options));
  }

  transaction(fn: Body<X>, options?: object): Promise<unknown> {
    return this.rows.transaction(this.bodyOf(fn), options);
  }

  update(fn: Body<X>, options?: object): Promise<unknown> {
    return this.rows.update(this.bodyOf(fn), options);
  }

  view(fn: Body<X>, options?: object): unknown {
    return this.rows.view(this.bodyOf(fn), options);
  }

  /**
   * Wraps `fn` so that it receives a view. If `fn` is not a function, it is passed on for the byte-level handle to
   * reject.
   */
  protected bodyOf(fn: Body<X>): (transaction: X) => unknown {
    if (typeof fn !== 'function') return fn;
    return (transaction) => fn(this.viewOf(transaction));
  }

  lock(name: string, options?: LockOptions): Promise<Lock<TransactionView<X>>> {
    return acquireLock(this.lockHost(), name, options);
  }

  tryLock(name: string, options?: LockOptions): Promise<Lock<TransactionView<X>> | undefined> {
    return tryAcquireLock(this.lockHost(), name, options);
  }

  election(name: string): Election<TransactionView<X>> {
    return new LockElection(this.lockHost(), name);
  }

  /** Returns the locks of this view, with transactions that act on a defined collection. @internal */
  locksFor(place: object): object {
    const plain = this.lockHost();
    const host: LockHost = {
      ...plain,
      transaction: (fn, options) => plain.transaction((reads, view) => fn(reads, view.in(place)), options),
    };
    return {
      lock: (name: string, options?: LockOptions) => acquireLock(host, name, options),
      tryLock: (name: string, options?: LockOptions) => tryAcquireLock(host, name, options),
      election: (name: string) => new LockElection(host, name),
    };
  }

  collection(name: string, options: EncodingOptions = {}): HandleView<H, X> {
    checkNames(options, ENCODING_NAMES);
    return this.collectionOf(this.guards.guarded(collectionFormat(this.format, name, options)), name);
  }

  async define(name: string, options: DefineOptions): Promise<unknown> {
    const defined = await define(this.indexHost, name, options);
    this.guards.reset(collectionPrefix(this.format.prefix, name));
    return defined;
  }

  recordEncodings(): Promise<void> {
    return this.rows.strayWrites.refuse('recordEncodings') ?? this.guards.replace(this.format);
  }
}

/** Returns the result of a call that has been started beside a check. The error of the check takes precedence. */
export function afterCheck<T>(checked: Promise<unknown>, result: Promise<T>): Promise<T> {
  result.catch(() => undefined);
  return checked.then(() => result);
}
