/**
 * The write buffer of a transaction: the last write of each key, the deleted ranges, and an undo log for savepoints.
 */

import { NokvError, TransactionTooLargeError } from '../../../base/errors.js';
import { FIRST_KEY, type RowRange, type UserRange } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import {
  CLEAR_RANGES_MAX,
  type RowOperation,
  WRITE_BYTES_MAX,
  WRITE_OPERATIONS_MAX,
} from '../../../cluster/rpc/messages/kv.js';
import { combinedWrite, type OwnWrite } from './own-write.js';
import { RangeSet } from './range-set.js';

export { rowName };

/** With more new keys than this, sorting all keys is cheaper than inserting each. */
const INSERTED_MAX = 1024;

interface Undo {
  readonly name: string;
  readonly before: OwnWrite | undefined;
}

/** A point in a transaction's writes. `ClusterTransaction.savepoint` creates it, and `rollbackTo` returns to it. */
export interface ClusterSavepoint {
  /** Identifies the savepoint within its transaction. */
  readonly id: number;
}

interface Saved {
  readonly savepoint: ClusterSavepoint;
  readonly undoLength: number;
  readonly deleted: RangeSet;
  readonly rootDeleted: RangeSet;
}

export class WriteBuffer {
  readonly #writes = new Map<string, OwnWrite>();
  /**
   * The names of the writes in key order, as of the last call of `within`, and the names that have been added since.
   */
  #order: { readonly sorted: string[]; readonly added: string[] } | undefined;
  /** The undo log, which is kept from the first savepoint on. */
  readonly #undo: Undo[] = [];
  readonly #savepoints: Saved[] = [];
  #deleted: RangeSet = RangeSet.EMPTY;
  #rootDeleted: RangeSet = RangeSet.EMPTY;
  #lastSavepoint = 0;
  #bytes = 0;

  get bytes(): number {
    return this.#bytes + this.#deleted.bytes;
  }

  /** The ranges that the commit deletes before it applies the operations. */
  get deleted(): RangeSet {
    return this.#deleted;
  }

  /** The ranges in which the commit deletes the root's stored keys that have no buffered write (root-commit.ts). */
  get rootDeleted(): RangeSet {
    return this.#rootDeleted;
  }

  deleteRootKeys(range: RowRange): void {
    this.#rootDeleted = this.#rootDeleted.with(range);
  }

  get operations(): OwnWrite[] {
    return [...this.#writes.values()];
  }

  /** Returns the last write of a key. For a key in a deleted range without a later write, that is a delete. */
  find(family: number, key: Uint8Array): OwnWrite | undefined {
    const write = this.#writes.size === 0 ? undefined : this.#writes.get(rowName(family, key));
    return write ?? (this.#deleted.covers(family, key) ? { type: 'del', family, key } : undefined);
  }

  /**
   * Buffers a write. An update is combined with the last write of its key. See `combinedWrite` for `timeMs`.
   * @throws TransactionTooLargeError; the errors of `combinedPut`. The buffer is then unchanged.
   */
  add(given: RowOperation, timeMs = 0): void {
    const isUpdate = given.type === 'put' && given.update !== undefined;
    const operation = isUpdate ? combinedWrite(this.find(given.family, given.key), given, timeMs) : given;
    const name = rowName(operation.family, operation.key);
    const before = this.#writes.get(name);
    const bytes = this.#bytes + sizeOf(operation) - (before === undefined ? 0 : sizeOf(before));
    const operations = this.#writes.size + (before === undefined ? 1 : 0);
    if (bytes + this.#deleted.bytes > WRITE_BYTES_MAX || operations > WRITE_OPERATIONS_MAX) {
      throw new TransactionTooLargeError({ bytes, operations });
    }
    if (this.#savepoints.length > 0) this.#undo.push({ name, before });
    if (before === undefined) this.#order?.added.push(name);
    this.#writes.set(name, operation);
    this.#bytes = bytes;
  }

  /**
   * Buffers a range delete, which replaces the earlier writes in the range. @throws TransactionTooLargeError, as `add`
   * does
   */
  deleteRange(range: RowRange): void {
    const deleted = this.#deleted.with(range);
    const [bytes, ranges] = [this.#bytes + deleted.bytes, deleted.list.length];
    if (bytes > WRITE_BYTES_MAX || ranges > CLEAR_RANGES_MAX) {
      throw new TransactionTooLargeError({ bytes, ranges });
    }
    for (const { family, key } of this.within(range.family, range)) {
      this.add({ type: 'del', family, key });
    }
    this.#deleted = deleted;
  }

  /** Returns the writes within a range of one family, in key order. */
  within(family: number, range: UserRange): OwnWrite[] {
    if (this.#order === undefined || this.#order.added.length > INSERTED_MAX) {
      this.#order = { sorted: [...this.#writes.keys()].sort(), added: [] };
    }
    const { sorted, added } = this.#order;
    for (const name of added.splice(0)) sorted.splice(placeOf(sorted, name), 0, name);
    const start = rowName(family, range.start ?? FIRST_KEY);
    const end = range.end === undefined ? String.fromCharCode(family + 1) : rowName(family, range.end);
    return sorted.slice(placeOf(sorted, start), placeOf(sorted, end)).map((name) => this.#writes.get(name) as OwnWrite);
  }

  savepoint(): ClusterSavepoint {
    const savepoint = { id: ++this.#lastSavepoint };
    this.#savepoints.push({
      savepoint,
      undoLength: this.#undo.length,
      deleted: this.#deleted,
      rootDeleted: this.#rootDeleted,
    });
    return savepoint;
  }

  /**
   * Undoes the writes since a savepoint and drops later savepoints. @throws NokvError NOKV_INVALID for an unknown
   * savepoint
   */
  rollbackTo(wanted: ClusterSavepoint): void {
    const at = this.#savepoints.findIndex(({ savepoint }) => savepoint === wanted);
    const found = this.#savepoints[at];
    if (found === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot roll back: there is no such savepoint');
    }
    this.#savepoints.length = at + 1;
    this.#deleted = found.deleted;
    this.#rootDeleted = found.rootDeleted;
    for (const { name, before } of this.#undo.splice(found.undoLength).reverse()) {
      const now = this.#writes.get(name);
      this.#bytes -= now === undefined ? 0 : sizeOf(now);
      if (before === undefined) {
        this.#writes.delete(name);
        this.#order = undefined;
      } else {
        this.#writes.set(name, before);
        this.#bytes += sizeOf(before);
      }
    }
  }
}

/** Returns the index of the first name that is not before `name`. */
function placeOf(sorted: readonly string[], name: string): number {
  let [low, high] = [0, sorted.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((sorted[middle] as string) < name) low = middle + 1;
    else high = middle;
  }
  return low;
}

function sizeOf(operation: RowOperation): number {
  return operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
}
