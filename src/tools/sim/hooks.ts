/**
 * The simulator's side of `env.simulation`: the constants of one seed, its injected events, and the rare branches that
 * it took.
 */

import type { Failpoint } from '../../base/failpoints.js';
import type { Prng } from '../../base/prng.js';
import {
  type BuggifyPoint,
  type Knob,
  RARE_BRANCHES,
  type RareBranch,
  type SimulationHooks,
} from '../../base/simulation.js';

/** The constants that differ from production in one seed. */
export type Knobs = Readonly<Partial<Record<Knob, number>>>;

/** How often each rare branch was taken. */
export type BranchCounts = Record<RareBranch, number>;

export const noBranches = (): BranchCounts =>
  Object.fromEntries(RARE_BRANCHES.map((branch) => [branch, 0])) as BranchCounts;

export function addBranches(sum: BranchCounts, more: Readonly<BranchCounts>): void {
  for (const branch of RARE_BRANCHES) sum[branch] += more[branch];
}

/** A seed keeps the production value of a knob, or takes one of these. */
const KNOB_VALUES: Readonly<Partial<Record<Knob, readonly number[]>>> = {
  scanPageRows: [1, 1, 2, 2, 3, 5],
  historyMs: [1500, 4000],
  deduplicatedWritesMax: [2, 20],
  clearRowsMax: [2, 3, 5],
  runningCallsMax: [4, 16, 64],
  nearbyRegions: [1, 2],
  requestIdLifetimeMs: [50, 300, 1500],
  admittedBytesMax: [4096, 16_384],
  defersWhenIdle: [1],
};

/** The judge of recorded transactions reads all versions from the disks, so only seeds without it `mayDropHistory`. */
export function drawKnobs(random: Prng, mayDropHistory: boolean): Knobs {
  const drawn = Object.entries(KNOB_VALUES).flatMap(([name, values]) => {
    const value = values[random.below(values.length + 1)];
    if (name === 'historyMs' && !mayDropHistory) return [];
    return value === undefined ? [] : [[name, value] as const];
  });
  return Object.fromEntries(drawn);
}

export class SeedHooks implements SimulationHooks {
  readonly branches: BranchCounts = noBranches();
  /** The chance of each injected event, out of 100. It is 0 before and after the storm. */
  buggifyPercent = 0;
  /**
   * True during the storm of a seed whose leaders split small regions. Other seeds rely on the region boundaries of
   * their plan.
   */
  maySplit = false;
  /** True during a fault that stalls the engines. */
  isApplySlow = false;
  onCommit: ((primary: Uint8Array) => void) | undefined = undefined;
  readonly #knobs: Knobs;
  readonly #random: Prng;

  constructor(knobs: Knobs, random: Prng) {
    // The workloads have so few keys that scans would never skip with the production stride.
    this.#knobs = { deadStrideKeys: 1, ...knobs };
    this.#random = random;
  }

  buggify(point: BuggifyPoint): boolean {
    if (point === 'slow apply') return this.isApplySlow;
    if (point === 'early split') return this.maySplit && this.#random.chance(1, 4);
    // A move shows a fault only if a write falls between two reads of the view, so it has to be frequent.
    if (point === 'early move of a view') return this.buggifyPercent > 0 && this.#random.chance(1, 2);
    return this.buggifyPercent > 0 && this.#random.chance(this.buggifyPercent, 100);
  }

  knob(name: Knob, usual: number): number {
    return this.#knobs[name] ?? usual;
  }

  reach(branch: RareBranch): void {
    this.branches[branch]++;
  }

  hit(point: Failpoint, key?: Uint8Array): void {
    if (point === 'before-commit' && key !== undefined) this.onCommit?.(key);
  }
}
