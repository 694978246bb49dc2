/** Formats value-log segments as one table with a legend. */

import { formatBytes, formatPercent } from '../../base/text/units.js';
import type { ReportedSegment } from '../../engine/inspect/value-log-report.js';
import { fieldLines } from '../format/fields.js';
import { type Column, right, spareWidth, type Table } from '../format/table.js';

const GARBAGE = '█';
const LIVE = '░';
/** The bar of a segment takes the width that the other columns leave, within these limits. */
const BAR_WIDTH_MIN = 5;
const BAR_WIDTH_MAX = 20;

const COLUMNS: readonly Column[] = ['SEGMENT', ...['BUCKET', 'SIZE', 'LIVE', 'GARBAGE', 'SHARE'].map(right), 'VERDICT'];

export const NO_SEGMENTS = 'The value log has no segments. It holds only large values.';

/** Says what the garbage figures of `stats` and `vlog` leave out. Counting it would take a pass over all keys. */
export const UNCOUNTED_GARBAGE =
  'Garbage leaves out deleted, overwritten and expired values until a compaction drops their rows. "nokv space" counts them too.';

/** Explains why `bytes` of garbage stay in the value log. */
export function watchedGarbageText(bytes: number): string {
  const reason = `The change history of watchers keeps ${formatBytes(bytes)} of the value log garbage.`;
  return `${reason} To keep less, lower changeHistoryMs or changeHistoryBytes.`;
}

/**
 * Returns the table of all segments with their bars, and its legend. `ratio` is the share of garbage at which a segment
 * is collected.
 */
export function segmentSections(
  segments: readonly (ReportedSegment & { readonly bucket: number })[],
  ratio: number,
  valueLogName: (fileNumber: number) => string,
): (string[] | Table)[] {
  const sum = (field: 'bytes' | 'live_bytes' | 'garbage_bytes'): number =>
    segments.reduce((total, segment) => total + segment[field], 0);
  const [live, garbage] = [sum('live_bytes'), sum('garbage_bytes')];
  const total = [
    'total',
    '',
    ...[sum('bytes'), live, garbage].map(formatBytes),
    formatPercent(garbage, live + garbage),
    '',
  ];
  const rows = segments.map((segment) => [
    valueLogName(segment.fid),
    segment.bucket,
    ...[segment.bytes, segment.live_bytes, segment.garbage_bytes].map(formatBytes),
    `${Math.round(100 * segment.garbage_ratio)}%`,
    segment.verdict,
  ]);
  if (rows.length > 1) rows.push(total);
  const width = Math.max(BAR_WIDTH_MIN, Math.min(BAR_WIDTH_MAX, spareWidth(COLUMNS, rows)));
  const bars = segments.map((segment) => garbageBar(segment.garbage_ratio, width));
  return [
    {
      columns: COLUMNS.toSpliced(-1, 0, ''),
      rows: rows.map((row, at) => row.toSpliced(-1, 0, bars[at] ?? '')),
    },
    fieldLines([[GARBAGE, `garbage, beside ${LIVE} live values`], ...verdictMeanings(segments, ratio)]),
  ];
}

function garbageBar(share: number, width: number): string {
  return GARBAGE.repeat(Math.round(share * width)).padEnd(width, LIVE);
}

/** Returns the remark below a list of segments, if it needs one. */
export function segmentsRemark(segments: readonly ReportedSegment[]): string | undefined {
  if (segments.length === 0) return NO_SEGMENTS;
  return segments.some(({ live_bytes: live }) => live > 0) ? UNCOUNTED_GARBAGE : undefined;
}

/** Returns each verdict that one of the segments has, with its meaning. */
export function verdictMeanings(segments: readonly ReportedSegment[], ratio: number): [string, string][] {
  const meanings = Object.entries(allMeanings(formatPercent(ratio, 1)));
  return meanings.filter(([name]) => segments.some(({ verdict }) => verdict === name));
}

function allMeanings(share: string): Record<ReportedSegment['verdict'], string> {
  return {
    collect: `at least ${share} is garbage, so a collection rewrites it`,
    remove: 'nothing points into it, so a collection deletes it',
    keep: `less than ${share} is garbage`,
    active: 'it is being written, or its writer has crashed',
    'in-memory': 'unflushed writes may point into it, so it waits for a flush',
    watched: 'it is kept for watchers (changeHistoryMs, changeHistoryBytes)',
  };
}
