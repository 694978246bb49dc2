import {
  BACKUP_COLUMNS,
  backupRow,
  backupsFlag,
  type ListedBackupReport,
  reportedBackup,
} from '../../cli/reports/backup-text.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { tableLines } from '../../cli/format/table.js';
import { listBackups } from '../../api/backups.js';

interface Report {
  backups: (ListedBackupReport | { id: number; error: string })[];
}

export default class BackupList extends BaseCommand<typeof BackupList> {
  static override summary = 'List the backups in a directory, oldest first.';
  static override description =
    'SIZE is what a restore would write. Backups share files, so the directory is smaller than the sum. DATABASE is the same for ' +
    'all backups of one database; the numbers follow the oldest backups, so a prune may change them. A backup with an unreadable ' +
    'record is listed with the reason. The command reads no data; `nokv backup verify` does.';
  static override examples = [
    '<%= config.bin %> backup list --backups /mnt/backups/shop',
    '<%= config.bin %> backup list --backups /mnt/backups/shop --json',
  ];
  static override flags = { backups: backupsFlag };

  override async run(): Promise<Report> {
    const listed = listBackups(this.flags.backups);
    const backups = listed.map((one) =>
      'error' in one ? one : { ...reportedBackup(one), database: one.database ?? null },
    );
    if (backups.length === 0) this.log('no backup yet');
    const rows = backups.map((one) =>
      'error' in one ? [String(one.id), one.error] : backupRow(one),
    );
    if (rows.length > 0) for await (const line of tableLines(BACKUP_COLUMNS, rows)) this.log(line);
    return { backups };
  }
}
