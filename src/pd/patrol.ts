/**
 * Walks through the regions in key order, one window per scheduling round. The schedulers see the totals of all stores, but only the
 * regions of the window, so the cost of a round does not grow with the cluster. A small cluster fits into one window.
 */
import type { KnownRoute } from './routes.js';
import type { Refusal } from './schedule/operator.js';

const WINDOW_REGIONS = 500;
/** The most reasons for refusals that one pass collects. */
const REASONS_MAX = 100;

export class Patrol {
  /** The operators that the last complete pass found necessary but impossible. */
  refused: readonly Refusal[] = [];
  /** The refusals of the current pass, by reason. */
  #collected = new Map<string, Refusal>();
  /** The index of the first region of the next window. Splits and merges shift it a little, and the next pass makes up for that. */
  #next = 0;
  #passes = 0;

  /** Returns the next window. The caller then passes the refusals of its plan to `record`. */
  nextWindow(routes: readonly KnownRoute[]): readonly KnownRoute[] {
    // Every other pass has different borders, so that the merge scheduler sees each pair of neighbours together.
    const isShifted =
      this.#next === 0 && routes.length > WINDOW_REGIONS && this.#passes++ % 2 === 1;
    const [from, to] = [this.#next, this.#next + WINDOW_REGIONS - Number(isShifted)];
    this.#next = to < routes.length ? to : 0;
    return routes.slice(from, to);
  }

  record(refusals: readonly Refusal[]): void {
    for (const refusal of refusals) {
      const known = this.#collected.get(refusal.reason);
      if (known === undefined && this.#collected.size >= REASONS_MAX) continue;
      const regions = (known?.regions ?? 0) + refusal.regions;
      this.#collected.set(refusal.reason, { ...(known ?? refusal), regions });
    }
    if (this.#next !== 0) return;
    this.refused = [...this.#collected.values()];
    this.#collected = new Map();
  }
}
