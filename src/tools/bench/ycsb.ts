/**
 * Implements `nokv bench ycsb`: each round runs every workload on every engine. The engines alternate within a round,
 * so that a drift in the machine's speed favours none of them.
 *
 * NoKV uses the workdir, which keeps the database of its last run. The other engines use a directory next to it, which
 * is locked for the whole run and removed at the end.
 */

import { claimDirectory, emptyDirectory, ClaimedDirectory } from '../../env/claimed-directory.js';
import { ProcessMeter } from '../../env/process-meter.js';
import type { ClusterClient } from '../../library/client/cluster-client.js';
import { claimCluster } from './claimed-cluster.js';
import type { BenchEngine } from './engine.js';
import { type EngineName, isNokv, isRival, makeEngine } from './engines.js';
import type { BenchMachine, Progress } from './machine.js';
import type { BenchRow } from './rows.js';
import { type RunSettings, runEngine } from './runner.js';
import type { ReaderThreads } from './shared-operations.js';

export interface YcsbRequest {
  readonly settings: RunSettings;
  readonly engines: readonly EngineName[];
  readonly rounds: number;
  readonly workdir: string;
  /** Connects the engine `cluster`. */
  readonly connect?: (() => Promise<ClusterClient>) | undefined;
  /**
   * If true, the directories may hold other files, which are destroyed, and a cluster may have other keys "user...",
   * which stay.
   */
  readonly isOverwriting?: boolean;
  /** The directory from which rival packages are resolved, in addition to NoKV's own location. */
  readonly moduleDirectory: string;
}

/** One engine in one round, as plain data. */
export interface YcsbRun {
  readonly settings: RunSettings;
  readonly engine: EngineName;
  readonly round: number;
  readonly directory: string;
  readonly moduleDirectory: string;
  readonly connect?: (() => Promise<ClusterClient>) | undefined;
}

/**
 * Returns the rows of all rounds in execution order. `runOne` runs one engine once, in this process or a child.
 * @throws LockedError or NokvError NOKV_INVALID, before anything runs, if a directory is in use or holds other data
 */
export async function runYcsb(
  request: YcsbRequest,
  runOne: (run: YcsbRun) => Promise<readonly BenchRow[]>,
): Promise<BenchRow[]> {
  const machine = new ProcessMeter();
  const { engines, workdir, isOverwriting = false, connect } = request;
  const beside = besideWorkdir(workdir);
  const rows: BenchRow[] = [];
  const held = engines.some(isRival) ? await ClaimedDirectory.claim(beside, isOverwriting) : undefined;
  try {
    if (engines.some(isNokv)) await claimDirectory(workdir, isOverwriting);
    if (connect !== undefined) {
      const client = await connect();
      await claimCluster(client, isOverwriting).finally(() => client.close());
    }
    for (let round = 1; round <= request.rounds; round++) {
      for (const engine of engines) {
        const { settings, moduleDirectory } = request;
        const directory = isNokv(engine) ? workdir : `${beside}/${engine}`;
        const run = { settings, engine, round, directory, moduleDirectory, connect };
        rows.push(...(await runOne(run)));
        if (isRival(engine)) machine.removeDirectory(directory);
      }
    }
  } finally {
    held?.remove();
  }
  return rows;
}

/** Runs one engine once in this process. `signal` stops it within a turn of the loop. */
export async function runHere(run: YcsbRun, progress: Progress, signal: AbortSignal): Promise<BenchRow[]> {
  const machine: BenchMachine = new ProcessMeter();
  const { moduleDirectory, settings, connect } = run;
  const valueBytes = settings.values.kind === 'fixed' ? settings.values.bytes : 1;
  const engine: BenchEngine = await makeEngine(run.engine, {
    machine,
    moduleDirectory,
    valueBytes,
    connect,
  });
  const { directory, round } = run;
  const readers = isNokv(run.engine) ? await makeReaders(settings.readers) : undefined;
  const clear = async (): Promise<void> => {
    if (isNokv(run.engine)) await emptyDirectory(directory);
    else if (isRival(run.engine)) machine.removeDirectory(directory);
  };
  const place = { machine, progress, directory, clear, readers, round, signal };
  return runEngine(engine, settings, place);
}

/** Imports the reader module on demand, so that the bundle has a separate file for the threads to run. */
async function makeReaders(count = 0): Promise<ReaderThreads | undefined> {
  if (count === 0) return undefined;
  const { NokvReaderThreads } = await import('./reader-threads.js');
  return new NokvReaderThreads(count);
}

/** Where rivals keep their data during a run. */
export function besideWorkdir(workdir: string): string {
  return `${workdir.replace(/[/\\]+$/, '')}.rivals`;
}
