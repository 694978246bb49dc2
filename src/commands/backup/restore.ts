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
  static override summary = 'Make a backup an ordinary workdir again.';
  static override description =
    'The new workdir has the rows of the moment of the backup, and can be opened at once. It must be empty or absent: nothing is ever ' +
    'overwritten. Every file is a copy, checked while it is written; a damaged one ends the restore with status 6, and nothing is left.';
  static override examples = [
    '<%= config.bin %> backup restore --backups /mnt/backups/shop --out ./data-restored',
    '<%= config.bin %> backup restore --backups /mnt/backups/shop --id 12 --out ./data-restored',
  ];
  static override flags = {
    backups: backupsFlag,
    out: string({
      aliases: ['to'],
      description: 'the new workdir',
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
