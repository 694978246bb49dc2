/**
 * The metrics of /metrics. They follow Prometheus' naming conventions: seconds and bytes as units, `_total` for
 * counters, and labels for dimensions. docs/reference/stats.md lists them, and the alert rules and the dashboard in
 * `monitoring` use these names.
 */

import { COMMAND_BOUNDS_MS } from '../../base/time/duration-histogram.js';
import { PACKAGE_VERSION } from '../../base/version.js';
import {
  at,
  by,
  durations,
  durationsBy,
  each,
  fields,
  largest,
  orNone,
  type Metric,
  SECONDS,
  type Source,
  states,
} from './prometheus-sample.js';

const gauge = (name: string, help: string, source: Source): Metric => {
  return { name: `nokv_${name}`, type: 'gauge', help, source };
};
const counter = (name: string, help: string, source: Source): Metric => {
  return { name: `nokv_${name}_total`, type: 'counter', help, source };
};
const histogram = (name: string, help: string, source: Source): Metric => {
  return { name: `nokv_${name}_duration_seconds`, type: 'histogram', help, source };
};

const COMMAND_BOUNDS = { all: COMMAND_BOUNDS_MS, fromMs: 0, toMs: Infinity };

const WRITES: readonly Metric[] = [
  gauge('uptime_seconds', 'Time since the database was opened.', at('uptime_ms', SECONDS)),
  gauge('entries', 'Rows in memtables and tables, older versions included.', at('entries')),
  counter('write_entries', 'Rows written, deletes included.', at('write.entries_total')),
  counter('write_batches', 'Group commits. Each is one WAL record.', at('write.batches_total')),
  counter('write_bytes', 'Bytes written to the WAL.', at('write.bytes_total')),
  gauge('write_queue_bytes', 'Size of the queued writes.', at('write.queue_bytes')),
  gauge('write_queue_depth', 'Number of queued writes.', at('write.queue_depth')),
  gauge(
    'write_held_back',
    'Write throttling: 1 for the active mode, slowdown or stop.',
    states('mode', 'write.throttle_mode', ['slowdown', 'stop']),
  ),
  counter('write_stalls', 'Times that a writer was stopped.', at('write.stall_count')),
  counter(
    'write_stall_seconds',
    'Time that writers were stopped, summed over all writers.',
    at('write.stall_ms', SECONDS),
  ),
  counter(
    'write_reservation_stall_seconds',
    'Time that writers waited for keys that an embedded transaction had reserved.',
    at('write.reservation_stall_ms', SECONDS),
  ),
  counter('write_delay_seconds', 'Time that writers were slowed down.', at('write.delayed_ms', SECONDS)),
  gauge(
    'write_is_failed',
    '1 after a failed sync: writes are refused until the database is opened again.',
    at('write.is_failed'),
  ),
  histogram('sync', 'Duration of WAL syncs.', durations('write.sync_latency')),
  counter('hot_key_refusals', 'Writes refused by hotKeyWriteLimit.', at('write.hot_key_limited')),
];

const TREE: readonly Metric[] = [
  histogram('flush', 'Duration of memtable flushes.', durations('flush.latency', true)),
  counter('flush_failures', 'Flushes that failed; they are tried again.', at('flush.failed')),
  gauge('flush_pending', 'Memtables that wait for their flush.', at('flush.pending')),
  histogram('compaction', 'Duration of compactions.', durations('compaction.latency', true)),
  counter('compaction_failures', 'Compactions that failed.', at('compaction.failed')),
  counter('compaction_read_bytes', 'Table bytes that compactions read.', at('compaction.bytes_read')),
  counter('compaction_written_bytes', 'Table bytes that compactions wrote.', at('compaction.bytes_written')),
  counter(
    'compaction_dropped_entries',
    'Entries that compactions dropped.',
    by('reason', {
      shadowed: 'compaction.dropped_shadowed',
      covered: 'compaction.dropped_covered',
      expired: 'compaction.dropped_expired',
      tombstone: 'compaction.dropped_tombstones',
    }),
  ),
  gauge('compaction_backlog', 'Levels that are due for a compaction.', at('compaction.backlog')),
  gauge(
    'compaction_max_score',
    'Highest compaction score of any level. At 1 or more, a compaction is due.',
    at('compaction.max_score'),
  ),
  gauge('lsm_level_tables', 'Tables in the level.', each('lsm.levels', 'level', 'tables')),
  gauge('lsm_level_size_bytes', 'Size of the tables in the level.', each('lsm.levels', 'level', 'size_bytes')),
  gauge(
    'lsm_level_score',
    'Compaction score of the level. At 1 or more, a compaction is due.',
    each('lsm.levels', 'level', 'score'),
  ),
  gauge('lsm_level_read_amp', 'Sorted runs that a read may have to look at.', each('lsm.levels', 'level', 'read_amp')),
  counter(
    'lsm_level_written_bytes',
    'Table bytes written into the level, flushes included.',
    each('lsm.levels', 'level', 'bytes_written'),
  ),
  gauge('memtables', 'Memtables, including the active one.', at('memtable.count')),
  gauge('memtable_bytes', 'Size of the data in the memtables.', at('memtable.bytes')),
];

