import { boolean, string } from '@oclif/core/flags';
import { type ReportedBackup, reportedBackup } from '../../cli/reports/backup-text.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { formatBytes, formatCountOf, formatDuration } from '../../cli/format/units.js';
import { startProgress } from '../../cli/io/progress.js';
import { backupWorkdir } from '../../api/backups.js';

/** The result, as --json prints it. */
interface Summary extends ReportedBackup {
  new_files: number;
  replaced_files: number;
  copied_bytes: number;
  linked_bytes: number;
  elapsed_ms: number;
}

export default class BackupCreate extends BaseCommand<typeof BackupCreate> {
  static override summary = 'Add a backup of a database, also while a process writes to it.';
  static override description = `The backup has one moment, and every write that was acknowledged before the command began. Files that an
earlier backup in DIR has are checked, and copied again only when they are damaged.
On the disk of the database new files get a second name (hard
link) in place of a copy. What is new is read back and checked. Stopped or killed, it leaves the earlier backups whole, and the next
one goes on with what was copied. Put DIR on another disk: links do not outlive the disk of the database.

Status 5 while another backup into DIR is under way, 6 when a file of the database is damaged, 8 when the disk is
full, 10 for a replica of a cluster.`;
  static override examples = [
    '<%= config.bin %> backup create --workdir ./data --backups /mnt/backups/shop',
    '<%= config.bin %> backup create --workdir ./data --backups ./backups --copy --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    backups: string({
      aliases: ['to'],
      description: 'directory of the backups; created when it is not there',
      env: 'NOKV_BACKUPS',
      helpValue: 'DIR',
      required: true,
    }),
    copy: boolean({
      description: 'copy every file that is new, also on the disk of the database',
      env: 'NOKV_COPY',
      default: false,
    }),
    quick: boolean({
      description: 'do not read the files of earlier backups; damage in them is not found',
      env: 'NOKV_BACKUP_QUICK',
      default: false,
    }),
  };

  override async run(): Promise<Summary> {
    const { flags, signal } = this;
    const startMs = performance.now();
    const progress = await startProgress({
      label: 'Backing up',
      format: formatBytes,
      isQuiet: flags.quiet,
    });
    try {
      const onProgress = (done: number): void => progress.update(done);
      const options = { signal, onProgress, link: !flags.copy, quick: flags.quick };
      const made = await backupWorkdir(flags.workdir, flags.backups, options);
      const summary = {
        ...reportedBackup(made),
        new_files: made.newFiles,
        replaced_files: made.replacedFiles,
        copied_bytes: made.copiedBytes,
        linked_bytes: made.linkedBytes,
        elapsed_ms: Math.round(performance.now() - startMs),
      };
      progress.stop();
      this.log(
        `backup ${made.id}: ${formatBytes(made.bytes)} in ${formatCountOf(made.files, 'file')}, ${made.newFiles} new ` +
          `(${formatBytes(made.copiedBytes)} copied, ${formatBytes(made.linkedBytes)} linked), ${formatDuration(summary.elapsed_ms)}`,
      );
      if (made.replacedFiles > 0) {
        this.note(
          `replaced ${formatCountOf(made.replacedFiles, 'damaged file')} of earlier backups; check the disk, and run "nokv backup verify"`,
        );
      }
      return summary;
    } finally {
      progress.stop();
    }
  }
}
