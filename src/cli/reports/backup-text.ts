/** The shared flags and output of the `nokv backup` commands. */

import { integer, string } from '@oclif/core/flags';
import type { BackupInfo } from '../../backup/list-backups.js';
import type { LogCoverage } from '../../backup/log/coverage.js';
import { formatBytes, formatCount, formatDuration } from '../../base/text/units.js';
import { foldOnTerminal } from '../format/fold.js';
import { type Column, right } from '../format/table.js';

/** `--from TARGET` for the commands that read existing backups. */
export const backupsFlag = string({
  description: 'directory or s3://bucket/prefix that holds the backups',
  env: 'NOKV_BACKUPS',
  helpValue: 'TARGET',
  required: true,
});

export const idFlag = integer({
  description: 'id of the backup, as `nokv backup list` shows it',
  env: 'NOKV_BACKUP_ID',
  min: 1,
  helpValue: 'N',
});

export const BACKUP_COLUMNS: readonly Column[] = [
  right('ID'),
  'CREATED',
  right('FILES'),
  right('SIZE'),
  'WORKDIR',
  right('DATABASE'),
];

/** A backup as --json prints it. */
export interface ReportedBackup {
  id: number;
  created: string;
  workdir: string;
  files: number;
  bytes: number;
  cluster?: { id: string; timestamp: number; rows: number };
}

/** A backup as "nokv backup list --json" prints it. */
export interface ListedBackupReport extends ReportedBackup {
  database: number | null;
}

export function reportedBackup(info: BackupInfo): ReportedBackup {
  const { id, createdMs, workdir, files, bytes, cluster } = info;
  const created = new Date(createdMs).toISOString();
  return { id, created, workdir, files, bytes, ...(cluster === undefined ? {} : { cluster }) };
}

export function backupRow(backup: ListedBackupReport): string[] {
  const { id, created, workdir, files, bytes, database, cluster } = backup;
  return [
    String(id),
    created,
    formatCount(files),
    formatBytes(bytes),
    cluster === undefined ? workdir : `cluster ${cluster.id}`,
    String(database ?? '-'),
  ];
}

/** The change log as --json prints it. */
export interface ReportedLog {
  windows: { from: string; to: string; source: string }[];
  lag_ms: number | null;
  end_reason: string | null;
  problems: string[];
  warnings?: readonly string[];
}

export function reportedLog({ windows, lagMs, endReason, problems, warnings }: LogCoverage): ReportedLog {
  return {
    windows: windows.map(({ fromMs, toMs, source }) => ({
      from: new Date(fromMs).toISOString(),
      to: new Date(toMs).toISOString(),
      source: source.name,
    })),
    lag_ms: lagMs ?? null,
    end_reason: endReason ?? null,
    problems: problems.map(({ message }) => message),
    ...(warnings === undefined ? {} : { warnings }),
  };
}

export function logLines({ windows, lag_ms, end_reason, problems }: ReportedLog): string[] {
  return [
    ...windows.map(({ from, to, source }) => `change log covers ${from} to ${to} of ${source}`),
    lag_ms === null
      ? `change log covers no time${problems.length === 0 ? ' yet' : ''}`
      : `change log lag: ${formatDuration(lag_ms)}`,
    ...(end_reason === null ? [] : [`change log has ended: ${end_reason}`]),
    ...problems.map((problem) => `change log is damaged: ${problem}`),
  ].flatMap((line) => foldOnTerminal(line, 2));
}