const FILES: readonly Metric[] = [
  gauge('wal_bytes', 'Size of the WAL.', at('wal.bytes')),
  gauge(
    'wal_replay_estimate_seconds',
    'Estimated time to replay the WAL at the next open.',
    at('wal.replay_estimate_ms', SECONDS),
  ),
  gauge('value_log_bytes', 'Size of the value log.', at('value_log.bytes')),
  gauge('value_log_garbage_bytes', 'Size of the unreferenced values in the value log.', at('value_log.garbage_bytes')),
  counter('value_log_reads', 'Values read from the value log.', at('value_log.reads')),
  counter(
    'value_log_moved_bytes',
    'Bytes of live values that garbage collection rewrote.',
    at('value_log.gc.bytes_moved'),
  ),
  gauge('disk_free_bytes', 'Free space on the disk of the database.', at('disk.free_bytes')),
  gauge(
    'disk_reserve_bytes',
    'Reserved disk space. Writes are refused when less than this is free.',
    at('disk.reserve_bytes'),
  ),
];

const READS: readonly Metric[] = [
  counter(
    'cache_hits',
    'Cache hits. Only point reads use the row cache.',
    by('cache', {
      rows: 'cache.rows.hits',
      l0_blocks: 'cache.block.hitsL0',
      blocks: 'cache.block.hitsOther',
    }),
  ),
  counter(
    'cache_misses',
    'Cache misses.',
    by('cache', {
      rows: 'cache.rows.misses',
      l0_blocks: 'cache.block.missesL0',
      blocks: 'cache.block.missesOther',
    }),
  ),
  counter(
    'cache_evictions',
    'Cache entries evicted to make room.',
    by('cache', { rows: 'cache.rows.evictions', blocks: 'cache.block.evictions' }),
  ),
  gauge(
    'cache_used_bytes',
    'Memory of the caches.',
    by('cache', {
      rows: 'cache.rows.bytes',
      blocks: 'cache.block.usedBytes',
      indexes: 'cache.index.indexBytes',
    }),
  ),
  gauge('snapshots', 'Open snapshots.', at('readers.snapshots')),
  gauge(
    'snapshot_oldest_timestamp_seconds',
    'Creation time of the oldest open snapshot in seconds since 1970, or 0.',
    orNone(at('readers.oldest_snapshot_ms', SECONDS), at('readers.snapshots')),
  ),
  gauge('scans', 'Open scans.', at('readers.scans')),
  gauge('transactions', 'Open transactions.', at('txns_active')),
  counter(
    'transactions_ended',
    'Transactions by how they ended; failed ones include conflicts.',
    by('outcome', {
      committed: 'txns_committed',
      conflict: 'txns_conflicts',
      failed: 'txn.failed',
      rolled_back: 'txn.rolled_back',
      expired: 'txn.expired',
    }),
  ),
];

