/**
 * The byte-level calls of the root of a database, which leave out the rows of collections and locks. Each class wraps a
 * byte-level reader, handle or transaction, which sees all stored keys. A view has already encoded the arguments, and
 * sends a write here only if it may reach the shared range (base/rows/foreign-keys.ts).
 */

import { asBatch, ownedOperation, rejectedWith } from '../../../base/arguments/checks.js';
import { familyOf, nameOfFamily } from '../../../base/arguments/families.js';
import { checkNames, NAMES } from '../../../base/arguments/option-names.js';
import type { BatchInput, Key, Value } from '../../../base/arguments/types.js';
import { andThen, type Awaitable } from '../../../base/awaitable.js';
import { isEmptyRange, type RowRange, type UserRange } from '../../../base/key-range.js';
import { isBytes } from '../../../base/realms.js';
import type { Watch } from '../../../base/rows/change.js';
import { COLLECTIONS_MARK } from '../../../base/rows/collection-key.js';
import { sharedRangeOf } from '../../../base/rows/foreign-keys.js';
import type { AtomicOperator } from '../../../base/rows/row-update.js';
import { boundsOf, keyRangeOf, mustBeMeant, type RangeOptions, rangeToClear } from '../../../engine/key-range.js';
import type { ByteHandle, ByteReads, ByteRows, ByteTransaction, ByteWrites } from '../backend.js';
import { partsOf, type RootCursor, type RootDeletion, RootKeys } from './root-keys.js';
import { RootWatch } from './root-watch.js';
import {
  claimOf,
  deletesOf,
  type KeyWrite,
  needsClaim,
  type RangeDelete,
  rangeOfDelete,
  storedWritesOf,
  type UnwrittenKeys,
} from './root-writes.js';
import { run, type Steps, valueOf } from './steps.js';

/** `estimate` reads at most this many rows of the shared range. */
const ESTIMATED_ROWS_MAX = 100;

interface Estimate {
  readonly rows: number;
  readonly bytes: number;
}

/** What differs between the root of an embedded database and that of a cluster. All keys are stored keys. */
export interface RootHost {
  /** Undefined on a cluster, which reads the keys of a range delete only after the earlier writes have ended. */
  readonly unwritten: UnwrittenKeys | undefined;
  /** Validates the operations of a batch. @throws TypeError, RangeError */
  check(operations: readonly BatchInput[]): void;
  /** Writes the result of `expand` in the place that `operations` have in the order of writes. */
  write(operations: readonly BatchInput[], options: object, expand: () => Awaitable<BatchInput[]>): Promise<void>;
  /** Calls `start`, whose write takes its place in the order of writes at once, but follows the write `earlier`. */
  writeAfter(earlier: Promise<void>, start: () => unknown): unknown;
  /** Validates a `clear`, and runs it. `plan` replaces the range, in its place in the order of writes. */
  clear(range: object | undefined, options: object | undefined, plan?: () => Awaitable<RootDeletion>): Promise<void>;
  /** Counts all keys of a range, or only those of the root. */
  count(range: object | undefined, options: object | undefined, ofRoot?: RootKeys): Promise<number>;
  estimate(range: object | undefined): Awaitable<Estimate>;
}

/** Returns the range of a call if it reaches the shared range. @throws TypeError, RangeError for invalid options */
export function sharedReachOf(options: RangeOptions | undefined = {}): RowRange | undefined {
  if (!mayReachShared(options)) return undefined;
  const range = { family: familyOf(options), ...keyRangeOf(options) };
  return partsOf(range.family, range).shared === undefined ? undefined : range;
}

const isKey = (key: unknown): boolean => typeof key === 'string' || isBytes(key);

/** False if a range certainly lies outside the shared range. This test is on the path of every scan. */
export function mayReachShared(options: RangeOptions | undefined = {}): boolean {
  if (typeof options !== 'object' || (options as unknown) === null) return false;
  const { columnFamily, prefix, lt, lte } = options;
  if (columnFamily !== undefined) return sharedRangeOf(familyOf(options)) !== undefined;
  return !(lt === COLLECTIONS_MARK || isLow(prefix) || isLow(lt) || isLow(lte));
}

