/** Formats the state of a manifest as text. */

import { formatBytes, formatCount, formatCountOf } from '../../base/text/units.js';
import type { ManifestReport } from '../../engine/inspect/manifest-report.js';
import type { LevelSpans } from '../../tools/diagnose/inspect/level-spans.js';
import { fieldLines } from '../format/fields.js';
import { right, type Table } from '../format/table.js';
import { levelBars } from './level-bars.js';
import { bytes } from './stats-text.js';

/** The engine's functions that give the name of a file from its number. */
type FileNames = Readonly<Record<'manifestName' | 'valueLogName' | 'walName', (fileNumber: number) => string>>;

/** Returns the fields, the bars and the tables of the report. */
export function manifestSections(
  report: ManifestReport,
  spans: LevelSpans | undefined,
  { manifestName, valueLogName, walName }: FileNames,
): (string[] | Table)[] {
  const { file_number: fileNumber, edits, bytes: size } = report.manifest;
  const stateOf = (isSealed: boolean, isReadable: boolean): string =>
    isReadable ? (isSealed ? 'sealed' : 'open') : 'unreadable';
  return [
    fieldLines([
      ['manifest', `${manifestName(fileNumber ?? 0)}, ${formatBytes(size)}, ${formatCountOf(edits, 'edit')}`],
      ['format', report.format?.toString()],
      ['closed', report.is_clean_close ? 'cleanly' : 'no: in use, or left by a crash'],
      // The manifest learns of later writes only at a flush or a close.
      ['sequence', `${formatCount(report.last_seq)} at the last flush or close`],
      ['next file', String(report.next_file_number)],
    ]),
    spans === undefined ? [] : levelBars(spans),
    {
      columns: ['LEVEL', right('FILES'), right('SIZE'), right('VALUES'), 'FILE NUMBERS'],
      rows: report.levels.map((level) => [
        `L${level.level}`,
        formatCount(level.file_count),
        formatBytes(level.total_bytes),
        formatBytes(level.value_bytes),
        level.file_ids.join(' '),
      ]),
    },
    {
      columns: ['WAL', right('SIZE'), 'STATE'],
      rows: report.wals.map((wal) => [
        walName(wal.file_number),
        bytes(wal.bytes),
        stateOf(wal.is_sealed, wal.bytes !== null),
      ]),
    },
    {
      columns: ['VALUE LOG', right('BUCKET'), right('SIZE'), right('DISCARDED'), 'STATE'],
      rows: report.value_logs.map((log) => [
        valueLogName(log.fid ?? 0),
        log.bucket,
        bytes(log.offset),
        formatBytes(log.discard_bytes),
        stateOf(log.is_sealed, log.valid),
      ]),
    },
  ];
}
