/**
 * What a store still has of regions that are part of others by now: first the raft log forgets them, then their rows go. Without a row
 * nobody would know what the entries are for.
 */
import { hasCode, NokvError } from '../../base/errors.js';
import type { RaftLog } from '../../raft/log/raft-log.js';

export class Leftovers {
  readonly #log: RaftLog;
  /** Deletes the row of a region, durably. */
  readonly #deleteRow: (regionId: number) => Promise<void>;
  /** By region: the record of the log that says it. */
  readonly #records: Map<number, number>;

  constructor(log: RaftLog, deleteRow: (regionId: number) => Promise<void>) {
    this.#log = log;
    this.#deleteRow = deleteRow;
    this.#records = new Map();
  }

  clear(regionId: number): void {
    this.#log.forget(regionId);
    this.#records.set(regionId, this.#log.written + 1);
  }

  /** At every tick: goes on with those whose record is written. */
  goOn(): void {
    for (const [regionId, record] of this.#records) {
      if (this.#log.written < record) continue;
      this.#records.delete(regionId);
      const deleting = this.#log.sync().then(() => this.#deleteRow(regionId));
      deleting.catch((error: unknown) => {
        // Else it goes at the next start.
        const isLater = error instanceof NokvError && error.retryable;
        if (isLater && !hasCode(error, 'NOKV_CLOSED')) this.#records.set(regionId, record);
      });
    }
  }
}
