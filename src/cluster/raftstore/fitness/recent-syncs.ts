/** The durations of the latest syncs of the Raft log, from which a store judges whether its disk is slow. */

const SYNCS_KEPT = 16;
/** Older syncs are ignored, so that an idle store does not count as slow for ever. */
const AGE_MS_MAX = 30_000;

export interface SyncSummary {
  readonly meanMs: number;
  readonly totalMs: number;
}

export class RecentSyncs {
  /** Two rings with the duration of each sync and the monotonic time of its end. */
  readonly #tookMs = new Float64Array(SYNCS_KEPT);
  readonly #endMs = new Float64Array(SYNCS_KEPT).fill(Number.NEGATIVE_INFINITY);
  #next = 0;

  record(tookMs: number, nowMs: number): void {
    this.#tookMs[this.#next] = tookMs;
    this.#endMs[this.#next] = nowMs;
    this.#next = (this.#next + 1) % SYNCS_KEPT;
  }

  /**
   * Summarizes the recent syncs without the longest one, because a single stall says little about a disk. `runningMs`
   * is the age of the sync in progress, or 0. That sync counts too, so that a very slow disk shows before several syncs
   * have ended.
   */
  summary(nowMs: number, runningMs: number): SyncSummary {
    const times = [...this.#tookMs].filter((_, i) => nowMs - (this.#endMs[i] as number) < AGE_MS_MAX);
    if (runningMs > 0) times.push(runningMs);
    if (times.length < 2) return { meanMs: 0, totalMs: 0 };
    const totalMs = times.reduce((sum, ms) => sum + ms, 0) - Math.max(...times);
    return { meanMs: totalMs / (times.length - 1), totalMs };
  }
}
