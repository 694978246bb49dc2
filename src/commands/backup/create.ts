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
  static override summary = 'Create an incremental backup, also of a database in use.';
  static override description =
    'The backup is a consistent snapshot with every write that was acknowledged before the command started. Never copy a running ' +
    'database with `cp -r`: the files would be from different points in time. Give each database its own backup directory. You can ' +
    'copy that directory with any tool while no create or prune is running.\n\n' +
    'Only new files are copied, and each is read back and checked. Files shared with earlier backups are checked too, and replaced ' +
    'if they are corrupt. On the same file system, new files are hard-linked unless you give --copy. A link takes no space but ' +
    'shares any corruption with the database, so keep backups on another disk. An interrupted run leaves earlier backups intact, ' +
    'and the next run reuses what was copied.\n\n' +
    'The command exits with status 5 if another backup into the directory is running, 6 if a database file is corrupt, 8 if the ' +
    'disk is full, and 10 for a cluster node. To save the rows of a cluster, use `nokv export --cluster`. See ' +
    'docs/internals/formats/backup.md.';
  static override examples = [
    '<%= config.bin %> backup create --workdir ./data --backups /mnt/backups/shop',
    '<%= config.bin %> backup create --workdir ./data --backups ./backups --copy --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    backups: string({
      aliases: ['to'],
      description: 'directory that holds the backups; created if missing',
      env: 'NOKV_BACKUPS',
      helpValue: 'DIR',
      required: true,
    }),
    copy: boolean({
      description: 'copy new files instead of hard-linking them on the same file system',
      env: 'NOKV_COPY',
      default: false,
    }),
    quick: boolean({
      description: 'do not read the files of earlier backups; corruption in them goes undetected',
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
