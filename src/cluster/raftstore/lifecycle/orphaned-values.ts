/**
 * Frees the value-log space of orphaned data when the disk needs it. A segment holds the values of many regions, so a
 * removed replica leaves a little garbage in every segment, and too little for the background collection. PD moves
 * replicas off a filling store, and counts on getting their space back.
 */

import type { Log } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { OnlineCompaction } from '../../../engine/region/online-compaction.js';

const CHECK_TICKS = 20;
/** A collection rewrites the live values of the segments, so it waits until it adds this share to the free space. */
const GAIN_MIN = 1 / 4;
/** A segment with a smaller share of garbage is not worth rewriting. */
const GARBAGE_RATIO = 0.04;

export class OrphanedValueCollector {
  readonly #db: ClusterDb;
  readonly #log: Log;
  /** True if orphaned data has been deleted since the last complete collection began. */
  #isDue = false;
  #ticksLeft = 0;
  #running: OnlineCompaction | undefined = undefined;

  constructor(db: ClusterDb, log: Log) {
    this.#db = db;
    this.#log = log;
  }

  onDataDeleted(): void {
    this.#isDue = this.#db.db.options.valueLogGc;
  }

  tick(): void {
    if (!this.#isDue || this.#running !== undefined || --this.#ticksLeft > 0) return;
    this.#ticksLeft = CHECK_TICKS;
    void this.#collect();
  }

  /** Cancels a running collection. Its finished jobs are kept. */
  stop(): void {
    this.#running?.cancel();
  }

  /** A full store has nothing but its reserve, so the collection may borrow from it. */
  #roomBytes(): number {
    const { freeBytes, unflushedBytes } = this.#db.diskUse();
    return Math.max(0, freeBytes - unflushedBytes);
  }

  async #collect(): Promise<void> {
    try {
      const roomBytes = this.#roomBytes();
      if (roomBytes === Infinity) return;
      const run = this.#db.newCompaction({ start: undefined, end: undefined }, () => this.#roomBytes() / 2);
      if (run.valueGarbageBytes(GARBAGE_RATIO) <= GAIN_MIN * roomBytes) return;
      [this.#running, this.#isDue] = [run, false];
      await run.runOnValues(GARBAGE_RATIO);
      this.#isDue ||= run.lackingBytes > 0;
    } catch (error) {
      this.#isDue = true;
      if (hasCode(error, 'NOKV_CLOSED')) return;
      const message = String(this.#db.reported(error));
      this.#log.write('warn', 'cannot collect the values of orphaned data, retrying later', { message });
    } finally {
      if (this.#running !== undefined && this.#isDue) this.#ticksLeft = 5 * CHECK_TICKS;
      this.#running = undefined;
    }
  }
}
