/** Formats value-log segments as table rows. */
import { formatBytes } from '../../base/text/units.js';
import type { ReportedSegment } from '../../engine/inspect/value-log-report.js';
import { type Column, right } from '../format/table.js';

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
