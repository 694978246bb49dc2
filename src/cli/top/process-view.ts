/** The `nokv top` view of one process: a database, a Redis gateway, or a cluster node. */
import { formatBytes, formatDuration } from '../../base/text/units.js';
import { numberAt, type ShownStats } from '../../diagnose/stats-fields.js';
import { bytes, count, duration, percent } from '../reports/stats-text.js';
import { shortened } from '../format/table.js';
import { type ProcessSample, processSample } from './process-sample.js';
import { type Metric, numberColumns, section, type View } from './view.js';

const KEY_WIDTH = 60;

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
      [{ name: 'LEVEL' }, ...numberColumns('FILES', 'SIZE', 'SCORE')],
      sample.levels.map((one) => [
        `L${count(one.level)}`,
        count(one.tables),
        bytes(one.bytes),
        one.score?.toFixed(2) ?? '-',
      ]),
    )),
    ...(await section(
      [{ name: 'HOT' }, ...numberColumns('OPS/s'), { name: 'KEY' }],
      sample.hot_keys.map((hot) => [hot.kind, hot.per_second, shortened(hot.key, KEY_WIDTH)]),
    )),
  ];
}