/** True if all keys that begin with this bound sort before those of collections. */
function isLow(bound: unknown): boolean {
  return typeof bound === 'string' ? bound !== '' : isBytes(bound) && bound.length > 0 && bound[0] !== 0xff;
}

export class RootReads<R extends ByteReads = ByteReads> {
  protected readonly stored: R;

  constructor(stored: R) {
    this.stored = stored;
  }

  /** Makes a new scan or iterator, for whose options `mayReachShared` is true, skip the foreign rows. */
  hidingForeign<C>(cursor: C, options: object | undefined): C {
    (cursor as RootCursor).hideForeign(new RootKeys(this.claimReader, familyOf(options ?? {})));
    return cursor;
  }

  protected get claimReader(): ByteReads {
    return this.stored;
  }
}

export abstract class RootRows<R extends ByteRows = ByteRows> extends RootReads<R> implements ByteWrites {
  /** Runs a write of one key. `write` passes the call on unchanged. */
  protected abstract writeShared(operation: KeyWrite, options: object | undefined, write: () => unknown): unknown;
  protected abstract deleteShared(operation: RangeDelete, options: object): unknown;

  put(key: Key, value: Value, options?: object): unknown {
    return this.writeShared({ type: 'put', key, value }, options, () => this.stored.put(key, value, options));
  }

  del(key: Key, options?: object): unknown {
    return this.writeShared({ type: 'del', key }, options, () => this.stored.del(key, options));
  }

  add(key: Key, operand: number, options?: object): unknown {
    return this.#writeNumber('add', key, operand, options);
  }

  min(key: Key, operand: number, options?: object): unknown {
    return this.#writeNumber('min', key, operand, options);
  }

  max(key: Key, operand: number, options?: object): unknown {
    return this.#writeNumber('max', key, operand, options);
  }

  #writeNumber(type: AtomicOperator, key: Key, value: number, options: object | undefined): unknown {
    return this.writeShared({ type, key, value }, options, () => this.stored[type](key, value, options));
  }

  deleteRange(start: Key, end: Key, options?: object): unknown {
    return this.deleteShared({ type: 'deleteRange', start, end }, options ?? {});
  }
}

export class RootHandle<H extends ByteHandle<unknown> = ByteHandle<unknown>> extends RootRows<H> {
  readonly host: RootHost;

  constructor(stored: H, host: RootHost) {
    super(stored);
    this.host = host;
  }

  protected writeShared(operation: KeyWrite, options: object = {}, write: () => unknown): unknown {
    try {
      const { type, key } = operation;
      if (!needsClaim(key, options)) return this.#tracked([{ ...options, ...operation }], write() as Promise<unknown>);
      const [operations, writeOptions] = asBatch(operation, options);
      if (type === 'put' || type === 'del') return this.mixedBatch(operations, new Set(operations), writeOptions);
      // A batch does not return the new number, so the claim precedes the update as a write of its own.
      this.host.check(operations);
      const [family, own] = [familyOf(options), Buffer.from(key)];
      const claim = claimOf(family, own, false);
      const check = (): Awaitable<BatchInput[]> =>
        andThen(run(new RootKeys(this.stored, family).mustBeFree(own)), () => [claim]);
      const claimed = this.host.write(operations, writeOptions, check);
      const updated = this.host.writeAfter(claimed, write);
      return this.#tracked(operations, Promise.all([updated, claimed])).then(([number]) => number);
    } catch (error) {
      return rejectedWith(error);
    }
  }

  protected deleteShared(operation: RangeDelete, options: object): Promise<void> {
    const [operations, writeOptions] = asBatch(operation, options);
    return this.mixedBatch(operations, new Set(operations), writeOptions);
  }

