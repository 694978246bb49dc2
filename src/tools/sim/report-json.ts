/** Converts the report of a run to and from the --json format, in which child processes also return their results. */

import type { Counts } from './counts.js';
import type { SimFailure, SimReport } from './run-seeds.js';

type Plain = Readonly<Record<string, unknown>>;

export function perMinuteOf(cpuSeconds: number): (count: number) => number {
  return (count) => Math.round((count * 60) / Math.max(0.1, cpuSeconds));
}

const snake = (name: string): string => name.replace(/[A-Z]/g, (c) => `_${c.toLowerCase()}`);

/** Returns the counters under their names in the report. */
export const plainCounts = (counts: Counts): Readonly<Record<string, number>> =>
  Object.fromEntries(Object.entries(counts).map(([name, count]) => [snake(name), Number(count)]));

export function plainReport(report: SimReport): Plain {
  const { seeds, counts, branches, cpuSeconds, hash, failure, quiet } = report;
  const perMinute = perMinuteOf(cpuSeconds);
  return {
    seeds,
    cpu_seconds: cpuSeconds,
    ...plainCounts(counts),
    faults: counts.faults,
    operations_per_cpu_minute: perMinute(counts.operations),
    faults_per_cpu_minute: perMinute(counts.faults),
    rare_branches: branches,
    trace_hash: hash,
    too_quiet: quiet,
    failure: failure ?? null,
  };
}

/** Adds the counts of a plain report. */
export function addPlain(counts: Counts, plain: Plain): void {
  for (const name of Object.keys(counts) as (keyof Counts)[]) {
    (counts[name] as number) += Number(plain[snake(name)]);
  }
}

/** Requires one that `plainReport` made. */
export const failureOf = ({ failure }: Plain): SimFailure | undefined => (failure as SimFailure | null) ?? undefined;
