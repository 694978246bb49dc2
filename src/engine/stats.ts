/**
 * Builds the object that `Db.stats()` returns. docs/reference/stats.md describes its fields and the origin of their
 * names. When a closed workdir is inspected, the metrics that only a running process has are null.
 */

import { KIB } from '../base/limits.js';
import { isError } from '../base/realms.js';
import { DurationHistogram } from '../base/time/duration-histogram.js';
import { type Background, SLOWDOWN_BYTES_PER_MS } from './background/background.js';
import type { CompactionRunner } from './background/compaction-runner.js';
import type { SegmentReport } from './compaction/gc-picker.js';
import type { TreeShape } from './compaction/score.js';
import { backupLogStats } from './core/backup-log-stats.js';
import type { Core } from './core/core.js';
import type { ReadState } from './read-state/read-view.js';
import type { PruningCounters } from './sst/scan-pruning.js';
import { type TableMeta, valueLogBytes } from './sst/table-meta.js';
import type { LevelFlow } from './tree/level-traffic.js';
import type { Oracle } from './txn/oracle.js';
import { diskStats } from './write/disk-room.js';
import type { WriteQueue } from './write/write-queue.js';

export interface StatsInput {
  readonly core: Core;
  readonly state: ReadState;
  readonly queue?: WriteQueue | undefined;
  readonly background?: Background | undefined;
  readonly compaction?: CompactionRunner | undefined;
  readonly openScans: number;
  readonly oracle: Oracle;
  /** The wall-clock time at which the database was opened, in milliseconds. */
  readonly openedMs: number;
}

export interface LevelStats {
  readonly level: number;
  readonly tables: number;
  readonly size_bytes: number;
  readonly value_bytes: number;
  readonly stale_bytes: number;
  readonly entries: number;
  readonly tombstones: number;
  readonly range_tombstones: number;
  readonly score: number | null;
  readonly target_bytes: number | null;
  readonly value_density: number;
  /** Sorted runs that a read may have to look at. */
  readonly read_amp: number;
  /** Table bytes written into the level since the start of the process. */
  readonly bytes_written: number | null;
  /** `bytes_written` per byte flushed. The sum over all levels is the write amplification of the tree. */
  readonly write_amp: number | null;
  /** Table bytes that came into the level and left it, moves included, since the start of the process. */
  readonly bytes_in: number | null;
  readonly bytes_out: number | null;
  /** `bytes_in` and `bytes_out` per second, averaged over the last minute. */
  readonly in_per_second: number | null;
  readonly out_per_second: number | null;
  /** Number of ingested tables that no compaction has rewritten yet. */
  readonly external_tables: number;
}

/** The inputs of the level metrics other than the tables. A closed workdir has no counters. */
export interface LevelSource {
  readonly shape: TreeShape;
  /** Table bytes written per level, flushes included. */
  readonly bytesWritten?: readonly number[];
  readonly flow?: (level: number) => LevelFlow;
}

/** Computes the metrics of each level from table metadata, without reading any table. */
export function levelStats(levels: readonly (readonly TableMeta[])[], source: LevelSource | undefined): LevelStats[] {
  const flushed = source?.bytesWritten?.[0] ?? 0;
  return levels.map((tables, level) => {
    const sum = (pick: (meta: TableMeta) => number): number => tables.reduce((total, meta) => total + pick(meta), 0);
    const sizeBytes = sum((meta) => meta.bytes);
    const flow = source?.flow?.(level);
    const valueBytes = sum(valueLogBytes);
    return {
      level,
      tables: tables.length,
      size_bytes: sizeBytes,
      value_bytes: valueBytes,
      stale_bytes: sum((meta) => meta.staleBytes),
      entries: sum((meta) => meta.entries),
      tombstones: sum((meta) => meta.tombstones),
      range_tombstones: sum((meta) => meta.rangeTombstones),
      score: source?.shape.scores[level]?.score ?? null,
      target_bytes: source?.shape.scores[level]?.target ?? null,
      value_density: sizeBytes + valueBytes === 0 ? 0 : valueBytes / (sizeBytes + valueBytes),
      read_amp: level === 0 ? tables.length : Math.min(1, tables.length),
      bytes_written: source?.bytesWritten?.[level] ?? null,
      write_amp: flushed === 0 ? null : (source?.bytesWritten?.[level] ?? 0) / flushed,
      bytes_in: flow?.bytesIn ?? null,
      bytes_out: flow?.bytesOut ?? null,
      in_per_second: flow?.inPerSecond ?? null,
      out_per_second: flow?.outPerSecond ?? null,
      external_tables: tables.filter((meta) => meta.seqBase !== undefined).length,
    };
  });
}