  /** Writes a batch of stored keys. `own` has the operations of the root for which `mayTouchShared` is true. */
  async mixedBatch(given: readonly BatchInput[], own: ReadonlySet<unknown>, options: object = {}): Promise<void> {
    this.host.check(given);
    // A cluster reads the operations when it is their turn, and the caller may have reused their bytes by then.
    const operations = given.map(ownedOperation);
    const ofRoot = operations.filter((_, i) => own.has(given[i]));
    const { stored } = this;
    const expand = (): Awaitable<BatchInput[]> =>
      run(storedWritesOf(operations, new Set(ofRoot), stored, this.host.unwritten));
    const isPlain = ofRoot.every((one) => one.type !== 'deleteRange' && !needsClaim(one.key, one));
    const written = isPlain ? stored.batch(operations, options) : this.host.write(operations, options, expand);
    await this.#tracked(ofRoot, written);
  }

  /** Like `mixedBatch`, but returns the operations at once, for a batch that a defined collection writes. */
  storedWrites(operations: readonly BatchInput[], own: ReadonlySet<unknown>): BatchInput[] {
    this.host.check(operations);
    const { unwritten } = this.host;
    return run(storedWritesOf(operations, own, unwritten && this.stored, unwritten)) as BatchInput[];
  }

  #tracked<T>(operations: readonly BatchInput[], written: Promise<T>): Promise<T> {
    const { unwritten } = this.host;
    if (unwritten === undefined) return written;
    const puts = operations.filter((one): one is KeyWrite => one.type !== 'deleteRange' && one.type !== 'del');
    const valid = puts.filter(({ key }) => isKey(key));
    const ends = valid.map((put) => unwritten.add(familyOf(put), put.key));
    return written.finally(() => ends.forEach((end) => end()));
  }

  watch(options?: object): Watch {
    const watch = this.stored.watch(options);
    const range = sharedReachOf(options);
    if (range === undefined) return watch;
    return new RootWatch(watch, this.stored, range.family, (options as { signal?: AbortSignal } | undefined)?.signal);
  }

  async clearKeys(given: object | undefined, options: object | undefined): Promise<void> {
    const range = sharedReachOf(given);
    if (range === undefined) return this.host.clear(given, options);
    const unwritten = this.host.unwritten?.within(range);
    return this.host.clear(given, options, () =>
      run(new RootKeys(this.stored, range.family).deletionOf(range, unwritten)),
    );
  }

  async countKeys(given: object | undefined, options: object | undefined): Promise<number> {
    const range = sharedReachOf(given);
    return this.host.count(given, options, range && new RootKeys(this.stored, range.family));
  }

  estimateKeys(given: object | undefined): Awaitable<Estimate> {
    const range = sharedReachOf(given);
    return range === undefined ? this.host.estimate(given) : run(this.#estimate(given, range));
  }

  /** The shared range counts by its first rows. Only if the root has more there, the rest of it counts as a whole. */
  *#estimate(given: object | undefined, range: RowRange): Steps<Estimate> {
    const { before, shared, after } = partsOf(range.family, range);
    const { prefix: _prefix, gte: _gte, gt: _gt, lte: _lte, lt: _lt, ...others } = (given ?? {}) as RangeOptions;
    const sum = { rows: 0, bytes: 0 };
    const estimateOf = (part: UserRange): Awaitable<Estimate> => this.host.estimate({ ...others, ...boundsOf(part) });
    // The first estimate also validates the options.
    const parts = [yield* valueOf(estimateOf(before ?? { start: undefined, end: new Uint8Array(0) }))];
    if (after !== undefined) parts.push(yield* valueOf(estimateOf(after)));
    const keys = new RootKeys(this.stored, range.family);
    const rows = yield* keys.rowsIn(shared as UserRange, { limit: ESTIMATED_ROWS_MAX + 1 });
    const rest = rows.length > ESTIMATED_ROWS_MAX ? rows.pop() : undefined;
    if (rest !== undefined) parts.push(yield* valueOf(estimateOf({ start: rest.key, end: shared?.end })));
    for (const part of [...parts, ...rows.map(({ key, value }) => ({ rows: 1, bytes: key.length + value.length }))]) {
      sum.rows += part.rows;
      sum.bytes += part.bytes;
    }
    return sum;
  }
}

