/**
 * Runs seeds in sequence until one finds a violation, sums their counters, and checks that the run had enough coverage.
 */

import { RARE_BRANCHES } from '../../base/simulation.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { ProcessMeter } from '../../env/process-meter.js';
import { Counts } from './counts.js';
import { addBranches, type BranchCounts, noBranches } from './hooks.js';
import { FAULT_KINDS, type FaultKind, type Plan } from './plan.js';
import { runSeed, type SeedOptions } from './run.js';
import { CLUSTER } from './scenarios/cluster.js';
import { DEFAULT_SCENARIO, SCENARIOS } from './scenarios/scenarios.js';
import type { Guarantee } from './violation.js';

export interface SimSettings extends SeedOptions {
  /** The name of a scenario. Default: DEFAULT_SCENARIO. */
  readonly scenario?: string;
  /** The first seed. The others are the consecutive numbers. */
  readonly seed: number;
  readonly seeds: number;
  /** Called after each seed with the number of finished seeds. */
  readonly onSeed?: ((done: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface SimFailure {
  readonly seed: number;
  readonly promise: Guarantee;
  readonly message: string;
  readonly plan: Plan;
  /** The last lines of the trace. */
  readonly lines: readonly string[];
  /** The command that repeats it. */
  readonly replay: string;
}

export interface SimReport {
  readonly seeds: number;
  readonly counts: Counts;
  readonly branches: Readonly<BranchCounts>;
  readonly cpuSeconds: number;
  /** The trace hash of the last seed. It is the same on every machine and version of Node. */
  readonly hash: string;
  readonly failure: SimFailure | undefined;
  /** The coverage gaps: events that were too rare for the run to prove anything. */
  readonly quiet: readonly string[];
}

const LINES_SHOWN = 30;

/** Runs the seeds. @throws the abort reason of `signal`. The seed that was running is then abandoned */
export async function runSeeds(settings: SimSettings): Promise<SimReport> {
  const { seed: first, seeds, onSeed, signal } = settings;
  const scenario = SCENARIOS.get(settings.scenario ?? DEFAULT_SCENARIO) ?? CLUSTER;
  const meter = new ProcessMeter();
  const startMs = meter.cpuMs();
  const counts = new Counts();
  const branches = noBranches();
  let hash = '';
  let failure: SimFailure | undefined;
  let done = 0;
  while (done < seeds && failure === undefined) {
    signal?.throwIfAborted();
    const seed = first + done;
    const running = runSeed(scenario, seed, settings);
    const result = await (signal === undefined ? running : unlessAborted(running, signal));
    counts.add(result.counts);
    addBranches(branches, result.branches);
    hash = result.hash;
    done++;
    onSeed?.(done);
    if (result.violation === undefined) continue;
    const { promise, message } = result.violation;
    const lines = result.lines.slice(-LINES_SHOWN);
    const replay = replayOf(seed, settings);
    failure = { seed, promise, message, plan: result.plan, lines, replay };
  }
  const cpuSeconds = Math.round((meter.cpuMs() - startMs) / 100) / 10;
  const quiet = failure === undefined ? coverageGapsOf(counts, branches, done, settings) : [];
  return { seeds: done, counts, branches, cpuSeconds, hash, failure, quiet };
}

function replayOf(seed: number, settings: SimSettings): string {
  const { faults, stormMs, scenario = DEFAULT_SCENARIO } = settings;
  const named = scenario === DEFAULT_SCENARIO ? '' : ` --scenario ${scenario}`;
  const kinds = faults.length === FAULT_KINDS.length ? '' : ` --faults ${faults.join(',') || 'none'}`;
  const encrypted = settings.isEncrypted === true ? ' --encrypted' : '';
  return `nokv sim${named} --seed ${seed}${kinds} --seconds ${stormMs / 1000}${encrypted}`;
}

/** The minimum average number of operations per seed. */
const OPERATIONS_LEAST = 50;
const FAULTS_LEAST = 3;
/** A run with at least this many seeds must have injected every allowed kind of fault. */
const SEEDS_FOR_KINDS = 30;
/** A run with all kinds of faults, and this many seeds of the default length, must take every rare branch. */
const SEEDS_FOR_BRANCHES = 100;

/** The counter that each kind of fault increases. */
export const COUNT_OF_KIND: Readonly<Record<FaultKind, keyof Counts>> = {
  kill: 'kills',
  power: 'powerCuts',
  freeze: 'freezes',
  cut: 'cuts',
  reset: 'resets',
  slow: 'slowLinks',
  clock: 'clockJumps',
  sync: 'failedSyncs',
  full: 'fullDisks',
  lose: 'lostDisks',
  members: 'additions',
  migrate: 'migrations',
  pd: 'pdFaults',
  blackout: 'blackouts',
  replies: 'replyLosses',
  knobs: 'knobSeeds',
  api: 'apiSeeds',
  leap: 'clockLeaps',
  rebuild: 'pdRebuilds',
  lasting: 'lastingFaults',
  image: 'oldImages',
  corrupt: 'flippedBytes',
  compact: 'compactedStores',
  steer: 'steerings',
};

/** Returns the coverage gaps of a run. */
export function coverageGapsOf(
  counts: Counts,
  branches: Readonly<BranchCounts>,
  seeds: number,
  { faults, stormMs, scenario = DEFAULT_SCENARIO }: SimSettings,
): string[] {
  const mustCount = SCENARIOS.get(scenario)?.mustCount;
  if (mustCount !== undefined) {
    const missing = seeds < SEEDS_FOR_KINDS ? [] : mustCount.filter((name) => counts[name] === 0);
    return missing.map((name) => `no ${name} in ${seeds} seeds`);
  }
  const problems: string[] = [];
  const share = (seeds * stormMs) / 20_000;
  if (counts.operations < OPERATIONS_LEAST * share) {
    problems.push(`${counts.operations} operations in ${seeds} seeds`);
  }
  if (faults.length > 0 && counts.faults < FAULTS_LEAST * share) {
    problems.push(`${counts.faults} faults in ${seeds} seeds`);
  }
  if (seeds < SEEDS_FOR_KINDS) return problems;
  for (const kind of faults) {
    if (counts[COUNT_OF_KIND[kind]] === 0) problems.push(`no fault of the kind ${kind}`);
  }
  if (Math.min(seeds, share) < SEEDS_FOR_BRANCHES || faults.length < FAULT_KINDS.length) return problems;
  for (const branch of RARE_BRANCHES) {
    if (branches[branch] === 0) problems.push(`the branch "${branch}" was never taken`);
  }
  return problems;
}
