/**
 * Applies a key prefix and encodings to the rows of an embedded database, a cluster client or a transaction of either.
 * Each method encodes its arguments, calls the byte-level method and decodes the result. Keys and values are `unknown`
 * here, because programs see a view only through the interfaces in src/api and src/client/typed.
 */

import { isPromiseLike } from '../base/realms.js';
import type { AtomicOperator } from '../base/rows/row-update.js';
import {
  atomicOptions,
  callFormat,
  type CallOptions,
  plainOptions,
  rangeOptions,
  writeOptions,
} from '../encoding/call-options.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { ScanOptions } from '../engine/requests.js';
import type { Awaitable } from '../indexes/awaitable.js';
import { findRows } from '../lists/key-lists.js';
import type { RowSource } from '../lists/row-source.js';
import { type PagePlan, planPage } from '../paging/page-plan.js';
import { checkKeys, rejectedWith } from '../requests/checks.js';
import type { Key } from '../requests/types.js';
import type { Backend, ByteReads, ByteRows, Found, LocalReads } from './backend.js';

export class ReadingView<R extends ByteReads> {
  /** The encodings and key prefix of this view. */
  readonly format: RowFormat;
  protected readonly rows: R;
  protected readonly backend: Backend;

  constructor(rows: R, format: RowFormat, backend: Backend) {
    this.rows = rows;
    this.format = format;
    this.backend = backend;
  }

  get(key: unknown, options?: CallOptions): unknown {
    if (this.backend.isAsync) return this.getLater('get', key, options);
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
    const format = this.formatOf(options);
    const given = checkKeys(keys as readonly Key[]);
    const stored = given.map((key) => format.keyOf(key));
    return decoded((this.rows as ByteReads as LocalReads)[method](stored, plainOptions(options)), (values) =>
      values.map((found, i) => found && format.valueFrom(found, given[i])),
    );
  }

  has(key: unknown, options?: CallOptions): Awaitable<boolean> {
    try {
      return this.rows.has(this.formatOf(options).keyOf(key), plainOptions(options));
    } catch (error) {
      return this.failedRead(error);
    }
  }

  scan(options?: CallOptions): unknown {
    const format = this.formatOf(options);
    const scan = this.rows.scan(rangeOptions(format, options));
    return this.backend.decodeScan(scan, format, (options as ScanOptions | undefined)?.keysOnly === true);
  }

  page(options?: CallOptions): unknown {
    try {
      const format = this.formatOf(options);
      const plan = planPage(format, options);
      return this.backend.readPage(this.rows.scan(plan.scan), format, plan);
    } catch (error) {
      return this.failedRead(error);
    }
  }

  /** Reports the error of a read in the way of the backend: by a rejection or by an exception. */
  protected failedRead(error: unknown): Promise<never> {
    if (this.backend.isAsync) return rejectedWith(error);
    throw error;
  }

  /** Returns the view's format, overridden by any encodings in the options of a call. @throws TypeError */
  protected formatOf(options: CallOptions | undefined): RowFormat {
    return callFormat(this.format, options);
  }
}

export class RowView<R extends ByteRows> extends ReadingView<R> {
  getAsync(key: unknown, options?: CallOptions): unknown {
    return this.backend.isAsync ? this.get(key, options) : this.getLater('getAsync', key, options);
  }

  async getManyAsync(keys: readonly unknown[], options?: CallOptions): Promise<unknown[]> {
    return this.backend.isAsync ? this.getMany(keys, options) : this.getManyWith('getManyAsync', keys, options);
  }

  getEntry(key: unknown, options?: CallOptions): unknown {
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
    return this.backend.listRows(this.rows.scan(plan.scan), format, plan, maxRead);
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
    return this.rows[type](format.keyOf(key), operand, atomicOptions(format, options));
  }

  put(key: unknown, value: unknown, options?: CallOptions): unknown {
    const format = this.formatOf(options);
    const stored = format.keyOf(key);
    return this.rows.put(stored, format.valueOf(value, key), writeOptions(format, key, options));
  }

  del(key: unknown, options?: CallOptions): unknown {
    const format = this.formatOf(options);
    return this.rows.del(format.keyOf(key), writeOptions(format, key, options));
  }

  deleteRange(start: unknown, end: unknown, options?: CallOptions): unknown {
    const format = this.formatOf(options);
    return this.rows.deleteRange(format.keyOf(start), format.keyOf(end), plainOptions(options));
  }
}

/** Decodes the result of a read at once, or when its promise resolves. */
function decoded<T, U>(result: Awaitable<T>, decode: (stored: T) => U): Awaitable<U> {
  return isPromiseLike(result) ? result.then(decode) : decode(result);
}
