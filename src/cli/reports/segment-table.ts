/** Formats value-log segments as table rows. */
import { formatBytes } from '../../base/text/units.js';
import { type Column, right } from '../format/table.js';

export interface ShownSegment {
  readonly fid: number;
  readonly bytes: number;
  readonly live_bytes: number;
  readonly garbage_bytes: number;
  readonly garbage_ratio: number;
  readonly verdict: string;
  readonly reason: string;
}

export const SEGMENT_COLUMNS: readonly Column[] = [
  right('FID'),
  right('SIZE'),
  right('LIVE'),
  right('GARBAGE'),
  right('SHARE'),
  'VERDICT',
  'REASON',
];

export function segmentRow(segment: ShownSegment): (string | number)[] {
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