const REDIS: readonly Metric[] = [
  counter('redis_commands', 'Commands executed.', at('redis.commands_total')),
  histogram(
    'redis_command',
    'Execution time of commands, excluding the wait for the commit.',
    durationsBy('command', 'redis.latency', COMMAND_BOUNDS),
  ),
  counter('redis_errors', 'Errors answered.', at('redis.errors_total')),
  counter('redis_slow_commands', 'Commands that went to the slow log.', at('redis.slow_commands')),
  gauge('redis_connections', 'Clients that are connected.', at('redis.connections_active')),
  counter('redis_connections_accepted', 'Connections accepted.', at('redis.connections_accepted')),
  counter('redis_connections_refused', 'Connections refused.', at('redis.connections_refused')),
  counter('redis_received_bytes', 'Bytes received from clients.', at('redis.bytes_in')),
  counter('redis_sent_bytes', 'Bytes sent to clients.', at('redis.bytes_out')),
  counter('redis_expired_keys', 'Keys that expired.', at('redis.expired_keys')),
  counter('redis_evicted_keys', 'Keys that this gateway evicted.', at('redis.maxmemory.evicted_keys')),
  gauge('redis_data_bytes', 'Size of the data to which maxmemory applies.', at('redis.maxmemory.used_bytes')),
  gauge('redis_maxmemory_bytes', 'Limit on the size of the data.', at('redis.maxmemory.limit_bytes')),
  counter('redis_auth_failures', 'Wrong passwords.', at('redis.auth_failures')),
];

const CLUSTER: readonly Metric[] = [
  gauge('raft_regions', 'Regions of which the node has a replica.', at('raft.regions')),
  gauge('raft_leaders', 'Regions that the node leads.', at('raft.leaders')),
  gauge(
    'raft_regions_without_leader',
    'Regions for which the node knows no leader.',
    at('raft.regions_without_leader'),
  ),
  gauge(
    'raft_regions_missing_member',
    'Regions that the node leads and that have an unresponsive peer.',
    at('raft.regions_missing_member'),
  ),
  gauge(
    'raft_apply_lag_entries',
    'Largest number of committed but unapplied entries in any region.',
    largest('raft.by_region', 'committed_lag'),
  ),
  gauge('raft_log_bytes', 'Size of the Raft log.', at('raft.log_bytes')),
  gauge('raft_is_failed', '1 if the node has failed and must be restarted.', at('raft.is_failed')),
  gauge('alarm', 'Alarms that the node has raised.', fields('kind', 'raft.alarms_by_kind')),
  histogram('raft_sync', 'Duration of Raft log syncs.', durations('raft.sync_latency')),
  histogram('request', 'Duration of requests from clients and stores.', durationsBy('call', 'raft.request_latency')),
  counter(
    'request_failures',
    'Requests answered with an error; callers retry most of them.',
    fields('code', 'raft.request_failures'),
  ),
  gauge(
    'node_connections',
    'Connections that are open.',
    by('from', { clients: 'raft.client_connections', stores: 'raft.store_connections' }),
  ),
  gauge('pd_is_leader', '1 if this member is the PD leader.', at('pd.is_leader')),
  gauge('pd_regions', 'Regions of the cluster.', at('pd.regions')),
  gauge(
    'pd_stores_by_state',
    'Stores of the cluster, as the PD leader sees them.',
    fields('state', 'pd.stores_by_state'),
  ),
  gauge(
    'pd_regions_without_leader',
    'Regions for which no store reports being the leader.',
    at('pd.regions_without_leader'),
  ),
  gauge(
    'pd_regions_missing_member',
    'Regions whose leader reports an unresponsive peer.',
    at('pd.regions_missing_member'),
  ),
  counter('pd_timestamps', 'Timestamps issued.', at('pd.timestamps')),
  counter(
    'pd_operators',
    'Scheduling operators that have finished.',
    by('outcome', { done: 'pd.operators_done', failed: 'pd.operators_failed' }),
  ),
];

const TRANSPORT: readonly Metric[] = [
  counter('transport_messages_sent', 'Raft and other messages sent to other nodes.', at('transport.messages_sent')),
  counter(
    'transport_messages_dropped',
    'Messages dropped for lack of a connection, or because it was full.',
    at('transport.messages_dropped'),
  ),
  counter('transport_connections_opened', 'Connections opened to other nodes.', at('transport.connections_opened')),
  counter(
    'transport_connection_failures',
    'Failed attempts to connect to other nodes, and connections that broke.',
    at('transport.connection_failures'),
  ),
  gauge('transport_peers', 'Other nodes to which this node sends messages.', fields('state', 'transport.peers')),
  gauge('transport_unsent_bytes', 'Bytes that wait in the connections to other nodes.', at('transport.unsent_bytes')),
];

