/**
 * A copy in memory of the system rows of a store. No other store has these rows, and nearly every flushed table holds
 * some of them. Before a corrupt table is salvaged, the store writes all of them again, so that the table's own
 * versions are no longer needed.
 */

import { SYSTEM_FAMILY } from '../../base/arguments/families.js';
import type { BatchOperation } from '../batch.js';
import { Db } from '../db.js';
import { KIND_PUT } from '../entry.js';
import { FAMILY_SYSTEM } from '../key.js';
import type { Durability } from '../options.js';

const ROWS_PER_BATCH = 1_000;

/**
 * A database that keeps the copy. After `loadSystemRows`, system rows may change only through `commit` and
 * `trackSystemRows`.
 */
export class DbWithSystemRows extends Db {
  /** The last successful put or delete of each row, by key. Undefined until the rows are loaded. */
  #rows: Map<string, BatchOperation> | undefined;
  /** The number of writes whose outcome is not known yet. */
  #inFlight = 0;
  #onQuiet: (() => void)[] = [];

  get hasSystemRows(): boolean {
    return this.#rows !== undefined;
  }

  /** No write may be in flight. @throws CorruptionError, IoError */
  loadSystemRows(): void {
    const rows = new Map<string, BatchOperation>();
    // No system row has an empty key. A seek to the very start of the family would also read the block before it, which
    // may be corrupt.
    const iterator = this.iterator({ columnFamily: SYSTEM_FAMILY, gte: Uint8Array.of(0) });
    try {
      for (let isThere = iterator.first(); isThere; isThere = iterator.next()) {
        const [key, value] = [iterator.key.slice(), iterator.value.slice()];
        const row = { family: FAMILY_SYSTEM, key, value, expiresAt: 0, version: 0 };
        rows.set(nameOf(key), { kind: KIND_PUT, ...row });
      }
    } finally {
      iterator.close();
    }
    this.#rows = rows;
  }

  override commit(operations: readonly BatchOperation[], durability: Durability): Promise<void> {
    return this.trackSystemRows(operations, super.commit(operations, durability));
  }

  /** Copies the system rows among `operations` if `written` resolves. Returns `written`. */
  trackSystemRows<T>(operations: readonly BatchOperation[], written: Promise<T>): Promise<T> {
    const rows = this.#rows;
    if (rows === undefined) return written;
    this.#inFlight++;
    const onWritten = (): void => {
      for (const row of operations) {
        if (row.family === FAMILY_SYSTEM) rows.set(nameOf(row.key), row);
      }
      this.#onEnd();
    };
    written.then(onWritten, () => {
      this.#onEnd();
    });
    return written;
  }

  /**
   * Writes all system rows again, durably. The writes are queued at a moment when no other write is in flight.
   * Otherwise an old apply state could land on top of the batch that has replaced it. @throws (rejects) the errors of
   * `commit`
   */
  rewriteSystemRows(): Promise<void> {
    return new Promise((resolve, reject) => {
      const write = (): void => {
        const rows = [...(this.#rows?.values() ?? [])];
        const batches: Promise<void>[] = [];
        for (let at = 0; at < rows.length; at += ROWS_PER_BATCH) {
          batches.push(super.commit(rows.slice(at, at + ROWS_PER_BATCH), 'disk'));
        }
        Promise.all(batches).then(() => {
          resolve();
        }, reject);
      };
      if (this.#inFlight === 0) write();
      else this.#onQuiet.push(write);
    });
  }

  #onEnd(): void {
    if (--this.#inFlight > 0) return;
    for (const write of this.#onQuiet.splice(0)) write();
  }
}

function nameOf(key: string | Uint8Array): string {
  return Buffer.from(key).toString('latin1');
}