/** The result of `Db.stats`. docs/reference/stats.md explains its fields. */
export type Stats = ReturnType<typeof collectStats>;

/** The type `T` with every metric nullable. An unknown metric is null, never omitted. */
export type OrNull<T> = T extends number | string | boolean | null
  ? T | null
  : T extends readonly (infer Item)[]
    ? readonly OrNull<Item>[]
    : { readonly [Name in keyof T]: OrNull<T[Name]> };

/** The stats of a workdir, computed from its files without a running database. */
export type WorkdirStats = OrNull<Stats>;

/** Assumed WAL replay speed in bytes per millisecond: half of the speed measured with 1 KiB entries. */
const REPLAY_BYTES_PER_MS = 256 * KIB;

/** Estimates how many milliseconds the next open needs to replay this much WAL. */
export function replayEstimateMs(walBytes: number): number {
  return Math.ceil(walBytes / REPLAY_BYTES_PER_MS);
}

/** The empty histogram that a read-only database reports. */
const NONE = new DurationHistogram();

/** Value density from which the alert is raised. */
const VALUE_DENSITY_ALERT = 0.6;

export function collectStats(input: StatsInput) {
  const { core, state } = input;
  const { options, snapshots } = core;
  const version = state.tree.version;
  const levels = levelStats(version.levels, levelSource(input));
  const memtables = [state.active, ...state.sealed];
  const segments = input.compaction?.report(options.valueLogGcRatio) ?? [];
  const following = core.logFollower?.stats();
  return {
    entries:
      levels.reduce((sum, level) => sum + level.entries, 0) +
      memtables.reduce((sum, memtable) => sum + memtable.memtable.metrics().entries, 0),
    uptime_ms: core.env.clock.nowMs() - input.openedMs,
    flush: flushStats(input),
    compaction: compactionStats(input),
    value_log: valueLogStats(segments, input),
    wal: walStats(input),
    disk: diskStats(core),
    write: writeStats(input),
    hot: core.hotKeys.stats(),
    cache: cacheStats(input),
    lsm: lsmStats(levels, state.tree.pruning.counters),
    memtable: {
      kind: options.memtable,
      count: memtables.length,
      active_bytes: state.active.usedBytes,
      bytes: memtables.reduce((sum, memtable) => sum + memtable.usedBytes, 0),
      arena_bytes: core.pool.inspect().bytes,
    },
    readers: {
      snapshots: snapshots.count,
      oldest_snapshot_ms: snapshots.oldestMs() ?? null,
      scans: input.openScans,
    },
    ...transactionStats(input),
    recovery: core.report,
    ...(following === undefined ? {} : { backup_log: backupLogStats(following) }),
  };
}

/** Returns the transaction counters. Four are top-level fields of the stats, and the rest are under `txn`. */
function transactionStats({ oracle, core }: StatsInput) {
  const { counters } = oracle;
  const { active, readOnly, oldestMs, history } = oracle.inspect(core.env.clock.nowMs());
  return {
    txns_active: active,
    txns_started: counters.started,
    txns_committed: counters.committed,
    txns_conflicts: counters.conflicts,
    txn: {
      active_read_only: readOnly,
      oldest_age_ms: oldestMs,
      rolled_back: counters.rolledBack,
      failed: counters.failed,
      expired: counters.expired,
      history_entries: history.rows,
      history_bytes: history.bytes,
      history_floor_seq: history.floor,
    },
  };
}

function levelSource({ core, compaction, background }: StatsInput): LevelSource | undefined {
  if (compaction === undefined) return undefined;
  const bytesWritten = [...compaction.counters.bytesWrittenByLevel];
  bytesWritten[0] = (bytesWritten[0] ?? 0) + (background?.flushedBytes ?? 0);
  const nowMs = core.env.clock.monotonicMs();
  const flow = (level: number): LevelFlow => core.tree.traffic.flow(level, nowMs);
  return { shape: compaction.shape(), bytesWritten, flow };
}