/** A transaction of a cluster cannot read during a write. It checks its claims and lists its keys at the commit. */
export interface DeferringCluster {
  readonly client: ByteReads;
  /** Returns the deferred writes of the transaction, which the first call creates. */
  writes(): { deleteKeys(range: RowRange): void };
}

export class RootTransaction<X extends ByteTransaction = ByteTransaction> extends RootRows<X> {
  /** Exactly one of these two is set. */
  readonly #unwritten: UnwrittenKeys | undefined;
  readonly #cluster: DeferringCluster | undefined;

  constructor(stored: X, owner: UnwrittenKeys | DeferringCluster) {
    super(stored);
    this.#unwritten = 'client' in owner ? undefined : owner;
    this.#cluster = 'client' in owner ? owner : undefined;
  }

  override hidingForeign<C>(cursor: C, options: object | undefined): C {
    // The scan of a cluster asks the deferred writes which of the buffered keys are the root's.
    this.#cluster?.writes();
    return super.hidingForeign(cursor, options);
  }

  protected override get claimReader(): ByteReads {
    return this.#cluster?.client ?? this.stored;
  }

  /** The order of a write and its claim is such that no row is hidden if the second of them fails. */
  protected writeShared({ type, key }: KeyWrite, options: object | undefined, write: () => unknown): void {
    const { stored } = this;
    const family = familyOf(options ?? {});
    const claim = needsClaim(key, options) ? claimOf(family, key, type === 'del') : undefined;
    if (type === 'del') {
      write();
      return claim && this.#apply(claim);
    }
    if (claim !== undefined) {
      if (this.#cluster === undefined) void run(new RootKeys(stored, family).mustBeFree(key as Uint8Array));
      else this.#cluster.writes();
      this.#apply(claim);
    }
    write();
    const end = this.#unwritten?.add(family, key);
    if (end === undefined) return;
    stored.onCommit(end);
    stored.onRollback(end);
  }

  #apply({ type, key, value, ...options }: KeyWrite & { readonly value?: Value | number }): void {
    if (type === 'del') this.stored.del(key, options);
    else this.stored.put(key, value as Value, options);
  }

  protected deleteShared(given: RangeDelete, options: object): void {
    const operation = { ...options, ...given };
    const { start, end } = given;
    checkNames(options, NAMES.laterDelete);
    // The wrapped transaction refuses these bounds.
    if (!isKey(start) || !isKey(end) || isEmptyRange(rangeOfDelete(operation))) {
      return void this.stored.deleteRange(start, end, options);
    }
    const { columnFamily: _, ...others } = options as RangeOptions & { readonly version?: number };
    this.#deleteKeys(rangeOfDelete(operation), others);
  }

  clearKeys(given: object = {}, options?: object): void {
    const range = sharedReachOf(given);
    if (range === undefined) return this.stored.clear(given, options);
    mustBeMeant(given);
    rangeToClear(given);
    this.#deleteKeys(range, options);
  }

  #deleteKeys(range: RowRange, options: { readonly version?: number } | undefined): void {
    const { stored } = this;
    const { family } = range;
    const { before, shared, after } = partsOf(family, range);
    const columnFamily = nameOfFamily(family);
    const clear = (part: UserRange): void => stored.clear({ columnFamily, ...boundsOf(part) }, options);
    if (shared === undefined) return clear(range);
    if (this.#cluster !== undefined) {
      for (const part of [before, after]) if (part !== undefined) clear(part);
      return this.#cluster.writes().deleteKeys({ family, ...shared });
    }
    const { ranges, keys } = run(new RootKeys(stored, family).deletionOf(range)) as RootDeletion;
    ranges.forEach(clear);
    for (const write of deletesOf(family, keys, options?.version)) this.#apply(write);
  }
}
