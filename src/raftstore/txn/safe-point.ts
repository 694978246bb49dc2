/**
 * The GC safe point of a region that assigns its own versions; all other regions get theirs from PD. Compaction may drop the MVCC
 * history below the safe point. The leader proposes it in an entry, so all replicas agree on it.
 *
 * A read uses the newest version at its start as its snapshot, and may continue for the history window. The safe point is therefore
 * the version that was the newest one window ago. The timestamp of that moment would be too high: in a region that had been idle for
 * an hour, a read that began then still uses a version that is an hour old.
 *
 * A new leader knows no earlier versions. It waits for the default window at most, and then uses the oldest version that it knows.
 * If it waited for a window of a week, a region that changes its leader every day would never drop anything. The safe point never
 * passes the timestamp of one window ago, so a read at a time within the window is always served.
 */
import type { SimulationHooks } from '../../base/simulation.js';
import type { ClusterRecord } from '../../rpc/messages/cluster-record.js';
import { defaultHistoryMs, historyMsOf } from '../../rpc/messages/history-window.js';
import { timestampOf } from '../../base/time/timestamp.js';
import type { RegionMeta } from '../region/metadata.js';

/** The safe point advances this many times per default window. */
const STEPS = 10;

interface Mark {
  /** The monotonic time at which `version` was the newest one. */
  readonly ms: number;
  readonly version: number;
}

export class SafePoint {
  /** One mark per step, oldest first. Only the first one can be as old as the window. */
  readonly #marks: Mark[] = [];
  readonly #defaultMs: number;
  readonly #cluster: { readonly record: ClusterRecord };

  constructor(cluster: { readonly record: ClusterRecord }, simulation?: SimulationHooks) {
    this.#cluster = cluster;
    this.#defaultMs = defaultHistoryMs(simulation);
  }

  /**
   * Returns a higher safe point, or 0 if none is due. The leader calls this about once a second, with the monotonic and the
   * region time. The safe point stays below `oldestLock`, a startTs or 0, because resolving that lock needs its commit record.
   */
  next(
    { keepsHistory, maxVersion, safePoint }: RegionMeta,
    nowMs: number,
    regionMs: number,
    oldestLock = 0,
  ): number {
    const marks = this.#marks;
    const last = marks.at(-1);
    if (last !== undefined && nowMs - last.ms < this.#defaultMs / STEPS) return 0;
    const historyMs = historyMsOf(this.#cluster.record, this.#defaultMs);
    marks.push({ ms: nowMs, version: maxVersion });
    marks.splice(0, marks.findIndex(({ ms }) => nowMs - ms < historyMs) - 1);
    const oldest = marks[0] as Mark;
    if (nowMs - oldest.ms < Math.min(historyMs, this.#defaultMs) || keepsHistory) return 0;
    // A version may lie in the future if the clock of an earlier leader was ahead.
    const unlocked = oldestLock === 0 ? Infinity : oldestLock - 1;
    const next = Math.min(oldest.version, timestampOf(regionMs - historyMs), unlocked);
    return next > safePoint ? next : 0;
  }
}
