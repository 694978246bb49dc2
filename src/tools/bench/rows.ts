/**
 * One row of results: an engine, a workload, a round; and the median over the rounds. The table of
 * columns drives CSV and JSON, so that both have the same names: first those of the reference, in its
 * order, then ours.
 */

import type { Histogram } from './histogram.js';
import { type Operation, OPERATIONS } from './workloads.js';

/** Percentiles kept for the latency curve. */
export const CURVE_PERCENTS = [0, 10, 25, 50, 75, 90, 95, 97.5, 99, 99.5, 99.9, 99.95, 99.99, 100] as const;

/** A summary of latencies in nanoseconds. */
export interface Latencies {
  /** Mean of the latencies themselves, not time / operations. */
  readonly avgNs: number;
  readonly p50Ns: number;
  readonly p95Ns: number;
  readonly p99Ns: number;
  readonly p999Ns: number;
  readonly maxNs: number;
  /** Nanoseconds at CURVE_PERCENTS. */
  readonly curveNs: readonly number[];
}

/** The latencies of one kind of operation. */
export interface KindLatencies extends Latencies {
  readonly kind: Operation;
  readonly ops: number;
}

/**
 * The inherited latencies are those of all operations together. They hide a slow kind beside a fast one, so reports
 * prefer `kinds`.
 */
export interface BenchRow extends Latencies {
  /** "YCSB-A", "YCSB-LOAD". */
  readonly name: string;
  readonly engine: string;
  /** "load" or the name of a workload. */
  readonly workload: string;
  /** Durability: os or disk. */
  readonly mode: string;
  /** From 1; 0 in a median over rounds. */
  readonly round: number;
  readonly ops: number;
  readonly opsPerSec: number;
  /** The kinds of operation that have run, in the order of OPERATIONS. */
  readonly kinds: readonly KindLatencies[];
  /** Load: until back pressure is gone. Workloads: until the last acknowledgement. */
  readonly durationNs: number;
  /** From the last acknowledgement until no background work is left. */
  readonly settleNs: number;
  /** Values read and values and keys written, bytes. */
  readonly dataBytes: number;
  readonly reads: number;
  readonly updates: number;
  readonly inserts: number;
  readonly scans: number;
  readonly scanItems: number;
  readonly rmw: number;
  readonly misses: number;
  /** Transactions that were refused at least once; null when there were no transactions. */
  readonly conflicts: number | null;
  /** The total number of transaction retries, or null if there were no transactions. */
  readonly retries: number | null;
  /** Sizes of the prepared values, bytes. */
  readonly valAvg: number;
  readonly valP50: number;
  readonly valP95: number;
  readonly valP99: number;
  /** CPU of all threads of the process over the phase and its settling. */
  readonly cpuMs: number;
  /** Resident memory of the process: highest in the phase; before the engine was opened. */
  readonly rssPeakBytes: number;
  readonly rssBaseBytes: number;
  /** The size of the database after the phase. */
  readonly diskBytes: number;
  /**
   * The bytes written to disk per byte of keys and values. Null if nothing was written or the platform does not count.
   */
  readonly writeAmplification: number | null;
  readonly cacheHitRate: number | null;
}

interface Column {
  readonly name: string;
  readonly of: (row: BenchRow) => string | number | null;
}

const MEGABYTE = 1024 * 1024;

/** Exactly the CSV columns of the reference, in its order. */
const REFERENCE_COLUMNS: readonly Column[] = [
  { name: 'name', of: (row) => row.name },
  { name: 'engine', of: (row) => row.engine },
  { name: 'workload', of: (row) => row.workload },
  { name: 'ops', of: (row) => row.ops },
  { name: 'ops_per_sec', of: (row) => round(row.opsPerSec, 2) },
  { name: 'avg_ns', of: (row) => round(row.avgNs, 0) },
  { name: 'p50_ns', of: (row) => round(row.p50Ns, 0) },
  { name: 'p95_ns', of: (row) => round(row.p95Ns, 0) },
  { name: 'p99_ns', of: (row) => round(row.p99Ns, 0) },
  { name: 'duration_ns', of: (row) => round(row.durationNs, 0) },
  { name: 'data_bytes', of: (row) => round(row.dataBytes, 0) },
  { name: 'data_mb', of: (row) => round(row.dataBytes / MEGABYTE, 2) },
  { name: 'reads', of: (row) => row.reads },
  { name: 'updates', of: (row) => row.updates },
  { name: 'inserts', of: (row) => row.inserts },
  { name: 'scans', of: (row) => row.scans },
  { name: 'scan_items', of: (row) => row.scanItems },
  { name: 'rmw', of: (row) => row.rmw },
  { name: 'val_avg', of: (row) => round(row.valAvg, 2) },
  { name: 'val_p50', of: (row) => row.valP50 },
  { name: 'val_p95', of: (row) => row.valP95 },
  { name: 'val_p99', of: (row) => row.valP99 },
];

