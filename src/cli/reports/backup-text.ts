/** The shared flags and output of the `nokv backup` commands. */
import { integer, string } from '@oclif/core/flags';
import { formatBytes, formatCount } from '../format/units.js';
import type { Column } from '../format/table.js';

/** `--backups DIR` for the commands that read existing backups. */
export const backupsFlag = string({
  aliases: ['from'],
  description: 'directory that holds the backups',
  env: 'NOKV_BACKUPS',
  helpValue: 'DIR',
  required: true,
});

export const idFlag = integer({
  description: 'id of the backup, as `nokv backup list` shows it',
  env: 'NOKV_BACKUP_ID',
  min: 1,
  helpValue: 'N',
});

export const BACKUP_COLUMNS: readonly Column[] = [
  { name: 'ID', align: 'right' },
  { name: 'CREATED' },
  { name: 'FILES', align: 'right' },
  { name: 'SIZE', align: 'right' },
  { name: 'WORKDIR' },
  { name: 'DATABASE', align: 'right' },
];

/** A backup as --json prints it. */
export interface ReportedBackup {
  id: number;
  created: string;
  workdir: string;
  files: number;
  bytes: number;
}

/** A backup as "nokv backup list --json" prints it. */
export interface ListedBackupReport extends ReportedBackup {
  database: number | null;
}

interface Info {
  readonly id: number;
  readonly createdMs: number;
  readonly workdir: string;
  readonly files: number;
  readonly bytes: number;
}

export function reportedBackup({ id, createdMs, workdir, files, bytes }: Info): ReportedBackup {
  return { id, created: new Date(createdMs).toISOString(), workdir, files, bytes };
}

export function backupRow(backup: ListedBackupReport): string[] {
  const { id, created, workdir, files, bytes, database } = backup;
  return [
    String(id),
    created,
    formatCount(files),
    formatBytes(bytes),
    workdir,
    String(database ?? '-'),
  ];
}
