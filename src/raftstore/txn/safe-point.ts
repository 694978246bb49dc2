/**
 * The GC safe point of a region that assigns its own versions; all other regions get theirs from PD. Compaction may drop the MVCC
 * history below the safe point. The leader proposes it in an entry, so all replicas agree on it.
 *
 * A read uses the newest version at its start as its snapshot, and may continue for HISTORY_MS. The safe point is therefore the
 * version that was the newest HISTORY_MS ago. The timestamp of that moment would be too high: in a region that had been idle for
 * an hour, a read that began then still uses a version that is an hour old.
 */
import type { SimulationHooks } from '../../base/simulation.js';
import { timestampOf } from '../region/timestamp.js';
import type { RegionMeta } from '../region/metadata.js';

/** How long a scan or a snapshot stays readable. */
export const HISTORY_MS = 600_000;
/** The safe point advances this many times per HISTORY_MS. */
const STEPS = 10;

interface Mark {
  /** The monotonic time at which `version` was the newest one. */
  readonly ms: number;
  readonly version: number;
}

export class SafePoint {
  /** One mark per step, oldest first. Only the first one can be HISTORY_MS old or older. */
  #marks: readonly Mark[];

  readonly #historyMs: number;

  constructor(simulation?: SimulationHooks) {
    this.#historyMs = simulation?.knob('historyMs', HISTORY_MS) ?? HISTORY_MS;
    this.#marks = [];
  }

  /**
   * Returns a higher safe point, or 0 if none is due. The leader calls this about once a second, with the monotonic and the
   * region time.
   */
  next(
    { keepsHistory, maxVersion, safePoint }: RegionMeta,
    nowMs: number,
    regionMs: number,
  ): number {
    const last = this.#marks.at(-1);
    if (last !== undefined && nowMs - last.ms < this.#historyMs / STEPS) return 0;
    const marks = [...this.#marks, { ms: nowMs, version: maxVersion }];
    const first = marks.findLastIndex(({ ms }) => nowMs - ms >= this.#historyMs);
    this.#marks = marks.slice(Math.max(0, first));
    if (first < 0 || keepsHistory) return 0;
    // A version may lie in the future if the clock of an earlier leader was ahead.
    const old = timestampOf(regionMs - this.#historyMs);
    const next = Math.min((marks[first] as Mark).version, old);
    return next > safePoint ? next : 0;
  }
}
