import { string } from '@oclif/core/flags';
import {
  backupsFlag,
  idFlag,
  type ReportedBackup,
  reportedBackup,
} from '../../cli/reports/backup-text.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { formatBytes } from '../../cli/format/units.js';
import { startProgress } from '../../cli/io/progress.js';
import { restoreBackup } from '../../api/backups.js';

export default class BackupRestore extends BaseCommand<typeof BackupRestore> {
  static override summary = 'Restore a backup into a new workdir.';
  static override description =
    'The command restores the newest backup unless you give --id, which is required if the directory has backups of several ' +
    'databases. It never overwrites anything. To go back to a backup, stop the process, move the old workdir aside, and restore ' +
    'into its place. Every file is copied and checked. A corrupt file stops the restore with status 6, and nothing is left behind.';
  static override examples = [
    '<%= config.bin %> backup restore --backups /mnt/backups/shop --out ./data-restored',
    '<%= config.bin %> backup restore --backups /mnt/backups/shop --id 12 --out ./data-restored',
  ];
  static override flags = {
    backups: backupsFlag,
    out: string({
      aliases: ['to'],
      description: 'directory of the new database; it must be absent or empty',
      env: 'NOKV_RESTORE_TO',
      helpValue: 'NEWDIR',
      required: true,
    }),
    id: idFlag,
  };

  override async run(): Promise<ReportedBackup> {
    const { flags, signal } = this;
    const progress = await startProgress({
      label: 'Restoring',
      format: formatBytes,
      isQuiet: flags.quiet,
    });
    const onProgress = (done: number): void => progress.update(done);
    const restored = await restoreBackup(flags.backups, flags.out, {
      id: flags.id,
      signal,
      onProgress,
    }).finally(() => {
      progress.stop();
    });
    const report = reportedBackup(restored);
    this.log(
      `restored backup ${report.id} of ${report.created}, ${formatBytes(report.bytes)}, to ${flags.out}`,
    );
    return report;
  }
}