function flushStats({ background }: StatsInput) {
  const counters = background?.counters;
  return {
    pending: background?.sealedCount ?? 0,
    queue_length: background?.sealedCount ?? 0,
    active: background?.isFlushing === true ? 1 : 0,
    wait_ms: counters?.flushWaitMs ?? 0,
    last_wait_ms: counters?.lastFlushWaitMs ?? 0,
    max_wait_ms: counters?.maxFlushWaitMs ?? 0,
    build_ms: counters?.flushMs ?? 0,
    last_build_ms: counters?.lastFlushMs ?? 0,
    max_build_ms: counters?.maxFlushMs ?? 0,
    release_ms: counters?.releaseMs ?? 0,
    last_release_ms: counters?.lastReleaseMs ?? 0,
    max_release_ms: counters?.maxReleaseMs ?? 0,
    completed: counters?.flushes ?? 0,
    failed: counters?.flushFailures ?? 0,
    latency: (counters?.flushTimes ?? NONE).figures(),
  };
}

function compactionStats({ background, compaction }: StatsInput) {
  const counters = background?.counters;
  const scores = compaction?.shape().scores ?? [];
  const error = background?.failure;
  return {
    backlog: scores.filter((level) => level.score >= 1).length,
    max_score: scores.reduce((max, level) => Math.max(max, level.score), 0),
    active: background?.isCompacting === true ? 1 : 0,
    runs: counters?.compactions ?? 0,
    failed: counters?.compactionFailures ?? 0,
    total_ms: counters?.compactionMs ?? 0,
    last_duration_ms: counters?.lastCompactionMs ?? 0,
    max_duration_ms: counters?.maxCompactionMs ?? 0,
    last_error: isError(error) ? error.message : null,
    bytes_read: compaction?.counters.bytesRead ?? 0,
    bytes_written: compaction?.counters.bytesWritten ?? 0,
    dropped_shadowed: compaction?.counters.droppedShadowed ?? 0,
    dropped_covered: compaction?.counters.droppedCovered ?? 0,
    dropped_expired: compaction?.counters.droppedExpired ?? 0,
    dropped_tombstones: compaction?.counters.droppedTombstones ?? 0,
    moves: compaction?.counters.moves ?? 0,
    by_reason: compaction?.counters.byReason ?? {},
    latency: (counters?.compactionTimes ?? NONE).figures(),
  };
}

function valueLogStats(segments: readonly SegmentReport[], { core, compaction, background }: StatsInput) {
  return {
    segments: segments.length,
    bytes: segments.reduce((sum, segment) => sum + segment.bytes, 0),
    live_bytes: segments.reduce((sum, segment) => sum + segment.liveBytes, 0),
    garbage_bytes: segments.reduce((sum, segment) => sum + segment.garbageBytes, 0),
    pending_collects: segments.filter((segment) => segment.verdict === 'collect').length,
    pending_deletes: segments.filter((segment) => segment.verdict === 'remove').length,
    reads: core.tree.valueLog.reads,
    read_bytes: core.tree.valueLog.readBytes,
    heads: {
      '0': { fid: core.valueLog.activeNumber ?? null, offset: core.valueLog.activeBytes },
    },
    gc: {
      gc_runs: compaction?.counters.gcRuns ?? 0,
      gc_scheduled: segments.filter((segment) => segment.verdict === 'collect').length,
      gc_active: background?.isCollecting === true ? 1 : 0,
      head_updates: core.valueLog.segmentsStarted,
      segments_removed: compaction?.counters.gcSegmentsRemoved ?? 0,
      bytes_moved: compaction?.counters.valueLogBytesWritten ?? 0,
    },
  };
}

function walStats({ core, state }: StatsInput) {
  const bytes = [state.active, ...state.sealed].reduce((sum, table) => sum + table.cursor, 0);
  return {
    bytes,
    replay_estimate_ms: replayEstimateMs(bytes),
    active_segment: state.active.logNumber,
    segment_count: core.tree.manifest.version.wals.size,
    active_size: state.active.wal?.bytes ?? 0,
    segments_removed: core.segmentsDeleted,
    record_counts: { entries: state.active.wal?.counts.records[1] ?? 0 },
  };
}

