/** Many seeds, one after the other, up to the first that breaks a promise; what they did altogether, and whether that was enough. */
import { RARE_BRANCHES } from '../base/simulation.js';
import { ProcessMeter } from '../env/process-meter.js';
import { Counts } from './counts.js';
import { addBranches, type BranchCounts, noBranches } from './hooks.js';
import { NOKV_PROGRAM } from './nokv/program.js';
import { FAULT_KINDS, type FaultKind, type Plan } from './plan.js';
import type { ClusterProgram } from './program.js';
import { runSeed } from './run-seed.js';
import type { Promised } from './violation.js';

export interface SimSettings {
  /** The others follow it. */
  readonly seed: number;
  readonly seeds: number;
  readonly faults: readonly FaultKind[];
  /** How long faults strike in each, of simulated time. */
  readonly stormMs: number;
  /** Hears every line of the story. */
  readonly onLine?: ((line: string) => void) | undefined;
  /** Hears how many seeds are done. */
  readonly onSeed?: ((done: number) => void) | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface SimFailure {
  readonly seed: number;
  readonly promise: Promised;
  readonly message: string;
  readonly plan: Plan;
  /** The end of the story. */
  readonly lines: readonly string[];
  /** The command that repeats it. */
  readonly replay: string;
}

export interface SimReport {
  readonly seeds: number;
  readonly counts: Counts;
  readonly branches: Readonly<BranchCounts>;
  readonly cpuSeconds: number;
  /** Of the last seed: the same on every machine and version of Node. */
  readonly hash: string;
  readonly failure: SimFailure | undefined;
  /** What there was too little of for the run to prove anything. */
  readonly quiet: readonly string[];
}

const LINES_SHOWN = 30;

/** @throws what `signal` says when it is aborted, between two seeds */
export async function runSeeds(
  settings: SimSettings,
  program: ClusterProgram = NOKV_PROGRAM,
): Promise<SimReport> {
  const { seed: first, seeds, faults, stormMs, onLine, onSeed, signal } = settings;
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
    const result = await runSeed(seed, program, { faults, stormMs, onLine });
    counts.add(result.counts);
    addBranches(branches, result.branches);
    hash = result.hash;
    done++;
    onSeed?.(done);
    if (result.violation === undefined) continue;
    const { promise, message } = result.violation;
    const lines = result.lines.slice(-LINES_SHOWN);
    failure = {
      seed,
      promise,
      message,
      plan: result.plan,
      lines,
      replay: replayOf(seed, settings),
    };
  }
  const cpuSeconds = Math.round((meter.cpuMs() - startMs) / 100) / 10;
  const quiet = failure === undefined ? quietnessOf(counts, branches, done, settings) : [];
  return { seeds: done, counts, branches, cpuSeconds, hash, failure, quiet };
}

function replayOf(seed: number, { faults, stormMs }: SimSettings): string {
  const kinds =
    faults.length === FAULT_KINDS.length ? '' : ` --faults ${faults.join(',') || 'none'}`;
  return `nokv sim --seed ${seed}${kinds} --seconds ${stormMs / 1000}`;
}

/** Each seed must come to this on average. */
const OPERATIONS_LEAST = 50;
const FAULTS_LEAST = 3;
/** From so many seeds on every kind of fault that may strike must have struck. */
const SEEDS_FOR_KINDS = 30;
/** A run with all kinds of faults, and this many seeds of the default length, must take every rare branch. */
const SEEDS_FOR_BRANCHES = 100;

const COUNT_OF_KIND: Readonly<Record<FaultKind, keyof Counts>> = {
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
};

/** What there was too little of. */
export function quietnessOf(
  counts: Counts,
  branches: Readonly<BranchCounts>,
  seeds: number,
  { faults, stormMs }: SimSettings,
): string[] {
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
  if (Math.min(seeds, share) < SEEDS_FOR_BRANCHES || faults.length < FAULT_KINDS.length)
    return problems;
  for (const branch of RARE_BRANCHES) {
    if (branches[branch] === 0) problems.push(`the branch "${branch}" was never taken`);
  }
  return problems;
}
