/**
 * Applies a key prefix and encodings to the rows of an embedded database, a cluster client or a transaction of either.
 * Each method encodes its arguments, calls the byte-level method and decodes the result. A plain call, which has no
 * prefix and no encodings, passes its arguments and its result on unchanged, and allocates nothing here.
 *
 * Keys and values are `unknown`, because programs see a view only through the public interfaces.
 *
 * No view may have a `#private` member. Tracing wrappers, dependency injectors and test doubles put a handle behind a
 * proxy or derive an object from it, and such a receiver cannot reach those members.
 */

import { checkKeys, rejectedWith } from '../../base/arguments/checks.js';
import type { Key, Value } from '../../base/arguments/types.js';
import type { Awaitable } from '../../base/awaitable.js';
import { isPromiseLike } from '../../base/realms.js';
import type { AtomicOperator } from '../../base/rows/row-update.js';
import type { ScanOptions } from '../../engine/requests.js';
import {
  atomicOptions,
  callFormat,
  type CallOptions,
  isEncoded,
  plainOptions,
  rangeOptions,
  writeOptions,
} from '../encoding/call-options.js';
import type { RunningCheck } from '../encoding/encoding-record.js';
import type { RowFormat } from '../encoding/row-format.js';
import { findRows } from '../queries/key-lists.js';
import { type PagePlan, planPage } from '../queries/page-plan.js';
import type { RowSource } from '../queries/row-source.js';
import type { Backend, ByteReads, ByteRows, ByteWrites, Found, LocalReads } from './backend.js';
import { mayReachShared, RootReads, type RootRows } from './root/root-rows.js';
import { mayBeShared } from './root/root-writes.js';

export class ReadingView<R extends ByteReads> {
  /** The encodings and key prefix of this view. */
  readonly format: RowFormat;
  protected readonly rows: R;
  protected readonly backend: Backend;
  private readonly isPlain: boolean;

  constructor(rows: R, format: RowFormat, backend: Backend) {
    this.rows = rows;
    this.format = format;
    this.backend = backend;
    this.isPlain = format.isPlain;
  }

  get(key: unknown, options?: CallOptions): unknown {
    if (this.isPlainCall(options)) return this.rows.get(key as Key, options);
    return this.backend.isAsync ? this.getLater('get', key, options) : this.getNow(key, options);
  }

  private getNow(key: unknown, options: CallOptions | undefined): unknown {
    const rows = this.rows as R & LocalReads;
    const format = this.formatOf(options);
    const stored = format.keyOf(key);
    if (format.decodesInPlace) {
      const lent = rows.borrow(stored, plainOptions(options));
      if (lent === undefined) return undefined;
      return format.valueFromPart(lent.bytes, lent.start, lent.length, key);
    }
    const found = rows.get(stored, plainOptions(options)) as Found;
    return found === undefined ? undefined : format.valueFrom(found, key);
  }

  protected async getLater(
    method: 'get' | 'getAsync',
    key: unknown,
    options: CallOptions | undefined,
  ): Promise<unknown> {
    const format = this.formatOf(options);
    const found = await (this.rows as ByteReads as LocalReads)[method](format.keyOf(key), plainOptions(options));
    return found && format.valueFrom(found, key);
  }

  getMany(keys: readonly unknown[], options?: CallOptions): Awaitable<unknown[]> {
    try {
      return this.getManyWith('getMany', keys, options);
    } catch (error) {
      return this.failedRead(error);
    }
  }

  protected getManyWith(
    method: 'getMany' | 'getManyAsync',
    keys: readonly unknown[],
    options: CallOptions | undefined,
  ): Awaitable<unknown[]> {
    const rows = this.rows as ByteReads as LocalReads;
    if (this.isPlainCall(options)) return rows[method](keys as readonly Key[], options);
    const format = this.formatOf(options);
    const given = checkKeys(keys as readonly Key[]);
    const stored = given.map((key) => format.keyOf(key));
    return decoded(rows[method](stored, plainOptions(options)), (values) =>
      values.map((found, i) => found && format.valueFrom(found, given[i])),
    );
  }