function writeStats({ core, queue, background }: StatsInput) {
  const counters = queue?.counters;
  const pressure = background?.pressure();
  const groups = Math.max(1, counters?.groups ?? 0);
  return {
    queue_depth: queue?.waiting ?? 0,
    queue_entries: queue?.waiting ?? 0,
    queue_bytes: queue?.waitingBytes ?? 0,
    batches_total: counters?.groups ?? 0,
    entries_total: counters?.entries ?? 0,
    bytes_total: counters?.bytes ?? 0,
    avg_batch_entries: (counters?.entries ?? 0) / groups,
    avg_batch_bytes: (counters?.bytes ?? 0) / groups,
    sync_count: counters?.syncs ?? 0,
    avg_request_wait_ms: ((counters?.stallMs ?? 0) + (counters?.delayedMs ?? 0)) / groups,
    avg_sync_ms: (counters?.syncMs ?? 0) / Math.max(1, counters?.syncs ?? 0),
    avg_sync_batch: (counters?.groupsSynced ?? 0) / Math.max(1, counters?.syncs ?? 0),
    throttle_active: pressure !== undefined && pressure.mode !== 'none',
    slowdown_active: pressure?.mode === 'slowdown',
    throttle_mode: pressure?.mode ?? 'none',
    throttle_reason: pressure?.reason ?? '',
    throttle_pressure_permille: pressure?.permille ?? 0,
    throttle_rate_bytes_per_sec: pressure?.mode === 'slowdown' ? 1000 * SLOWDOWN_BYTES_PER_MS : 0,
    stall_count: counters?.stalls ?? 0,
    stall_ms: counters?.stallMs ?? 0,
    reservation_stall_count: counters?.reservationStalls ?? 0,
    reservation_stall_ms: counters?.reservationStallMs ?? 0,
    delayed_ms: counters?.delayedMs ?? 0,
    hot_key_limited: core.hotKeys.writes?.refused ?? 0,
    is_failed: queue?.isFailed ?? false,
    sync_latency: (counters?.syncTimes ?? NONE).figures(),
    slow: counters?.slow.list() ?? [],
  };
}

function cacheStats({ core }: StatsInput) {
  const cache = core.blockCache.stats();
  const rows = core.blockCache.rows.stats();
  const rate = (hits: number, misses: number): number => (hits + misses === 0 ? 0 : hits / (hits + misses));
  return {
    block_l0_hit_rate: rate(cache.hitsL0, cache.missesL0),
    block_l1_hit_rate: rate(cache.hitsOther, cache.missesOther),
    index_hit_rate: indexHitRate(cache, core.tableCache.stats().indexLoads),
    row_hit_rate: rate(rows.hits, rows.misses),
    block: cache,
    rows,
    index: core.tableCache.stats(),
    readahead: { ...core.blockCache.buffers.cursorReads },
  };
}

/** Returns the fraction of block reads that found the table's index in memory. Every block read needs the index. */
function indexHitRate(cache: ReturnType<Core['blockCache']['stats']>, loads: number): number {
  const uses = cache.hitsL0 + cache.hitsOther + cache.missesL0 + cache.missesOther;
  return uses === 0 ? 0 : Math.max(0, 1 - loads / uses);
}

/** `pruning` counts the tables that bounded cursors skipped. */
export function lsmStats(levels: readonly LevelStats[], pruning?: PruningCounters) {
  const densest = levels.reduce((max, level) => Math.max(max, level.value_density), 0);
  return {
    levels,
    value_bytes_total: levels.reduce((sum, level) => sum + level.value_bytes, 0),
    value_density_max: densest,
    value_density_alert: densest > VALUE_DENSITY_ALERT,
    range_filter: {
      bounded_candidates: pruning?.candidates ?? 0,
      bounded_pruned: pruning?.pruned ?? 0,
      filter_candidates: pruning?.filterCandidates ?? 0,
      filter_pruned: pruning?.filterPruned ?? 0,
      fallbacks: pruning?.fallbacks ?? 0,
    },
  };
}
