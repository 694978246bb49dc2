/**
 * Implements `nokv bench transfer`. Each round runs one phase per percentage of cross-region transfers, on a dedicated
 * database or on a cluster, whose other rows are left alone. Results use the YCSB row format: a transfer counts as a
 * read-modify-write, and a sum of all accounts as a scan.
 */

import type { UserRange } from '../../base/key-range.js';
import type { OpenOptions } from '../../engine/options.js';
import { claimDirectory } from '../../env/claimed-directory.js';
import { createNodeEnv } from '../../env/node-env.js';
import { ProcessMeter } from '../../env/process-meter.js';
import { open } from '../../index.js';
import type { ClusterClient } from '../../library/client/cluster-client.js';
import { Accounts, type MoneyDb } from './accounts.js';
import { type BenchMachine, type Progress, writtenBetween } from './machine.js';
import { type BenchRow, kindLatencies, latencyMetrics } from './rows.js';
import type { TransferSettings } from './transfer-settings.js';
import { runTransferPhase, type TransferTally } from './transfers.js';
import { invalid } from './workloads.js';

export interface TransferCluster {
  connect(): Promise<ClusterClient>;
  regions(): Promise<readonly UserRange[]>;
}

export interface TransferRequest {
  readonly settings: TransferSettings;
  readonly rounds: number;
  /** Left as the database of the last run. */
  readonly workdir: string;
  readonly isOverwriting: boolean;
  /** The options of the embedded database. */
  readonly options: OpenOptions;
  /** If set, the benchmark runs on this cluster instead of the workdir. */
  readonly cluster: TransferCluster | undefined;
}

/** The database or cluster that holds the accounts. */
interface Place {
  readonly engine: 'nokv' | 'cluster';
  readonly db: MoneyDb;
  readonly regions: readonly UserRange[];
  /** Resolves when no background work is left. */
  idle(): Promise<void>;
  close(): Promise<void>;
}

const ONE_REGION: readonly UserRange[] = [{ start: undefined, end: undefined }];

/**
 * Rows of every round, in the order they ran.
 * @throws NokvError NOKV_UNHEALTHY when money is not conserved; as runYcsb
 */
export async function runTransfers(
  request: TransferRequest,
  progress: Progress,
  signal: AbortSignal,
): Promise<BenchRow[]> {
  const { settings } = request;
  const machine = new ProcessMeter();
  const rssBaseBytes = machine.residentBytes();
  const place = await openPlace(request);
  try {
    const run = createNodeEnv().random.u32().toString(36);
    const accounts = new Accounts(place.db, place.regions, { ...settings, run });
    const cross = crossOf(settings, accounts.regions);
    const rows: BenchRow[] = [];
    try {
      await accounts.open(signal);
      for (let round = 1; round <= request.rounds; round++) {
        for (const crossPercent of cross) {
          const phase = { accounts, machine, progress, crossPercent, signal };
          const row = await runPhase(place, request, { ...phase, round });
          rows.push({ ...row, rssBaseBytes });
        }
      }
    } finally {
      const isWhole = rows.length === request.rounds * cross.length;
      // If the check failed, the accounts are kept for inspection.
      if (place.engine === 'cluster' && (isWhole || signal.aborted)) await accounts.remove();
    }
    return rows;
  } finally {
    await place.close();
  }
}

interface Phase {
  readonly accounts: Accounts;
  readonly machine: BenchMachine;
  readonly progress: Progress;
  readonly crossPercent: number;
  readonly round: number;
  readonly signal: AbortSignal;
}

async function runPhase(
  place: Place,
  { settings, workdir }: TransferRequest,
  phase: Phase,
): Promise<Omit<BenchRow, 'rssBaseBytes'>> {
  const { accounts, machine, progress, crossPercent, round } = phase;
  const workload = `transfer-${crossPercent}`;
  const isEmbedded = place.engine === 'nokv';
  const cpuBefore = machine.cpuMs();
  const writtenBefore = machine.bytesWritten();
  progress.start(`${place.engine} ${workload}, round ${round}, seconds`, settings.durationMs / 1000);
  let tally: TransferTally;
  try {
    const seed = settings.seed + round;
    // An embedded database reads in the clients' thread, so the checker must pause longer.
    const rest = isEmbedded ? 9 : 1;
    tally = await runTransferPhase({ ...settings, ...phase, seed, rest });
  } finally {
    progress.end();
  }
  const doneMs = machine.nowMs();
  await place.idle();
  const written = isEmbedded ? writtenBetween(writtenBefore, machine.bytesWritten()) : null;
  const bytes = 2 * tally.transfers * accounts.rowBytes;
  return {
    name: workload.toUpperCase(),
    engine: place.engine,
    workload,
    mode: settings.durability,
    round,
    ...transferMetrics(tally, accounts.keys.length, settings.valueBytes),
    settleNs: (machine.nowMs() - doneMs) * 1e6,
    cpuMs: machine.cpuMs() - cpuBefore,
    diskBytes: isEmbedded ? machine.diskBytes(workdir) : 0,
    writeAmplification: written === null || bytes === 0 ? null : written / bytes,
    cacheHitRate: null,
    dataBytes: bytes + 2 * tally.transfers * settings.valueBytes,
  };
}

function transferMetrics(tally: TransferTally, accounts: number, valueBytes: number) {
  const { transfers, checks, conflicts, retries, durationMs } = tally;
  return {
    ops: transfers,
    opsPerSec: durationMs > 0 ? (transfers / durationMs) * 1000 : 0,
    ...latencyMetrics(tally.latency),
    kinds: [kindLatencies('rmw', tally.latency)],
    durationNs: durationMs * 1e6,
    reads: 0,
    updates: 0,
    inserts: 0,
    scans: checks,
    scanItems: checks * accounts,
    rmw: transfers,
    misses: 0,
    conflicts,
    retries,
    valAvg: valueBytes,
    valP50: valueBytes,
    valP95: valueBytes,
    valP99: valueBytes,
    rssPeakBytes: tally.residentBytesPeak,
  };
}

async function openPlace(request: TransferRequest): Promise<Place> {
  const { cluster, workdir, settings } = request;
  if (cluster !== undefined) {
    const regions = await cluster.regions();
    const db = await cluster.connect();
    const idle = (): Promise<void> => Promise.resolve();
    return { engine: 'cluster', db, regions, idle, close: () => db.close() };
  }
  await claimDirectory(workdir, request.isOverwriting);
  const db = await open(workdir, { ...request.options, durability: settings.durability });
  const [idle, close] = [() => db.settle(), () => db.close()];
  return { engine: 'nokv', db, regions: ONE_REGION, idle, close };
}

/** @throws NokvError NOKV_INVALID when there are too few regions, or accounts in them */
function crossOf({ cross, accounts }: TransferSettings, regions: number): readonly number[] {
  if (accounts < 2 * regions) {
    throw invalid(
      `${accounts} accounts in ${regions} regions`,
      `Give --accounts ${2 * regions} or more: two for each region`,
    );
  }
  if (regions > 1) return cross ?? [0, 100];
  if (cross === undefined || cross.every((percent) => percent === 0)) return [0];
  throw invalid(
    'there is one region, and nothing between two',
    'Leave out --cross, or measure a cluster with several regions',
  );
}
