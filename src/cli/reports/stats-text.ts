/**
 * Formats the stats object as text: the LSM levels, then the value log, write-ahead log, writes and background work. A
 * metric that the object lacks is left out. Some metrics exist only in a running process, and the object may come from
 * another release, so any field may be missing.
 */

import { formatBytes, formatCount, formatCountOf, formatDuration, formatPercent } from '../../base/text/units.js';
import { listAt, numberAt, type ShownStats, valueAt } from '../../env/metrics/stats-fields.js';
import { LABEL_WIDTH } from '../format/fields.js';
import { fold, LINE_WIDTH } from '../format/fold.js';
import { right, type Table } from '../format/table.js';

const NONE = '-';

/** Extends a formatter to the metrics that the process lacks. */
function orNone(format: (value: number) => string): (value: number | null) => string {
  return (value) => (value === null ? NONE : format(value));
}

export const count = orNone(formatCount);
export const bytes = orNone(formatBytes);
export const duration = orNone(formatDuration);
export const percent = orNone((value) => formatPercent(value, 1));
const ratio = orNone((value) => value.toFixed(2));

interface LevelMetric {
  readonly name: string;
  readonly field: string;
  readonly format: (value: number | null) => string;
  /** False if summing the metric over the levels is meaningless. The default is true. */
  readonly hasTotal?: boolean;
}

/** The columns that describe the contents of a level. */
const TREE: readonly LevelMetric[] = [
  { name: 'FILES', field: 'tables', format: count },
  { name: 'SIZE', field: 'size_bytes', format: bytes },
  { name: 'SCORE', field: 'score', format: ratio, hasTotal: false },
  { name: 'R-AMP', field: 'read_amp', format: count },
  { name: 'ENTRIES', field: 'entries', format: count },
  { name: 'DELETES', field: 'tombstones', format: count },
  { name: 'STALE', field: 'stale_bytes', format: bytes },
  { name: 'VALUES', field: 'value_bytes', format: bytes },
];
/** The columns that describe the I/O of a level. Only a running process has them. */
const TRAFFIC: readonly LevelMetric[] = [
  { name: 'W-AMP', field: 'write_amp', format: ratio },
  { name: 'WRITTEN', field: 'bytes_written', format: bytes },
  { name: 'IN/s', field: 'in_per_second', format: bytes },
  { name: 'OUT/s', field: 'out_per_second', format: bytes },
];

/**
 * Returns the table of contents per level and, if available, the table of I/O. Each has one row per non-empty level,
 * and a total.
 */
function levelTables(stats: ShownStats): Table[] {
  const levels = listAt(stats, 'lsm.levels');
  const hasTraffic = levels.some((level) => TRAFFIC.some(({ field }) => numberAt(level, field) !== null));
  return [TREE, ...(hasTraffic ? [TRAFFIC] : [])].map((metrics) => levelTable(levels, metrics));
}

function levelTable(levels: readonly ShownStats[], metrics: readonly LevelMetric[]): Table {
  const rows = levels
    .filter((level) => (numberAt(level, 'tables') ?? 0) > 0)
    .map((level) => [
      `L${numberAt(level, 'level') ?? NONE}`,
      ...metrics.map(({ field, format }) => format(numberAt(level, field))),
    ]);
  const total = metrics.map(({ field, format, hasTotal = true }) => (hasTotal ? format(sumOf(levels, field)) : ''));
  const numbers = metrics.map(({ name }) => right(name));
  return { columns: ['LEVEL', ...numbers], rows: [...rows, ['total', ...total]] };
}

/** Adds up a field of the levels. Returns null if no level has it. */
export function sumOf(levels: readonly ShownStats[], field: string): number | null {
  const known = levels.map((level) => numberAt(level, field)).filter((value) => value !== null);
  return known.length === 0 ? null : known.reduce((total, value) => total + value, 0);
}

