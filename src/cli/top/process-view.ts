/** The `nokv top` view of one process: a database, a Redis gateway, or a cluster node. */

import { formatBytes, formatDuration } from '../../base/text/units.js';
import {
  listAt,
  numberAt,
  p99Ms,
  type ShownStats,
  syncHistograms,
  textAt,
  valueAt,
} from '../../env/metrics/stats-fields.js';
import { right, shortened } from '../format/table.js';
import { bytes, count, duration, percent } from '../reports/stats-text.js';
import { type Metric, section, type View } from './view.js';

const KEY_WIDTH = 60;

type ProcessSample = ReturnType<typeof processSample>;

const METRICS: readonly Metric<ProcessSample>[] = [
  { name: 'READS/s', value: (sample) => sample.reads_per_second, format: String },
  { name: 'WRITES/s', value: (sample) => sample.writes_per_second, format: String },
  { name: 'WRITTEN/s', value: (sample) => sample.written_bytes_per_second, format: formatBytes },
  { name: 'COMPACT/s', value: (sample) => sample.compacted_bytes_per_second, format: formatBytes },
  { name: 'SYNC-P99', value: (sample) => sample.sync_p99_ms, format: formatDuration },
  { name: 'STALLED', value: (sample) => sample.stall_ms, format: formatDuration },
];

/** `read` fetches the stats of the process. `nowMs` is a monotonic clock. */
export function processView(
  read: () => Promise<ShownStats>,
  nowMs = (): number => performance.now(),
): View<ProcessSample> {
  let last: { stats: ShownStats; atMs: number } | undefined;
  const sample = async (): Promise<ProcessSample | undefined> => {
    const before = last;
    // Forget the last reading in case this one fails: a new process with its own counters may answer afterwards.
    last = undefined;
    const stats = await read();
    // Use the uptime of the process as the clock. It excludes network delay, and reveals a restart by going backwards.
    last = { stats, atMs: numberAt(stats, 'uptime_ms') ?? nowMs() };
    if (before === undefined) return undefined;
    const elapsedMs = last.atMs - before.atMs;
    return elapsedMs < 0
      ? processSample({}, stats, Math.max(1, last.atMs))
      : processSample(before.stats, stats, Math.max(1, elapsedMs));
  };
  return { metrics: METRICS, sample, details };
}

async function details(sample: ProcessSample): Promise<string[]> {
  const requests =
    `${count(sample.requests_per_second)} requests/s, ` +
    `p99 ${duration(sample.request_p99_ms)}, clients ${count(sample.connections)}`;
  return [
    '',
    `up ${duration(sample.uptime_ms)}, cache hits ${percent(sample.row_cache_hit_rate)}` +
      (sample.requests_per_second === null ? '' : `, ${requests}`),
    `memtables ${bytes(sample.memtable_bytes)}, value log ${bytes(sample.value_log_bytes)}, disk ${bytes(sample.free_bytes)} free`,
    ...(await section(
      ['LEVEL', ...['FILES', 'SIZE', 'SCORE'].map(right)],
      sample.levels.map((one) => [
        `L${count(one.level)}`,
        count(one.tables),
        bytes(one.bytes),
        one.score?.toFixed(2) ?? '-',
      ]),
    )),
    ...(await section(
      ['HOT', right('OPS/s'), 'KEY'],
      sample.hot_keys.map((hot) => [hot.kind, hot.per_second, shortened(hot.key, KEY_WIDTH)]),
    )),
  ];
}

/**
 * Computes the activity of a process between two readings of its stats, without I/O. A metric that the process lacks is
 * null. `elapsedMs` is the time between the readings. The process must not have restarted in between.
 */
function processSample(before: ShownStats, stats: ShownStats, elapsedMs: number) {
  const at = (path: string): number | null => numberAt(stats, path);
  const growth = (path: string): number => Math.max(0, (at(path) ?? 0) - (numberAt(before, path) ?? 0));
  const rate = (path: string): number | null =>
    at(path) === null ? null : Math.round((1000 * growth(path)) / elapsedMs);
  const lookups = growth('cache.rows.hits') + growth('cache.rows.misses');
  const requests = (from: ShownStats): unknown[] =>
    Object.values(valueAt(from, 'redis.latency') ?? valueAt(from, 'raft.request_latency') ?? {});
  return {
    state: stateOf(stats),
    uptime_ms: at('uptime_ms'),
    reads_per_second: rate('hot.read_ring.touches'),
    writes_per_second: rate('write.entries_total'),
    written_bytes_per_second: rate('write.bytes_total'),
    compacted_bytes_per_second: rate('compaction.bytes_written'),
    requests_per_second: rate('redis.commands_total') ?? rate('raft.requests'),
    request_p99_ms: p99Ms(requests(stats), requests(before)),
    sync_p99_ms: p99Ms(syncHistograms(stats), syncHistograms(before)),
    row_cache_hit_rate: lookups === 0 ? null : growth('cache.rows.hits') / lookups,
    stall_ms: growth('write.stall_ms') + growth('write.delayed_ms'),
    connections: at('redis.connections_active') ?? at('raft.client_connections'),
    memtable_bytes: at('memtable.bytes'),
    value_log_bytes: at('value_log.bytes'),
    free_bytes: at('disk.free_bytes'),
    levels: listAt(stats, 'lsm.levels')
      .map((level) => ({
        level: numberAt(level, 'level'),
        tables: numberAt(level, 'tables') ?? 0,
        bytes: numberAt(level, 'size_bytes'),
        score: numberAt(level, 'score'),
      }))
      .filter(({ tables }) => tables > 0),
    hot_keys: ['read', 'write']
      .flatMap((kind) =>
        listAt(stats, `hot.${kind}_keys`).map((hot) => ({
          kind,
          key: textAt(hot, 'key'),
          per_second: Math.round(numberAt(hot, 'per_second') ?? 0),
        })),
      )
      .sort((a, b) => b.per_second - a.per_second),
  };
}

function stateOf(stats: ShownStats): string {
  const at = (path: string): number | null => numberAt(stats, path);
  if (valueAt(stats, 'raft.is_failed') === true) return 'FAILED the node has stopped';
  if (valueAt(stats, 'write.is_failed') === true) return 'FAILED writes are refused';
  if ((at('disk.free_bytes') ?? Infinity) < (at('disk.reserve_bytes') ?? 0)) return 'FAILED the disk is full';
  const error = textAt(stats, 'compaction.last_error');
  if (error !== '') return `FAILED ${error}`;
  const mode = textAt(stats, 'write.throttle_mode');
  if (mode === 'stop' || mode === 'slowdown') return `${mode.toUpperCase()} ${textAt(stats, 'write.throttle_reason')}`;
  return (at('raft.regions_without_leader') ?? 0) > 0 ? 'regions without a leader' : 'ok';
}
