/**
 * Group commit: sends the batches of pending writes to the database, one at a time. A batch waits for the end of the
 * event-loop turn, so that the commands of all connections in that turn share one WAL record and one sync. While one
 * batch is being committed, the next one fills.
 *
 * Every batch ends with a write of the key counts. The counts are therefore correct after a crash at any point, and
 * their sequence number shows whether another program has written since (see stored-count.ts).
 */

import type { Clock } from '../../../base/env.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { nothingWritten } from '../../../engine/core/nothing-written.js';
import type { Db } from '../../../engine/db.js';
import { FAMILY_DEFAULT, FAMILY_SYSTEM } from '../../../engine/key.js';
import type { Durability } from '../../../engine/options.js';
import { databasesIn, exclusiveSpansOf } from '../../rows/row-keys.js';
import type { FullDisk } from './full-disk.js';
import { COUNT_KEY, EMPTY_KEY, encodeCount, expiryBound, type Counts } from './layout.js';
import { deleteOf, putOf, rangeDeleteOf } from './operations.js';
import type { PendingWrite } from './pending-write.js';
import type { PendingBatch, PendingWrites } from './pending.js';
import { sharedKeysOf } from './shared-range.js';

interface CommitParts {
  readonly db: Db;
  readonly clock: Clock;
  readonly pending: PendingWrites;
  readonly disk: FullDisk;
  readonly counts: Counts;
  readonly nowMs: () => number;
}

export class CommitQueue {
  /** The durability of the batches that are sent from now on. */
  durability: Durability;
  /** True if the last batch has failed. */
  hasFailed = false;
  /** Receives each batch when it has been committed, before the commands that wait for it. */
  listener: ((batch: PendingBatch) => void) | undefined = undefined;
  readonly #db: Db;
  readonly #clock: Clock;
  readonly #pending: PendingWrites;
  readonly #disk: FullDisk;
  readonly #nowMs: () => number;
  /** Called when a failure has discarded all pending writes. */
  readonly #onFailure: () => void;
  readonly #onLargeCommitted: (write: PendingWrite) => void;
  /** The key counts as of the last committed batch. */
  #committed: Counts;
  #isScheduled = false;
  #isSending = false;

  constructor(parts: CommitParts, onFailure: () => void, onLargeCommitted: (write: PendingWrite) => void) {
    this.durability = parts.db.options.durability;
    this.#db = parts.db;
    this.#clock = parts.clock;
    this.#pending = parts.pending;
    this.#disk = parts.disk;
    this.#nowMs = parts.nowMs;
    this.#onFailure = onFailure;
    this.#onLargeCommitted = onLargeCommitted;
    this.#committed = parts.counts;
  }

  /**
   * Schedules the pending batch for the end of this turn. If a commit is in flight, its completion sends the next
   * batch.
   */
  schedule(): void {
    if (this.#isScheduled || this.#isSending) return;
    this.#isScheduled = true;
    void this.#clock.nextTurn().then(() => {
      this.#isScheduled = false;
      this.#sendNext();
    });
  }

  /** Resolves when everything that is pending now has been committed, or has failed. */
  async settled(): Promise<void> {
    await this.#pending.batches.at(-1)?.promise.catch(() => undefined);
  }

  #sendNext(): void {
    const batch = this.#pending.batches[0];
    if (batch === undefined || this.#isSending) return;
    this.#isSending = true;
    batch.isSent = true;
    const counts = this.#committed.map((count, at) => count + (batch.added[at] as number));
    let operations: BatchOperation[];
    try {
      operations = this.#operationsOf(batch, counts);
    } catch (error) {
      // A flush reads the keys that lie among the collections.
      return this.#failed(nothingWritten(error));
    }
    const { durability } = this;
    const onCommitted = (): void => {
      this.#disk.onCommitted(operations);
      this.#onCommitted(batch, counts);
    };
    this.#db
      .commit(operations, durability)
      .then(onCommitted, (error: unknown) =>
        this.#disk
          .recover(error, operations, () => this.#db.commit(operations, durability))
          .then(onCommitted, (last: unknown) => this.#failed(last)),
      );
  }

  #onCommitted(batch: PendingBatch, counts: Counts): void {
    this.#isSending = false;
    this.hasFailed = false;
    this.#committed = counts;
    this.#pending.committed();
    for (const write of batch.large) {
      if (batch.writes.has(write)) this.#onLargeCommitted(write);
    }
    this.listener?.(batch);
    batch.resolve();
    this.#sendNext();
  }

  /** Fails all pending batches, because the later ones were computed from this one's changes. */
  #failed(error: unknown): void {
    this.#isSending = false;
    this.hasFailed = true;
    this.#pending.fail(error, this.#committed);
    this.#disk.onFailed();
    this.#onFailure();
  }

  #operationsOf(batch: PendingBatch, counts: Counts): BatchOperation[] {
    const operations =
      batch.clearing === 0 ? [] : databasesIn(batch.clearing).flatMap((db) => clearingOf(this.#db, db));
    for (const write of batch.writes.all) operations.push(write);
    const value = encodeCount(counts, this.#nowMs());
    operations.push(putOf(FAMILY_SYSTEM, COUNT_KEY, value));
    return operations;
  }
}

/** Returns the operations that delete all keys of a database. */
function clearingOf(stored: Db, db: number): BatchOperation[] {
  return [
    ...(db === 0 ? [deleteOf(FAMILY_SYSTEM, EMPTY_KEY)] : []),
    rangeDeleteOf(FAMILY_SYSTEM, expiryBound(db, 0), expiryBound(db + 1, 0)),
    ...exclusiveSpansOf(db).map(({ start, end }) => rangeDeleteOf(FAMILY_DEFAULT, start, end)),
    ...(db === 0 ? sharedKeysOf(stored) : []).map((key) => deleteOf(FAMILY_DEFAULT, key)),
  ];
}