const TLS: readonly Metric[] = [
  gauge(
    'certificate_expiry_timestamp_seconds',
    'When a TLS certificate in use expires, in seconds since 1970.',
    each('tls.certificates', 'role', 'expires_ms', SECONDS),
  ),
  gauge(
    'certificate_renewal_timestamp_seconds',
    'When a TLS certificate in use is due for renewal, in seconds since 1970.',
    each('tls.certificates', 'role', 'renew_ms', SECONDS),
  ),
  gauge('tls_reload_is_failed', '1 if the last reload of the TLS files was refused.', at('tls.is_reload_failed')),
];

const INTEGRITY: readonly Metric[] = [
  counter('scrub_passes', 'Completed passes of the scrub.', at('scrub.passes')),
  counter('scrub_files', 'Files that the scrub has verified.', at('scrub.files')),
  counter('scrub_bytes', 'Bytes that the scrub has read.', at('scrub.bytes')),
  counter('scrub_corrupt_files', 'Corrupt files that the scrub has found.', at('scrub.corrupt_files')),
  counter('scrub_errors', 'Files that the scrub could not verify or rewrite.', at('scrub.errors')),
  gauge('scrub_behind_seconds', 'How far the scrub is behind its schedule.', at('scrub.behind_ms', SECONDS)),
  counter('compare_passes', 'Completed passes of the replica comparison.', at('compare.passes')),
  counter('compare_regions', 'Regions that were compared.', at('compare.regions')),
  counter('compare_bytes', 'Bytes of rows that were digested for comparisons.', at('compare.bytes')),
  counter('compare_skipped', 'Comparisons that were given up, for example after a split.', at('compare.skipped')),
  counter('compare_mismatches', 'Replicas of this node that differed from the others.', at('compare.mismatches')),
  gauge('compare_behind_seconds', 'How far the comparison is behind its schedule.', at('compare.behind_ms', SECONDS)),
];

const PROCESS: readonly Metric[] = [
  gauge('build_info', 'Always 1. The label is the release that the process runs.', (stats) =>
    'process' in stats ? [{ suffix: '', labels: { version: PACKAGE_VERSION }, value: 1 }] : [],
  ),
  {
    name: 'process_cpu_seconds_total',
    type: 'counter',
    help: 'Processor time of the whole process.',
    source: at('process.cpuSeconds'),
  },
  {
    name: 'process_resident_memory_bytes',
    type: 'gauge',
    help: 'Memory of the whole process.',
    source: at('process.residentBytes'),
  },
  {
    name: 'process_start_time_seconds',
    type: 'gauge',
    help: 'When the process began, seconds since 1970.',
    source: at('process.startSeconds'),
  },
];

const BACKUP_LOG: readonly Metric[] = [
  gauge(
    'last_backup_timestamp_seconds',
    "Time of the cluster's last full backup in seconds since 1970, or 0.",
    at('last_backup_ms', SECONDS),
  ),
  gauge(
    'backup_log_lag_seconds',
    'Age of the newest state that the backup target can restore.',
    at('backup_log.lag_ms', SECONDS),
  ),
  counter('backup_log_bytes', 'Bytes written to the change log.', at('backup_log.bytes')),
  counter('backup_log_full_backups', 'Full backups that the follower took.', at('backup_log.full_backups')),
  counter('backup_log_gaps', 'Times that the change log had to start again.', at('backup_log.gaps')),
  counter('backup_log_errors', 'Failed attempts to write the change log or a full backup.', at('backup_log.errors')),
];

export const METRICS: readonly Metric[] = [
  ...WRITES,
  ...TREE,
  ...FILES,
  ...READS,
  ...REDIS,
  ...CLUSTER,
  ...TRANSPORT,
  ...TLS,
  ...INTEGRITY,
  ...BACKUP_LOG,
  ...PROCESS,
];
