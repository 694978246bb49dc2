/** The view of a transaction on one key space, for the embedded database and the cluster client. */

import { modifyInTransaction } from '../../engine/concurrency/modify-in-transaction.js';
import { mustBeMeant } from '../../engine/key-range.js';
import { callFormat, type CallOptions, plainOptions, storedRange } from '../encoding/call-options.js';
import { noteFormat } from '../encoding/conflict-key.js';
import type { RunningCheck } from '../encoding/encoding-record.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { Backend, ByteTransaction } from './backend.js';
import { plainRow } from './modified-row.js';
import type { RootTransaction } from './root/root-rows.js';
import { RowView, type StoredWrite } from './row-view.js';

export abstract class TransactionView<X extends ByteTransaction> extends RowView<X> {
  constructor(rows: X, format: RowFormat, backend: Backend) {
    super(rows, format, backend);
    noteFormat(rows, format);
  }

  /**
   * Returns the view of this transaction on a collection. @throws TypeError, RangeError unless `place` is one of the
   * same database
   */
  abstract in(place: unknown): unknown;

  /** @internal */
  abstract override get root(): RootTransaction;

  protected override formatOf(options: CallOptions | undefined): RowFormat {
    const format = super.formatOf(options);
    if (format !== this.format) noteFormat(this.rows, format);
    return format;
  }

  /** Makes the transaction fail unless a check of the recorded encodings passes. */
  protected abstract dependOn(check: RunningCheck): void;

  protected override checkRecord(): void {
    const check = this.format.guard.check(false);
    if (check !== undefined) this.dependOn(check);
  }

  protected writeAfter(check: RunningCheck, write: StoredWrite): unknown {
    this.dependOn(check);
    return this.write(write);
  }

  get isOpen(): boolean {
    return this.rows.isOpen;
  }

  modify(key: unknown, fn: (value: unknown) => unknown, options?: CallOptions): unknown {
    try {
      const { rows } = this;
      const format = this.formatOf(options);
      const row = plainRow<X>(rows.strayWrites, format, key, () => this.root);
      const check = format.guard.check(true);
      if (check !== undefined) this.dependOn(check);
      const id = Buffer.from(row.storedKey).toString('latin1');
      const own = { id, ownWrite: () => rows.ownWrite(row.storedKey), ...row };
      return modifyInTransaction<X>(rows, rows, own, fn, plainOptions(options));
    } catch (error) {
      return this.failedRead(error);
    }
  }

  clear(range: object = {}, options?: object): void {
    mustBeMeant(range);
    this.checkRecord();
    const stored = storedRange(this.format, range);
    if (callFormat(this.format, range).isRoot) this.root.clearKeys(stored, options);
    else this.rows.clear(stored, options);
  }

  savepoint(): object {
    return this.rows.savepoint();
  }

  rollbackTo(savepoint: object): void {
    this.rows.rollbackTo(savepoint);
  }

  onCommit(callback: () => void): void {
    this.rows.onCommit(callback);
  }

  onRollback(callback: (reason: object) => void): void {
    this.rows.onRollback(callback);
  }

  commit(options?: object): Promise<void> {
    return this.rows.commit(options);
  }

  rollback(): void {
    this.rows.rollback();
  }

  [Symbol.dispose](): void {
    this.rows[Symbol.dispose]();
  }
}
