import { boolean, integer } from '@oclif/core/flags';
import { backupsFlag } from '../../cli/reports/backup-text.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { formatBytes, formatCountOf } from '../../cli/format/units.js';
import { pruneBackups } from '../../api/backups.js';

interface Report {
  kept: readonly number[];
  removed: readonly number[];
  removed_bytes: number;
  damaged: readonly number[];
}

export default class BackupPrune extends BaseCommand<typeof BackupPrune> {
  static override summary = 'Remove all but the newest backups of each database.';
  static override description =
    'A database at another path, or a new database at the same path, counts separately. A service that starts on an empty volume ' +
    'therefore never pushes out real backups. Files that no remaining backup needs are removed too.\n\n' +
    'A backup with a missing or wrongly sized file is reported and does not count, so an older one is kept as well. The command ' +
    'reads no data; run `nokv backup verify` first to find other corruption. It exits with status 5 if a backup into the directory ' +
    'is running.';
  static override examples = [
    '<%= config.bin %> backup prune --backups /mnt/backups/shop --keep 30',
    '<%= config.bin %> backup prune --backups /mnt/backups/shop --keep 7 --json',
  ];
  static override flags = {
    backups: backupsFlag,
    keep: integer({
      description: 'number of backups to keep per database',
      env: 'NOKV_KEEP',
      helpValue: 'N',
      min: 1,
      required: true,
    }),
    'across-databases': boolean({
      description:
        'count the backups of all databases together, which may remove every backup of an abandoned one',
      env: 'NOKV_ACROSS_DATABASES',
      default: false,
    }),
  };

  override async run(): Promise<Report> {
    const { backups, keep, 'across-databases': acrossDatabases } = this.flags;
    const result = await pruneBackups(backups, keep, { acrossDatabases });
    const { kept, removed, removedBytes, damaged = [] } = result;
    this.log(
      `removed ${formatCountOf(removed.length, 'backup')}, ${formatBytes(removedBytes)}; ${kept.length} left`,
    );
    if (damaged.length > 0) {
      this.note(
        `damaged backups do not count towards --keep: ${damaged.join(', ')}; see "nokv backup verify"`,
      );
    }
    if (kept.length - damaged.length > keep) {
      this.note(
        `more than ${keep} are left: some are of other databases, or cannot be read; see "nokv backup list"`,
      );
    }
    return { kept, removed, removed_bytes: removedBytes, damaged };
  }
}
