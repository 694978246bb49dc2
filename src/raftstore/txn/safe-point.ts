/**
 * Below which version the rows of a region need no history any more. A leader says so, and all replicas follow.
 *
 * A read sees the newest version that there is when it begins, and may go on for HISTORY_MS. So the safe point is what was the newest so
 * long ago. The time of that version would be too late: it may be that nobody has written for an hour.
 */
import type { SimulationHooks } from '../../base/simulation.js';
import { timestampOf } from '../region/timestamp.js';
import type { RegionRow } from '../region/metadata.js';

/** Scans and reads of one moment may take that time. */
const HISTORY_MS = 600_000;
/** The safe point moves in so many steps during that time. */
const STEPS = 10;

interface Mark {
  /** Monotonic. */
  readonly ms: number;
  readonly version: number;
}

export class SafePoint {
  /** The newest versions at some moments, oldest first, one step apart; the first one is HISTORY_MS old, or there is none so old. */
  #marks: readonly Mark[];

  readonly #historyMs: number;

  constructor(simulation?: SimulationHooks) {
    this.#historyMs = simulation?.knob('historyMs', HISTORY_MS) ?? HISTORY_MS;
    this.#marks = [];
  }

  /** Of a leader, every second or so: the new safe point, or 0. `nowMs`: monotonic; `regionMs`: the time of the region. */
  next(
    { keepsHistory, maxVersion, safePoint }: RegionRow,
    nowMs: number,
    regionMs: number,
  ): number {
    const last = this.#marks.at(-1);
    if (last !== undefined && nowMs - last.ms < this.#historyMs / STEPS) return 0;
    const marks = [...this.#marks, { ms: nowMs, version: maxVersion }];
    const first = marks.findLastIndex(({ ms }) => nowMs - ms >= this.#historyMs);
    this.#marks = marks.slice(Math.max(0, first));
    if (first < 0 || keepsHistory) return 0;
    // The clock of a leader may have been ahead.
    const old = timestampOf(regionMs - this.#historyMs);
    const next = Math.min((marks[first] as Mark).version, old);
    return next > safePoint ? next : 0;
  }
}
