/** Computes the activity of a process between two readings of its stats, without I/O. A metric that the process lacks is null. */
import {
  listAt,
  numberAt,
  p99Ms,
  type ShownStats,
  syncHistograms,
  textAt,
  valueAt,
} from '../../diagnose/stats-fields.js';

export type ProcessSample = ReturnType<typeof processSample>;

/** `elapsedMs` is the time between the readings. The process must not have restarted in between. */
export function processSample(before: ShownStats, stats: ShownStats, elapsedMs: number) {
  const at = (path: string): number | null => numberAt(stats, path);
  const growth = (path: string): number =>
    Math.max(0, (at(path) ?? 0) - (numberAt(before, path) ?? 0));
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
  if ((at('disk.free_bytes') ?? Infinity) < (at('disk.reserve_bytes') ?? 0))
    return 'FAILED the disk is full';
  const error = textAt(stats, 'compaction.last_error');
  if (error !== '') return `FAILED ${error}`;
  const mode = textAt(stats, 'write.throttle_mode');
  if (mode === 'stop' || mode === 'slowdown')
    return `${mode.toUpperCase()} ${textAt(stats, 'write.throttle_reason')}`;
  return (at('raft.regions_without_leader') ?? 0) > 0 ? 'regions without a leader' : 'ok';
}