const OWN_COLUMNS: readonly Column[] = [
  { name: 'mode', of: (row) => row.mode },
  { name: 'round', of: (row) => row.round },
  { name: 'p999_ns', of: (row) => round(row.p999Ns, 0) },
  { name: 'max_ns', of: (row) => round(row.maxNs, 0) },
  { name: 'settle_ns', of: (row) => round(row.settleNs, 0) },
  { name: 'misses', of: (row) => row.misses },
  { name: 'cpu_ms', of: (row) => round(row.cpuMs, 1) },
  { name: 'rss_peak_bytes', of: (row) => row.rssPeakBytes },
  { name: 'rss_base_bytes', of: (row) => row.rssBaseBytes },
  { name: 'disk_bytes', of: (row) => row.diskBytes },
  { name: 'write_amplification', of: (row) => orNull(row.writeAmplification, 3) },
  { name: 'cache_hit_rate', of: (row) => orNull(row.cacheHitRate, 4) },
];

const COLUMNS: readonly Column[] = [...REFERENCE_COLUMNS, ...OWN_COLUMNS];

/** The columns appended if the run has transactions. */
const TRANSACTION_COLUMNS: readonly Column[] = [
  { name: 'conflicts', of: (row) => row.conflicts },
  { name: 'retries', of: (row) => row.retries },
];

/** Returns the columns to report for these rows. */
export function columnsOf(rows: readonly BenchRow[]): readonly Column[] {
  return rows.some(hasTransactions) ? [...COLUMNS, ...TRANSACTION_COLUMNS] : COLUMNS;
}

export function hasTransactions(row: BenchRow): boolean {
  return row.conflicts !== null;
}

/**
 * A row as it stands in JSON output. `curve` pairs percentiles with nanoseconds, and `latencies` has a member for each
 * kind.
 */
export type JsonRow = Readonly<Record<string, string | number | null | object>>;

export function toJsonRow(row: BenchRow): JsonRow {
  const json: Record<string, JsonRow[string]> = {};
  for (const column of columnsOf([row])) json[column.name] = column.of(row);
  json['curve'] = curveOf(row);
  json['latencies'] = Object.fromEntries(row.kinds.map((one) => [one.kind, toJsonKind(one)]));
  return json;
}

function toJsonKind(one: KindLatencies): JsonRow {
  return {
    ops: one.ops,
    avg_ns: round(one.avgNs, 0),
    p50_ns: round(one.p50Ns, 0),
    p95_ns: round(one.p95Ns, 0),
    p99_ns: round(one.p99Ns, 0),
    p999_ns: round(one.p999Ns, 0),
    max_ns: round(one.maxNs, 0),
    curve: curveOf(one),
  };
}

const curveOf = ({ curveNs }: Latencies): number[][] =>
  CURVE_PERCENTS.map((percent, i) => [percent, round(curveNs[i] ?? 0, 0)]);

export function kindLatencies(kind: Operation, latency: Histogram): KindLatencies {
  return { kind, ops: latency.count, ...latencyMetrics(latency) };
}

/** Summarizes a histogram of latencies in nanoseconds. */
export function latencyMetrics(latency: Histogram): Latencies {
  return {
    avgNs: latency.mean,
    p50Ns: latency.percentile(50),
    p95Ns: latency.percentile(95),
    p99Ns: latency.percentile(99),
    p999Ns: latency.percentile(99.9),
    maxNs: latency.max,
    curveNs: CURVE_PERCENTS.map((percent) => latency.percentile(percent)),
  };
}

/**
 * Returns one row per engine and workload, in order of first appearance. Each measurement is its own median over the
 * rounds (the mean of the middle two for an even count).
 */
export function medianRows(rows: readonly BenchRow[]): BenchRow[] {
  const groups = Map.groupBy(rows, (row) => JSON.stringify([row.engine, row.workload]));
  return [...groups.values()].map(medianRow);
}

function medianRow(rows: readonly BenchRow[]): BenchRow {
  const all = rows.flatMap(({ kinds }) => kinds);
  // A rare kind may be missing from some rounds.
  const kinds = OPERATIONS.map((kind) => all.filter((one) => one.kind === kind))
    .filter(({ length }) => length > 0)
    .map(medianOfEach);
  return { ...medianOfEach(rows), round: 0, kinds };
}

/** Returns the median of each number, and of each point of the curve. The other fields are those of the first row. */
function medianOfEach<T extends Latencies>(rows: readonly T[]): T {
  const first = rows[0] as T;
  const curveNs = first.curveNs.map((_, i) => median(rows.map((row) => row.curveNs[i] as number)));
  const medians = (Object.keys(first) as (keyof T)[]).flatMap((name) => {
    const known = rows.map((row): unknown => row[name]).filter((value) => typeof value === 'number');
    return known.length === 0 ? [] : [[name, median(known)] as const];
  });
  return { ...first, ...Object.fromEntries(medians), curveNs };
}

/** Requires at least one value. */
export function median(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  const middle = sorted.length >>> 1;
  const upper = sorted[middle] as number;
  return sorted.length % 2 === 1 ? upper : ((sorted[middle - 1] as number) + upper) / 2;
}

function round(value: number, digits: number): number {
  const unit = 10 ** digits;
  return Math.round(value * unit) / unit;
}

function orNull(value: number | null, digits: number): number | null {
  return value === null ? null : round(value, digits);
}
