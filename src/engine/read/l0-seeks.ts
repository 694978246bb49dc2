/**
 * Counts the seeks into L0 that scans would not have needed if L0 had been compacted. The picker compacts L0 once these seeks have
 * cost as much as the compaction would (compaction/picker.ts). All versions of a tree share one instance.
 */

/** The listener is called after this many seeks, or after an eighth of the total if that is more, because a pick takes time. */
const REPORT_SEEKS_MIN = 1024;

export class L0Seeks {
  /** The seeks since a compaction last took tables out of L0. */
  total = 0;
  /** Receives the number of seeks since its last call. It runs in the middle of a read, so it must not change the tree. */
  listener: ((seeks: number) => void) | undefined = undefined;
  #unreported = 0;

  /** Counts one seek of a cursor that merges the sorted runs with these level numbers. One run would remain after any compaction. */
  count(runs: readonly { readonly number: number }[]): void {
    let l0Runs = 0;
    for (const { number } of runs) if (number === 0) l0Runs++;
    const extra = Math.min(l0Runs, runs.length - 1);
    if (extra > 0) this.add(extra);
  }

  add(seeks: number): void {
    this.total += seeks;
    this.#unreported += seeks;
    const unreported = this.#unreported;
    if (unreported < REPORT_SEEKS_MIN || 8 * unreported < this.total) return;
    this.#unreported = 0;
    this.listener?.(unreported);
  }

  reset(): void {
    this.total = 0;
    this.#unreported = 0;
  }
}
