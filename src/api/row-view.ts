/**
 * Applies encodings on top of a database or transaction. Each method encodes its arguments, calls the byte-level method and
 * decodes the result. Keys and values are `unknown` here; the public types are in types.ts.
 */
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
import type { DbIterator } from '../engine/read/db-iterator.js';
import {
  checkKeys,
  type Key,
  type RowEntry,
  type ScanOptions,
  type Value,
} from '../engine/requests.js';
import type { Scan } from '../engine/read/scan.js';
import type { LookupResult } from '../engine/sst/lookup-result.js';
import { encodeCursor } from '../paging/cursor.js';
import { planPage } from '../paging/page-plan.js';
import type { Page } from '../paging/types.js';
import { DecodedIterator, DecodedScan } from './row-cursors.js';

/** The byte-level methods that databases, transactions and the readers in other threads share. */
export interface ByteReads {
  get(key: Key, options?: object): Uint8Array | undefined;
  /** @internal */
  borrow(key: Key, options?: object): LookupResult | undefined;
  getMany(keys: readonly Key[], options?: object): (Uint8Array | undefined)[];
  has(key: Key, options?: object): boolean;
  scan(options?: ScanOptions): Scan;
}

/** The byte-level methods that databases and transactions share. A transaction's writes do not return promises. */
export interface ByteRows extends ByteReads {
  getAsync(key: Key, options?: object): Promise<Uint8Array | undefined>;
  getManyAsync(keys: readonly Key[], options?: object): Promise<(Uint8Array | undefined)[]>;
  getEntry(key: Key, options?: object): RowEntry | undefined;
  put(key: Key, value: Value, options?: object): unknown;
  add(key: Key, operand: number, options?: object): unknown;
  min(key: Key, operand: number, options?: object): unknown;
  max(key: Key, operand: number, options?: object): unknown;
  del(key: Key, options?: object): unknown;
  deleteRange(start: Key, end: Key, options?: object): unknown;
  iterator(options?: ScanOptions): DbIterator;
}

export class ReadingView<R extends ByteReads> {
  /** The encodings and key prefix of this view. */
  readonly format: RowFormat;
  protected readonly rows: R;

  constructor(rows: R, format: RowFormat) {
    this.rows = rows;
    this.format = format;
  }

  get(key: unknown, options?: CallOptions): unknown {
    const format = this.formatOf(options);
    const stored = format.keyOf(key);
    if (format.decodesInPlace) {
      const lent = this.rows.borrow(stored, plainOptions(options));
      if (lent === undefined) return undefined;
      return format.valueFromPart(lent.bytes, lent.start, lent.length, key);
    }
    const found = this.rows.get(stored, plainOptions(options));
    return found === undefined ? undefined : format.valueFrom(found, key);
  }

  getMany(keys: readonly unknown[], options?: CallOptions): unknown[] {
    const format = this.formatOf(options);
    const given = checkKeys(keys as readonly Key[]);
    const stored = given.map((key) => format.keyOf(key));
    return this.rows
      .getMany(stored, plainOptions(options))
      .map((found, i) => (found === undefined ? undefined : format.valueFrom(found, given[i])));
  }

  has(key: unknown, options?: CallOptions): boolean {
    return this.rows.has(this.formatOf(options).keyOf(key), plainOptions(options));
  }

  scan(options?: CallOptions): DecodedScan {
    const format = this.formatOf(options);
    const scan = this.rows.scan(rangeOptions(format, options));
    return new DecodedScan(scan, format, (options as ScanOptions | undefined)?.keysOnly === true);
  }

  page(options?: CallOptions): Page<unknown, unknown> {
    const format = this.formatOf(options);
    const plan = planPage(format, options);
    const scan = this.rows.scan(plan.scan);
    try {
      const rows = new DecodedScan(scan, format, plan.scan.keysOnly === true).take(plan.limit);
      const last = scan.lastKeyUnlessFinished();
      return { rows, cursor: last && encodeCursor(plan, last) };
    } finally {
      scan.close();
    }
  }

  /** Returns the view's format, overridden by any encodings in the options of a call. @throws TypeError */
  protected formatOf(options: CallOptions | undefined): RowFormat {
    return callFormat(this.format, options);
  }
}

export class RowView<R extends ByteRows = ByteRows> extends ReadingView<R> {
  async getAsync(key: unknown, options?: CallOptions): Promise<unknown> {
    const format = this.formatOf(options);
    const found = await this.rows.getAsync(format.keyOf(key), plainOptions(options));
    return found === undefined ? undefined : format.valueFrom(found, key);
  }

  async getManyAsync(keys: readonly unknown[], options?: CallOptions): Promise<unknown[]> {
    const format = this.formatOf(options);
    const given = checkKeys(keys as readonly Key[]);
    const stored = given.map((key) => format.keyOf(key));
    const values = await this.rows.getManyAsync(stored, plainOptions(options));
    return values.map((found, i) => found && format.valueFrom(found, given[i]));
  }

  getEntry(key: unknown, options?: CallOptions): RowEntry<unknown> | undefined {
    const format = this.formatOf(options);
    const found = this.rows.getEntry(format.keyOf(key), plainOptions(options));
    return found && { ...found, value: format.valueFrom(found.value, key) };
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

  protected atomic(
    type: AtomicOperator,
    key: unknown,
    operand: number,
    options: CallOptions | undefined,
  ): unknown {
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

  iterator(options?: CallOptions): DecodedIterator {
    const format = this.formatOf(options);
    return new DecodedIterator(this.rows.iterator(rangeOptions(format, options)), format);
  }
}
