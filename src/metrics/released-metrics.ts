/**
 * The legacy names of /metrics, which were released before the metrics followed Prometheus' conventions. Each numeric
 * field of the stats object is one metric, named after its path (`nokv_flush_completed`); levels and regions get a
 * label. Booleans become 0 or 1, and unknown values and strings are omitted.
 */

/** The fields that never decrease while the process runs. All others are gauges. */
const COUNTERS: readonly RegExp[] = [
  /^flush_(completed|failed|wait_ms|build_ms|release_ms)$/,
  /^compaction_(runs|failed|total_ms|moves|bytes_\w+|dropped_\w+|by_reason_\w+)$/,
  /^write_(batches_total|entries_total|bytes_total|sync_count|stall_count|stall_ms|delayed_ms|hot_key_limited)$/,
  /^hot_(write|read)_ring_(touches|sample_drops|inserts|removes|clamps|decay_runs)$/,
  /^value_log_(reads|read_bytes)$/,
  /^value_log_gc_(gc_(runs|throttled|skipped|rejected)|head_updates|segments_removed|bytes_moved)$/,
  /^wal_segments_removed$/,
  /^cache_block_(hits_\w+|misses_\w+|inserts|evictions|rejected|chunks_moved)$/,
  /^cache_rows_(hits|misses|inserts|evictions)$/,
  /^cache_index_index_(loads|drops)$/,
  /^cache_readahead_\w+$/,
  /^lsm_level_bytes_(written|in|out)$/,
  /^lsm_range_filter_\w+$/,
  /^txns_(started|committed|conflicts)$/,
  /^txn_(rolled_back|failed|expired)$/,
  /^redis_(commands_total|errors_total|connections_(accepted|refused)|bytes_(in|out))$/,
  /^raft_(turns|records|syncs|requests)$/,
  /^pd_(timestamps|operators_(done|failed))$/,
  /^redis_(slow_commands|expired_keys|auth_failures|commands_per_operation_\w+)$/,
];

/** Fields that were added later. They are exported only under their names in prometheus-metrics.ts. */
const NEWER =
  /(^|_)(latency|disk|regions_(without_leader|missing_member)|request_failures|stores_by_state|alarms_by_kind|maxmemory|scrub|compare)$/;
const NEWER_NAMES = [
  'process',
  'tls',
  'transport',
  'last_backup_ms',
  'write_reservation_stall_count',
  'write_reservation_stall_ms',
];

/** Returns the legacy metrics as Prometheus text, except for the names in `known`, which have already been written. */
export function releasedText(stats: object, known: ReadonlySet<string> = new Set()): string {
  const samples = new Map<string, string[]>();
  collect(samples, '', '', stats);
  let text = '';
  for (const [name, lines] of samples) {
    if (known.has(`nokv_${name}`)) continue;
    const type = COUNTERS.some((pattern) => pattern.test(name)) ? 'counter' : 'gauge';
    text += `# TYPE nokv_${name} ${type}\n${lines.join('')}`;
  }
  return text;
}

function collect(samples: Map<string, string[]>, name: string, labels: string, value: unknown): void {
  if (NEWER.test(name) || NEWER_NAMES.includes(name) || name.endsWith('_resident')) return;
  if (typeof value === 'number' || typeof value === 'boolean') {
    const lines = samples.get(name) ?? [];
    samples.set(name, lines);
    lines.push(`nokv_${name}${labels} ${Number(value)}\n`);
  } else if (Array.isArray(value)) {
    if (name === 'lsm_levels') for (const level of value) collectLevel(samples, level as object);
    if (name === 'raft_by_region') for (const one of value) collectRegion(samples, one as object);
  } else if (typeof value === 'object' && value !== null) {
    for (const [field, inner] of Object.entries(value)) {
      collect(samples, name === '' ? safe(field) : `${name}_${safe(field)}`, labels, inner);
    }
  }
}

function collectLevel(samples: Map<string, string[]>, level: object): void {
  const { level: number, ...figures } = level as { level?: unknown };
  collect(samples, 'lsm_level', `{level="${String(number)}"}`, figures);
}

function collectRegion(samples: Map<string, string[]>, region: object): void {
  const { id, ...figures } = region as { id?: unknown };
  collect(samples, 'raft_region', `{region="${String(id)}"}`, figures);
}

/** Metric names have letters, digits and underscores; camel case becomes snake case. */
function safe(field: string): string {
  return field
    .replace(/([a-z0-9])([A-Z])/g, '$1_$2')
    .replace(/[^a-zA-Z0-9]+/g, '_')
    .toLowerCase();
}