  has(key: unknown, options?: CallOptions): Awaitable<boolean> {
    if (this.isPlainCall(options)) return this.rows.has(key as Key, options);
    try {
      return this.rows.has(this.formatOf(options).keyOf(key), plainOptions(options));
    } catch (error) {
      return this.failedRead(error);
    }
  }

  scan(options?: CallOptions): unknown {
    if (this.isPlainCall(options)) return this.scanStored(options, this.format.isRoot);
    const format = this.formatOf(options);
    const scan = this.scanStored(rangeOptions(format, options), format.isRoot);
    return this.backend.decodeScan(scan, format, (options as ScanOptions | undefined)?.keysOnly === true);
  }

  page(options?: CallOptions): unknown {
    try {
      const format = this.formatOf(options);
      const plan = planPage(format, options);
      return this.backend.readPage(this.scanStored(plan.scan, format.isRoot), format, plan);
    } catch (error) {
      return this.failedRead(error);
    }
  }

  /** Reports the error of a read in the way of the backend: by a rejection or by an exception. */
  protected failedRead(error: unknown): Promise<never> {
    if (this.backend.isAsync) return rejectedWith(error);
    throw error;
  }

  /** True if neither the view nor the call has a prefix or an encoding. The backend then validates the arguments. */
  protected isPlainCall(options: CallOptions | undefined): boolean {
    return this.isPlain && (options === undefined || !isEncoded(options));
  }

  protected scanStored(options: object | undefined, isRoot: boolean): unknown {
    return this.ownRowsOf(this.openScan(options), options, isRoot);
  }

  /** Makes a new byte-level scan or iterator of the root skip the rows of collections and locks. */
  protected ownRowsOf<C>(cursor: C, options: object | undefined, isRoot: boolean): C {
    return isRoot && mayReachShared(options) ? this.root.hidingForeign(cursor, options) : cursor;
  }

  /** The byte-level calls that leave out the rows of collections and locks. */
  protected get root(): RootReads {
    return new RootReads(this.rows);
  }

  /** Opens a byte-level scan. */
  protected openScan(options: object | undefined): unknown {
    return this.rows.scan(options);
  }

  /**
   * Checks the view against the recorded encodings, unless it has passed. The views of a cluster override this method,
   * because their checks take a round trip. @throws NokvError NOKV_ENCODING
   */
  protected checkRecord(): void {
    this.format.guard.check(false);
  }

  /**
   * Returns the view's format, overridden by any encodings in the options of a call.
   * @throws TypeError; the errors of `checkRecord`
   */
  protected formatOf(options: CallOptions | undefined): RowFormat {
    if (!this.format.guard.isReadable) this.checkRecord();
    return callFormat(this.format, options);
  }
}

/** A call that stores one row, with the arguments of the byte-level method. */
export type StoredWrite = { readonly format: RowFormat; readonly key: Key; readonly options: object | undefined } & (
  | { readonly type: 'put'; readonly value: Value }
  | { readonly type: AtomicOperator; readonly value: number }
);

export abstract class RowView<R extends ByteRows> extends ReadingView<R> {
  /** Starts a write so that it takes effect only if the check passes, and keeps its place in the order of writes. */
  protected abstract writeAfter(check: RunningCheck, write: StoredWrite): unknown;

  protected abstract override get root(): RootRows;

  /** Returns the byte-level calls for a write of a stored key, or for a range delete that ends at it. */
  protected writerOf(format: RowFormat, key: Key, options: object | undefined): ByteWrites {
    return format.isRoot && mayBeShared(key, options) ? this.root : this.rows;
  }

  protected write({ format, type, key, value, options }: StoredWrite): unknown {
    const rows = this.writerOf(format, key, options);
    return type === 'put' ? rows.put(key, value, options) : rows[type](key, value, options);
  }

  /**
   * Writes through a view that may lack its record. A call with encodings of its own records nothing. `other` is a
   * further check that the write must wait for.
   */
  private writeChecked(write: StoredWrite, other?: RunningCheck): unknown {
    const own = this.format.guard.check(write.format === this.format);
    const check = own && other ? { ...own, done: allDone([own, other]) } : (own ?? other);
    return check === undefined ? this.write(write) : this.writeAfter(check, write);
  }

