import { integer } from '@oclif/core/flags';
import { pruneBackups } from '../../backup/backups.js';
import type { PruneResult } from '../../backup/prune-backups.js';
import { NokvError } from '../../base/errors.js';
import { formatBytes, formatCountOf } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { backupTargetFlags, targetOptionsOf } from '../../cli/flags/backup-target-flags.js';
import { durationFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { foldOnTerminal } from '../../cli/format/fold.js';
import { backupsFlag } from '../../cli/reports/backup-text.js';

interface Report {
  kept: readonly number[];
  removed: readonly number[];
  removed_bytes: number;
  damaged: readonly number[];
  kept_for_log?: readonly number[];
  kept_for_restore?: readonly number[];
  removed_chunks?: number;
  warnings?: readonly string[];
  dry_run?: true;
}

export default class BackupPrune extends BaseCommand<typeof BackupPrune> {
  static override summary = 'Remove the old backups of each database or cluster, by age or count.';
  static override description =
    'Give --keep-within, --keep or both. Whatever either rule keeps stays. The period of --keep-within counts back from the clock or ' +
    'from the newest backup, whichever is earlier.\n\n' +
    'A database at another path, or a new database at the same path, counts separately. A service that starts on an empty volume ' +
    'therefore never pushes out real backups. Files that no remaining backup needs are removed too, and so are those of ' +
    'interrupted backups. The change log stays from the oldest remaining backup on. A follower may keep running.\n\n' +
    'Before it removes a backup, the command verifies the newest one that it keeps of that database. A backup with a missing or ' +
    'corrupt file is reported and does not count, so an older one is kept as well. It exits with status 5 if a backup into the target ' +
    'is running. If a change log cannot be read, it removes nothing and fails.';
  static override examples = [
    '<%= config.bin %> backup prune --from /mnt/backups/shop --keep-within 30d',
    '<%= config.bin %> backup prune --from /mnt/backups/shop --keep 30 --dry-run',
    '<%= config.bin %> backup prune --from s3://backups/shop --keep 7 --json',
  ];
  static override flags = {
    from: backupsFlag,
    keep: integer({
      description: 'number of backups to keep per database or cluster',
      env: 'NOKV_KEEP',
      helpValue: 'N',
      min: 1,
    }),
    'keep-within': durationFlag({
      description:
        'keep what a restore to any time in this period needs, such as 30d; the units are s, m (minutes, not months), h and d',
      env: 'NOKV_KEEP_WITHIN',
    }),
    'dry-run': toggle({
      description: 'show what would be removed, and change nothing',
      env: 'NOKV_PRUNE_DRY_RUN',
    }),
    'across-databases': toggle({
      description: 'count the backups of all databases together, which may remove every backup of an abandoned one',
      env: 'NOKV_ACROSS_DATABASES',
    }),
    ...backupTargetFlags,
  };

  override async run(): Promise<Report> {
    const { flags, signal } = this;
    const { from, keep, 'keep-within': keepWithinMs, 'dry-run': dryRun } = flags;
    if (keep === undefined && keepWithinMs === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot prune: neither --keep nor --keep-within is given', {
        hint: 'Say what to keep, as with --keep-within 30d or --keep 7',
      });
    }
    if (keepWithinMs !== undefined && keepWithinMs <= 0) {
      throw new NokvError('NOKV_INVALID', 'Cannot prune: --keep-within must be longer than 0');
    }
    const rules = { keepWithinMs, acrossDatabases: flags['across-databases'] };
    const options = { ...targetOptionsOf(flags), ...rules, dryRun, signal };
    const result = await this.withProgress({ label: 'Pruning' }, (onProgress) =>
      pruneBackups(from, keep ?? 1, { ...options, onProgress }),
    );
    this.#print(result);
    const { kept, removed, removedBytes, damaged = [], keptForLog, removedChunks } = result;
    const { keptForRestore, warnings } = result;
    return {
      kept,
      removed,
      removed_bytes: removedBytes,
      damaged,
      ...(keptForLog === undefined ? {} : { kept_for_log: keptForLog }),
      ...(keptForRestore === undefined ? {} : { kept_for_restore: keptForRestore }),
      ...(removedChunks === undefined ? {} : { removed_chunks: removedChunks }),
      ...(warnings === undefined ? {} : { warnings }),
      ...(dryRun ? { dry_run: true } : {}),
    };
  }

  #print(result: PruneResult): void {
    const { keep, 'keep-within': keepWithinMs, 'dry-run': dryRun } = this.flags;
    const { kept, removed, removedBytes, damaged = [], keptForLog = [], removedChunks } = result;
    const { keptForRestore = [], warnings = [] } = result;
    const chunks = removedChunks ? ` and ${formatCountOf(removedChunks, 'log chunk')}` : '';
    const amount = `${formatCountOf(removed.length, 'backup')}${chunks}, ${formatBytes(removedBytes)}`;
    if (!dryRun) {
      this.log(`removed ${amount}; ${kept.length} left`);
    } else {
      this.log(`would remove ${amount}; ${kept.length} would be left`);
      const ids = removed.length === 0 ? [] : foldOnTerminal(`ids: ${removed.join(', ')}`, 2);
      for (const line of ids) this.log(line);
    }
    for (const warning of warnings) this.note(warning);
    if (keptForLog.length > 0) this.note(`kept because the change log needs them: ${keptForLog.join(', ')}`);
    if (keptForRestore.length > 0) {
      this.note(`kept because an unfinished restore needs them: ${keptForRestore.join(', ')}`);
    }
    if (damaged.length > 0) {
      const flag = keep === undefined ? '--keep-within' : '--keep';
      this.note(`damaged backups do not count towards ${flag}: ${damaged.join(', ')}; see "nokv backup verify"`);
    }
    const counted = kept.length - damaged.length - keptForLog.length - keptForRestore.length;
    if (keepWithinMs === undefined && keep !== undefined && counted > keep) {
      this.note(`more than ${keep} are left: some are of other databases, or cannot be read; see "nokv backup list"`);
    }
  }
}
