/**
 * Decides when a database is idle, so that it runs the compactions that only reclaim space. A trickle of writes, such
 * as a heartbeat, does not prevent that. A purge does, although its deletes are tiny, because a cleanup would copy the
 * rows that are deleted next.
 */

import { KIB } from '../../base/limits.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';

/** The length of the intervals that are judged. */
export const IDLE_MS = 1000;
/** The most that an idle database writes in an interval. */
const IDLE_BYTES = 32 * KIB;
/** Deletes that go on for more intervals than this may never end, so one cleanup runs beside them. */
const PURGE_INTERVALS_MAX = 300;

interface Totals {
  readonly bytes: number;
  readonly deletes: number;
}

export class Idleness {
  /** The writes in all memtables that have been sealed. */
  #sealed: Totals = { bytes: 0, deletes: 0 };
  #atStart: Totals = this.#sealed;
  /** The number of consecutive intervals with deletes since the last cleanup. */
  #purgeIntervals = 0;

  /** True if the last interval had deletes. */
  get isPurging(): boolean {
    return this.#purgeIntervals > 0;
  }

  onSealed(memtable: LoggedMemtable): void {
    this.#sealed = this.#totalsWith(memtable);
  }

  startInterval(active: LoggedMemtable | undefined): void {
    this.#atStart = this.#totalsWith(active);
  }

  /** Returns true if the database was idle in the interval. */
  endInterval(active: LoggedMemtable | undefined): boolean {
    const { bytes, deletes } = this.#totalsWith(active);
    const isPurging = deletes > this.#atStart.deletes;
    this.#purgeIntervals = isPurging ? this.#purgeIntervals + 1 : 0;
    if (isPurging && this.#purgeIntervals <= PURGE_INTERVALS_MAX) return false;
    return bytes - this.#atStart.bytes <= IDLE_BYTES;
  }

  /** Notes that an idle database has nothing left to reclaim. */
  onCleanedUp(): void {
    this.#purgeIntervals = 0;
  }

  #totalsWith(logged: LoggedMemtable | undefined): Totals {
    if (logged === undefined) return this.#sealed;
    const { usedBytes, separatedBytes, memtable } = logged;
    return {
      bytes: this.#sealed.bytes + usedBytes + separatedBytes,
      deletes: this.#sealed.deletes + memtable.purgingDeletes + memtable.rangeTombstones.length,
    };
  }
}
