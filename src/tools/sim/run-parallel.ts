/**
 * Runs seeds in parallel child processes. Each process runs a chunk of seeds in sequence. The result does not depend on
 * how fast the processes are.
 */

import { NokvError } from '../../base/errors.js';
import { runAgain } from '../../env/node-processes.js';
import { Counts } from './counts.js';
import { addBranches, type BranchCounts, noBranches } from './hooks.js';
import { FAULT_KINDS } from './plan.js';
import { addPlain, failureOf } from './report-json.js';
import { coverageGapsOf, type SimReport, type SimSettings } from './run-seeds.js';

/**
 * The seeds of one process. Its first seeds cost several times as much as later ones, because the code is not optimized
 * yet.
 */
const CHUNK_MIN = 10;
const CHUNK_MAX = 50;
/** Each job gets several chunks, so that all jobs end at about the same time. */
const CHUNKS_PER_JOB = 2;

type Plain = Readonly<Record<string, unknown>>;

/** Runs `nokv` with these arguments, and resolves with the "data" of --json. */
export type RunCommand = (args: readonly string[], signal: AbortSignal) => Promise<Plain>;

async function runInProcess(args: readonly string[], signal: AbortSignal): Promise<Plain> {
  const text = await runAgain([...args, '--jobs', '1', '--json', '--quiet'], signal);
  const { data } = (text === '' ? {} : JSON.parse(text)) as { readonly data?: Plain };
  if (data !== undefined) return data;
  throw new NokvError('NOKV_IO', `Cannot run seeds in another process: ${text}`);
}

/** Runs the seeds and combines their reports. @throws the error of `run`, or the abort reason of `signal` */
export async function runSeedsInParallel(
  settings: SimSettings,
  processes: number,
  run: RunCommand = runInProcess,
): Promise<SimReport> {
  const { seed: first, seeds, faults, stormMs, onSeed, scenario } = settings;
  const { signal = new AbortController().signal } = settings;
  const kinds = faults.length === FAULT_KINDS.length ? 'all' : faults.join(',') || 'none';
  const reports: Plain[] = [];
  const share = Math.ceil(seeds / (processes * CHUNKS_PER_JOB));
  const size = Math.min(CHUNK_MAX, Math.max(CHUNK_MIN, share));
  const chunks = Math.ceil(seeds / size);
  let [next, done] = [0, 0];
  const work = async (): Promise<void> => {
    while (next < chunks) {
      signal.throwIfAborted();
      const chunk = next++;
      const count = Math.min(size, seeds - chunk * size);
      const args = ['sim', '--seed', String(first + chunk * size), '--seeds', String(count)];
      const rest = ['--faults', kinds, '--seconds', `${stormMs / 1000}`];
      if (scenario !== undefined) rest.push('--scenario', scenario);
      if (settings.isEncrypted === true) rest.push('--encrypted');
      const report = await run([...args, ...rest], signal);
      reports[chunk] = report;
      // After a failure, later chunks no longer matter.
      if (failureOf(report) !== undefined) next = chunks;
      onSeed?.((done += count));
    }
  };
  await Promise.all(Array.from({ length: Math.min(processes, chunks) }, work));
  const last = reports.findIndex((report) => failureOf(report) !== undefined);
  return merged(last < 0 ? reports : reports.slice(0, last + 1), settings);
}

function merged(reports: readonly Plain[], settings: SimSettings): SimReport {
  const counts = new Counts();
  const branches = noBranches();
  let [seeds, cpuSeconds] = [0, 0];
  for (const report of reports) {
    addPlain(counts, report);
    addBranches(branches, report['rare_branches'] as BranchCounts);
    seeds += Number(report['seeds']);
    cpuSeconds += Number(report['cpu_seconds']);
  }
  const last = reports.at(-1) ?? {};
  const failure = failureOf(last);
  return {
    seeds,
    counts,
    branches,
    cpuSeconds: Math.round(cpuSeconds * 10) / 10,
    hash: String(last['trace_hash']),
    failure,
    quiet: failure === undefined ? coverageGapsOf(counts, branches, seeds, settings) : [],
  };
}
