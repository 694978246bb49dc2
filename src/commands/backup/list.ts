import { describeBackups } from '../../backup/backups.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { backupTargetFlags, targetOptionsOf } from '../../cli/flags/backup-target-flags.js';
import { tableLines } from '../../cli/format/table.js';
import {
  BACKUP_COLUMNS,
  backupRow,
  backupsFlag,
  type ListedBackupReport,
  logLines,
  reportedBackup,
  type ReportedLog,
  reportedLog,
} from '../../cli/reports/backup-text.js';

interface Report {
  backups: (ListedBackupReport | { id: number; error: string })[];
  log?: ReportedLog;
  encryption?: { key_id: string; data_key_id: string };
}

export default class BackupList extends BaseCommand<typeof BackupList> {
  static override summary = 'List the backups in a target, and the times that its change log covers.';
  static override description =
    'The oldest backup comes first. SIZE is what a restore would read. The backups of a workdir share files, so the target is smaller ' +
    'than the sum. DATABASE is the same for all backups of one database or cluster; the numbers follow the oldest backups, so a prune ' +
    'may change them. A backup with an unreadable record is listed with the reason.\n\n' +
    'If the target has a change log, the command shows the windows that `restore --at` accepts, and the lag, which is the time since ' +
    'the end of the last window. The command reads no data; `nokv backup verify` does.';
  static override examples = [
    '<%= config.bin %> backup list --from /mnt/backups/shop',
    '<%= config.bin %> backup list --from s3://backups/shop --json',
  ];
  static override flags = { from: backupsFlag, ...backupTargetFlags };

  override async run(): Promise<Report> {
    const { flags, signal } = this;
    const found = await describeBackups(flags.from, { ...targetOptionsOf(flags), signal });
    const backups = found.backups.map((one) =>
      'error' in one ? one : { ...reportedBackup(one), database: one.database ?? null },
    );
    if (backups.length === 0) this.log('no backup yet');
    const rows = backups.map((one) => ('error' in one ? [String(one.id), one.error] : backupRow(one)));
    if (rows.length > 0) for await (const line of tableLines(BACKUP_COLUMNS, rows)) this.log(line);
    const report: Report = { backups };
    if (found.encryption !== undefined) {
      const { keyId, dataKeyId } = found.encryption;
      report.encryption = { key_id: keyId, data_key_id: dataKeyId };
      for (const line of ['', `encrypted with key ${keyId}, data key ${dataKeyId}`]) this.log(line);
    }
    if (found.log === undefined) return report;
    const log = reportedLog(found.log);
    for (const line of ['', ...logLines(log)]) this.log(line);
    for (const warning of log.warnings ?? []) this.note(warning);
    return { ...report, log };
  }
}