  getAsync(key: unknown, options?: CallOptions): unknown {
    if (this.backend.isAsync) return this.get(key, options);
    if (this.isPlainCall(options)) return (this.rows as ByteReads as LocalReads).getAsync(key as Key, options);
    return this.getLater('getAsync', key, options);
  }

  async getManyAsync(keys: readonly unknown[], options?: CallOptions): Promise<unknown[]> {
    return this.backend.isAsync ? this.getMany(keys, options) : this.getManyWith('getManyAsync', keys, options);
  }

  getEntry(key: unknown, options?: CallOptions): unknown {
    if (this.isPlainCall(options)) return this.rows.getEntry(key as Key, options);
    try {
      const format = this.formatOf(options);
      const entry = this.rows.getEntry(format.keyOf(key), plainOptions(options));
      return decoded(entry, (found) => found && { ...found, value: format.valueFrom(found.value, key) });
    } catch (error) {
      return this.failedRead(error);
    }
  }

  async find(options: CallOptions = {}): Promise<unknown> {
    return findRows(this, this.formatOf(options), options);
  }

  /** Implements `ListedView`. @internal */
  openRows(plan: PagePlan, format: RowFormat, maxRead: number): RowSource {
    return this.backend.listRows(this.scanStored(plan.scan, plan.isRoot === true), format, plan, maxRead);
  }

  add(key: unknown, operand: number, options?: CallOptions): unknown {
    return this.atomic('add', key, operand, options);
  }

  min(key: unknown, operand: number, options?: CallOptions): unknown {
    return this.atomic('min', key, operand, options);
  }

  max(key: unknown, operand: number, options?: CallOptions): unknown {
    return this.atomic('max', key, operand, options);
  }

  protected atomic(type: AtomicOperator, key: unknown, operand: number, options: CallOptions | undefined): unknown {
    const format = this.formatOf(options);
    const isPlain = this.isPlainCall(options);
    const stored = isPlain ? (key as Key) : format.keyOf(key);
    const plain = isPlain ? options : atomicOptions(format, options);
    const { guard } = this.format;
    const check = format.hasByteCounters ? guard.counters.check(false) : undefined;
    if (guard.isWritable && !check) return this.writerOf(format, stored, plain)[type](stored, operand, plain);
    return this.writeChecked({ format, type, key: stored, value: operand, options: plain }, check);
  }

  put(key: unknown, value: unknown, options?: CallOptions): unknown {
    if (this.isPlainCall(options)) {
      return this.writerOf(this.format, key as Key, options).put(key as Key, value as Value, options);
    }
    const format = this.formatOf(options);
    const stored = format.keyOf(key);
    const encoded = format.valueOf(value, key);
    const plain = writeOptions(format, key, options);
    if (this.format.guard.isWritable) return this.writerOf(format, stored, plain).put(stored, encoded, plain);
    return this.writeChecked({ format, type: 'put', key: stored, value: encoded, options: plain });
  }

  del(key: unknown, options?: CallOptions): unknown {
    if (this.isPlainCall(options)) return this.writerOf(this.format, key as Key, options).del(key as Key, options);
    const format = this.formatOf(options);
    const stored = format.keyOf(key);
    return this.writerOf(format, stored, options).del(stored, writeOptions(format, key, options));
  }

  deleteRange(start: unknown, end: unknown, options?: CallOptions): unknown {
    const format = this.formatOf(options);
    const [first, last] = this.isPlainCall(options)
      ? [start as Key, end as Key]
      : [format.keyOf(start), format.keyOf(end)];
    return this.writerOf(format, last, options).deleteRange(first, last, plainOptions(options));
  }
}

/** Resolves when all checks have passed. A rejection needs no handler. */
export function allDone(checks: readonly RunningCheck[]): Promise<void> {
  const all = Promise.all(checks.map(({ done }) => done)).then(() => undefined);
  all.catch(() => undefined);
  return all;
}

/** Decodes the result of a read at once, or when its promise resolves. */
function decoded<T, U>(result: Awaitable<T>, decode: (stored: T) => U): Awaitable<U> {
  return isPromiseLike(result) ? result.then(decode) : decode(result);
}
