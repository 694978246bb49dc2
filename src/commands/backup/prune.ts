import { integer } from '@oclif/core/flags';
import { toggle } from '../../cli/flags/flag-builders.js';
import { backupsFlag } from '../../cli/reports/backup-text.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { backupTargetFlags, targetOptionsOf } from '../../cli/flags/backup-target-flags.js';
import { formatBytes, formatCountOf } from '../../base/text/units.js';
import { pruneBackups } from '../../backup/backups.js';

interface Report {
  kept: readonly number[];
  removed: readonly number[];
  removed_bytes: number;
  damaged: readonly number[];
  kept_for_log?: readonly number[];
  kept_for_restore?: readonly number[];
  removed_chunks?: number;
  warnings?: readonly string[];
}

export default class BackupPrune extends BaseCommand<typeof BackupPrune> {
  static override summary = 'Remove all but the newest backups of each database or cluster.';
  static override description =
    'A database at another path, or a new database at the same path, counts separately. A service that starts on an empty volume ' +
    'therefore never pushes out real backups. Files that no remaining backup needs are removed too, and so are those of ' +
    'interrupted backups. The change log stays from the oldest remaining backup on. A follower may keep running.\n\n' +
    'A backup with a missing or wrongly sized file is reported and does not count, so an older one is kept as well. The command ' +
    'reads no data; run `nokv backup verify` first to find other corruption. It exits with status 5 if a backup into the target ' +
    'is running.';
  static override examples = [
    '<%= config.bin %> backup prune --from /mnt/backups/shop --keep 30',
    '<%= config.bin %> backup prune --from s3://backups/shop --keep 7 --json',
  ];
  static override flags = {
    from: backupsFlag,
    keep: integer({
      description: 'number of backups to keep per database or cluster',
      env: 'NOKV_KEEP',
      helpValue: 'N',
      min: 1,
      required: true,
    }),
    'across-databases': toggle({
      description:
        'count the backups of all databases together, which may remove every backup of an abandoned one',
      env: 'NOKV_ACROSS_DATABASES',
    }),
    ...backupTargetFlags,
  };

  override async run(): Promise<Report> {
    const { flags, signal } = this;
    const { from, keep, 'across-databases': acrossDatabases } = flags;
    const options = { ...targetOptionsOf(flags), acrossDatabases, signal };
    const result = await this.withProgress({ label: 'Pruning' }, (onProgress) =>
      pruneBackups(from, keep, { ...options, onProgress }),
    );
    const { kept, removed, removedBytes, damaged = [], keptForLog = [], removedChunks } = result;
    const { keptForRestore = [], warnings } = result;
    const chunks = removedChunks ? ` and ${formatCountOf(removedChunks, 'log chunk')}` : '';
    this.log(
      `removed ${formatCountOf(removed.length, 'backup')}${chunks}, ${formatBytes(removedBytes)}; ${kept.length} left`,
    );
    for (const warning of warnings ?? []) this.note(warning);
    if (keptForLog.length > 0)
      this.note(`kept because the change log needs them: ${keptForLog.join(', ')}`);
    if (keptForRestore.length > 0)
      this.note(`kept because an unfinished restore needs them: ${keptForRestore.join(', ')}`);
    if (damaged.length > 0) {
      this.note(
        `damaged backups do not count towards --keep: ${damaged.join(', ')}; see "nokv backup verify"`,
      );
    }
    if (kept.length - damaged.length - keptForLog.length - keptForRestore.length > keep) {
      this.note(
        `more than ${keep} are left: some are of other databases, or cannot be read; see "nokv backup list"`,
      );
    }
    return {
      kept,
      removed,
      removed_bytes: removedBytes,
      damaged,
      ...(keptForLog.length === 0 ? {} : { kept_for_log: keptForLog }),
      ...(keptForRestore.length === 0 ? {} : { kept_for_restore: keptForRestore }),
      ...(removedChunks === undefined ? {} : { removed_chunks: removedChunks }),
      ...(warnings === undefined ? {} : { warnings }),
    };
  }
}