/** Returns the tables and lines, with only the metrics that the stats have. */
export function statsSections(stats: ShownStats): (string[] | Table)[] {
  const hasTables = (sumOf(listAt(stats, 'lsm.levels'), 'tables') ?? 0) > 0;
  const groups = metricGroups(stats)
    .map(({ label, parts }) => ({ label, parts: parts.filter(isKnown) }))
    .filter(({ parts }) => parts.length > 0)
    .map(withEmptyLog);
  return [...(hasTables ? levelTables(stats) : []), linesOf(groups, stats)];
}

/** The metrics of one line, each with the words that explain it. */
interface MetricGroup {
  readonly label: string;
  readonly parts: readonly string[];
}

const line = (label: string, ...parts: string[]): MetricGroup => ({ label, parts });
const isKnown = (part: string): boolean => !part.split(/,? /).includes(NONE);

/** A log without segments needs no further figures. */
function withEmptyLog(group: MetricGroup): MetricGroup {
  return group.parts[0] === '0 segments' ? line(group.label, 'empty') : group;
}

function linesOf(groups: readonly MetricGroup[], stats: ShownStats): string[] {
  return [
    ...groups.map(({ label, parts }) => `${label.padEnd(LABEL_WIDTH)}${parts.join(', ')}`),
    ...hotLines(stats, 'write'),
    ...hotLines(stats, 'read'),
    ...redisLines(stats),
    ...raftLines(stats),
    ...errorLines(stats),
  ].flatMap((text) => fold(text, LINE_WIDTH, LABEL_WIDTH));
}

function metricGroups(stats: ShownStats): MetricGroup[] {
  const at = (path: string): number | null => numberAt(stats, path);
  const garbage = at('value_log.garbage_bytes');
  const logBytes = at('value_log.bytes');
  return [
    line('entries', `${count(at('entries'))}, including old versions and deletes`),
    line(
      'value log',
      countOf(at('value_log.segments'), 'segment'),
      bytes(logBytes),
      `${garbage === null || logBytes === null ? NONE : formatPercent(garbage, logBytes)} garbage`,
      `${count(at('value_log.pending_collects'))} to collect`,
      `${count(at('value_log.pending_deletes'))} to remove`,
    ),
    line(
      'WAL',
      countOf(at('wal.segment_count'), 'segment'),
      bytes(at('wal.bytes')),
      `replay estimate ${duration(at('wal.replay_estimate_ms'))}`,
    ),
    line(
      'memtables',
      count(at('memtable.count')),
      bytes(at('memtable.bytes')),
      `${count(at('flush.pending'))} waiting for flush`,
    ),
    line(
      'writes',
      `${count(at('write.entries_total'))} entries in ${count(at('write.batches_total'))} groups`,
      `${count(at('write.sync_count'))} syncs`,
    ),
    pressureLine(stats),
    line(
      'flush',
      `${count(at('flush.completed'))} done`,
      `last ${duration(at('flush.last_build_ms'))}`,
      `max ${duration(at('flush.max_build_ms'))}`,
      `waited ${duration(at('flush.last_wait_ms'))}`,
      `release ${duration(at('flush.last_release_ms'))}`,
    ),
    line(
      'compaction',
      `${count(at('compaction.runs'))} done`,
      `${count(at('compaction.backlog'))} levels due`,
      `max score ${ratio(at('compaction.max_score'))}`,
      `last ${duration(at('compaction.last_duration_ms'))}`,
    ),
    line(
      'cache',
      `L0 ${percent(at('cache.block_l0_hit_rate'))}`,
      `other levels ${percent(at('cache.block_l1_hit_rate'))}`,
      bytes(at('cache.block.usedBytes')),
    ),
    line('readers', countOf(at('readers.snapshots'), 'snapshot'), countOf(at('readers.scans'), 'scan')),
  ];
}

