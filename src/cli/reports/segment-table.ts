/** Formats value-log segments: as one table with a legend for a terminal, and as rows with a reason each for scripts. */
import { formatBytes, formatPercent } from '../../base/text/units.js';
import type { ReportedSegment } from '../../engine/inspect/value-log-report.js';
import { fieldLines } from '../format/fields.js';
import { type Column, right, type Table } from '../format/table.js';

export const SEGMENT_COLUMNS: readonly Column[] = [
  right('FID'),
  right('SIZE'),
  right('LIVE'),
  right('GARBAGE'),
  right('SHARE'),
  'VERDICT',
  'REASON',
];

export function segmentRow(segment: ReportedSegment): (string | number)[] {
  return [
    segment.fid,
    formatBytes(segment.bytes),
    formatBytes(segment.live_bytes),
    formatBytes(segment.garbage_bytes),
    `${Math.round(100 * segment.garbage_ratio)}%`,
    segment.verdict,
    segment.reason,
  ];
}

export const NO_SEGMENTS = 'The value log has no segments. It holds only large values.';

/** Says what the garbage figures of `stats` and `vlog` leave out. Counting it would take a pass over all keys. */
export const UNCOUNTED_GARBAGE =
  'Garbage leaves out deleted, overwritten and expired values until a compaction drops their rows. "nokv space" counts them too.';

/** Explains why `bytes` of garbage stay in the value log. */
export function watchedGarbageText(bytes: number): string {
  const reason = `The change history of watchers keeps ${formatBytes(bytes)} of the value log garbage.`;
  return `${reason} To keep less, lower changeHistoryMs or changeHistoryBytes.`;
}

/** Returns the table of all segments and the meaning of its verdicts. `ratio` is the share of garbage at which a segment is collected. */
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
    ...segmentRow(segment).slice(1, -1),
  ]);
  const meanings = Object.entries(verdictMeanings(formatPercent(ratio, 1)));
  return [
    {
      columns: ['SEGMENT', right('BUCKET'), ...SEGMENT_COLUMNS.slice(1, -1)],
      rows: rows.length > 1 ? [...rows, total] : rows,
    },
    fieldLines(meanings.filter(([name]) => segments.some(({ verdict }) => verdict === name))),
  ];
}

function verdictMeanings(share: string): Record<ReportedSegment['verdict'], string> {
  return {
    collect: `at least ${share} is garbage, so a collection rewrites it`,
    remove: 'nothing points into it, so a collection deletes it',
    keep: `less than ${share} is garbage`,
    active: 'it is being written, or its writer has crashed',
    'in-memory': 'unflushed writes may point into it, so it waits for a flush',
    watched: 'it is kept for watchers (changeHistoryMs, changeHistoryBytes)',
  };
}