/** Returns the lines on hot keys, or none if they are not tracked. */
function hotLines(stats: ShownStats, kind: 'write' | 'read'): string[] {
  const at = (name: string): number | null => numberAt(stats, `hot.${kind}_ring.${name}`);
  const slots = at('window_slots');
  const slotMs = at('window_slot_duration');
  if (slots === null || slotMs === null) return [];
  const refused = kind === 'write' ? `, ${count(at('clamps'))} refused` : '';
  const metrics = `${count(at('nodes'))} of ${countOf(at('node_cap'), 'counter')}`;
  const window = `window ${formatDuration(slots * slotMs)}, 1 in ${count(at('sampling'))}`;
  const lines = [`${`hot ${kind}s`.padEnd(11)} ${count(at('touches'))} touched, ${metrics}, ${window}${refused}`];
  const keys = listAt(stats, `hot.${kind}_keys`);
  if (keys.length > 0) lines.push(kind === 'write' ? 'WriteHotKeys:' : 'ReadHotKeys:');
  for (const key of keys) lines.push(hotKeyLine(key));
  return lines;
}

function hotKeyLine(key: ShownStats): string {
  const family = valueAt(key, 'column_family');
  const shown = typeof family === 'string' && family !== 'default' ? ` family=${family}` : '';
  const rate = numberAt(key, 'per_second');
  return (
    `- key=${JSON.stringify(valueAt(key, 'key') ?? NONE)}${shown} count=${numberAt(key, 'count') ?? NONE}` +
    ` error=${numberAt(key, 'error') ?? NONE} rate=${rate === null ? NONE : rate.toFixed(1)}/s`
  );
}

/** Returns the line for a Redis gateway, or none for other processes. */
function redisLines(stats: ShownStats): string[] {
  const at = (name: string): string => String(numberAt(stats, `redis.${name}`) ?? NONE);
  if (valueAt(stats, 'redis') === undefined) return [];
  return [
    `Redis.Gateway commands=${at('commands_total')} errors=${at('errors_total')} ` +
      `active_conn=${at('connections_active')} accepted_conn=${at('connections_accepted')}`,
  ];
}

/** Returns the line for a cluster node, or none for other processes. */
function raftLines(stats: ShownStats): string[] {
  const at = (name: string): number | null => numberAt(stats, `raft.${name}`);
  if (at('store_id') === null) return [];
  const state = valueAt(stats, 'raft.is_failed') === true ? ', STOPPED after a failure' : '';
  return [
    `raft        store ${count(at('store_id'))} leads ${count(at('leaders'))} of ` +
      `${countOf(at('regions'), 'region')}, log ${countOf(at('log_segments'), 'segment')}, ${bytes(at('log_bytes'))}, ` +
      `${countOf(at('syncs'), 'sync')}${state}`,
  ];
}

/** Describes write throttling, such as "SLOWDOWN L0 tables 9/8, 3 stalls, 1.4 s in all". */
function pressureLine(stats: ShownStats): MetricGroup {
  const mode = valueAt(stats, 'write.throttle_mode');
  const reason = valueAt(stats, 'write.throttle_reason');
  const shown = typeof mode === 'string' ? (mode === 'none' ? mode : mode.toUpperCase()) : NONE;
  const why = typeof reason === 'string' && reason !== '' ? ` ${reason}` : '';
  const stalls = countOf(numberAt(stats, 'write.stall_count'), 'stall');
  const time = duration(numberAt(stats, 'write.stall_ms'));
  return line('pressure', `${shown}${why}`, stalls, `${time} in all`);
}

function errorLines(stats: ShownStats): string[] {
  const lines: string[] = [];
  const error = valueAt(stats, 'compaction.last_error');
  if (typeof error === 'string') lines.push(`${'failure'.padEnd(11)} ${error}`);
  if (valueAt(stats, 'write.is_failed') === true) {
    lines.push(`${'failure'.padEnd(11)} writes stopped after a failure of the disk: reopen the database`);
  }
  return lines;
}

function countOf(value: number | null, one: string): string {
  return value === null ? `${NONE} ${one}s` : formatCountOf(value, one);
}
