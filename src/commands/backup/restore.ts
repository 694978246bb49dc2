import { custom, integer, string } from '@oclif/core/flags';
import { restoreBackup } from '../../backup/backups.js';
import type { RestoreOptions } from '../../backup/restore/restore-workdir.js';
import { NokvError, refineHint } from '../../base/errors.js';
import { formatBytes, formatCountOf } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { backupTargetFlags, targetOptionsOf } from '../../cli/flags/backup-target-flags.js';
import { clusterFlags } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import { hasOnlyBackupKey } from '../../cli/flags/key-flags.js';
import { rateLimitFlag } from '../../cli/flags/rate-flag.js';
import { parseTime } from '../../cli/flags/time-flag.js';
import { idFlag, type ReportedBackup, reportedBackup } from '../../cli/reports/backup-text.js';
import { restoredUsersText } from '../../cli/reports/restored-users.js';
import type { RestoredCluster } from '../../tools/cluster-backup/restore/restore-cluster.js';
import type { RestoredUsers } from '../../tools/cluster-backup/restore/restore-users.js';

interface RestoreReport extends ReportedBackup {
  at?: string;
  compared?: { rows: number; digest: string };
  users?: RestoredUsers;
  was_restored?: true;
  warning?: string;
}

const CORRUPT_HINT =
  'Run "nokv backup verify", and give --id with a backup that it does not name; --at can start from an earlier backup too';

export default class BackupRestore extends BaseCommand<typeof BackupRestore> {
  static override summary = 'Restore a backup into a new workdir or an empty cluster.';
  static override description =
    'The backup of a workdir and that of a cluster each restore into either. Without --at and --id, the command restores the latest ' +
    'state: the end of the change log, or a later full backup. If another history in the target has changes that this state lacks, it ' +
    'refuses, and lists the values of --choose. It never overwrites anything. To go back to ' +
    'a backup, stop the process, move the old workdir aside, and restore into its place. Every file is checked, and a corrupt one ' +
    'stops the restore with status 6. A failed restore leaves nothing in a workdir. A cluster refuses all other clients until the ' +
    'restore has finished: run the same command again to continue, or give up with --abandon. Repeating a finished restore ' +
    'into a cluster writes nothing: it reports what differs, and fails if most of the rows are gone. A cluster that has a secret ' +
    'and no users gets the users and roles of the backup. See docs/operations/backups.md.';
  static override examples = [
    '<%= config.bin %> backup restore --from /mnt/backups/shop --to ./data-restored',
    '<%= config.bin %> backup restore --from /mnt/backups/shop --id 12 --cluster 127.0.0.1:20170',
    '<%= config.bin %> backup restore --from s3://backups/shop --at 2026-12-24T18:00Z --to ./data-restored',
  ];
  static readonly otherTarget = 'to';
  static override flags = {
    from: string({
      description: 'directory or s3://bucket/prefix that holds the backups; required except with --abandon',
      env: 'NOKV_BACKUPS',
      helpValue: 'TARGET',
    }),
    to: string({
      description: 'directory of the new database; it must be absent or empty',
      env: 'NOKV_RESTORE_TO',
      helpValue: 'NEWDIR',
    }),
    id: idFlag,
    at: custom<number | 'latest'>({
      description:
        'restore the state at a time that the change log covers: a date, milliseconds since 1970, -10m, or "latest" for the end of ' +
        'the log or a later full backup (default: latest, or with --id the time of that backup)',
      env: 'NOKV_RESTORE_AT',
      helpValue: 'TIME',
      parse: (text) => Promise.resolve(text === 'latest' ? text : parseTime(text, Date.now())),
    })(),
    choose: integer({
      description:
        'restore this backup and the change log after it, and record in the target that its other histories are given up',
      env: 'NOKV_RESTORE_CHOOSE',
      helpValue: 'N',
      min: 1,
    }),
    'rate-limit': rateLimitFlag,
    'staging-dir': string({
      description: "with --cluster, the directory in which a workdir's backup is unpacked meanwhile",
      env: 'NOKV_STAGING_DIR',
      helpValue: 'DIR',
      default: '.',
    }),
    users: toggle({
      description:
        'restore the users and roles too; a cluster without a secret cannot take them, nor a workdir those of a cluster',
      env: 'NOKV_RESTORE_USERS',
      default: true,
      allowNo: true,
    }),
    abandon: toggle({
      description: 'with --cluster, delete the rows of an unfinished restore, and admit clients again',
      env: 'NOKV_RESTORE_ABANDON',
    }),
    ...clusterFlags,
    ...backupTargetFlags,
  };

  override async run(): Promise<RestoreReport | { abandoned: boolean }> {
    const { flags } = this;
    if (flags.abandon) return this.#abandon();
    const { from, id, at, choose } = flags;
    if (from === undefined) {
      throw new NokvError('NOKV_INVALID', 'Missing required flag from', {
        hint: 'Give --from TARGET, or set NOKV_BACKUPS',
      });
    }
    const transfer = { ...targetOptionsOf(flags), bytesPerSecond: flags['rate-limit'] };
    const restored = await this.withProgress({ label: 'Restoring' }, (onProgress) =>
      this.#restore(from, { ...transfer, id, at, choose, signal: this.signal, onProgress }),
    ).catch((error: unknown) => {
      throw refineHint(error, 'NOKV_CORRUPTION', CORRUPT_HINT);
    });
    const report = reportOf(restored);
    for (const line of linesOf(report, flags.to ?? `the cluster at ${flags.cluster}`)) {
      this.log(line);
    }
    if (restored.warning !== undefined) this.caution(restored.warning);
    if (report.users?.outcome === 'restored') this.log(restoredUsersText(report.users));
    else if (report.users !== undefined) this.note(restoredUsersText(report.users));
    if (flags.to !== undefined && hasOnlyBackupKey()) {
      this.note('the new workdir is not encrypted; --encryption-key-file would encrypt it');
    }
    return report;
  }

  async #restore(from: string, options: RestoreOptions): Promise<RestoredCluster> {
    const { to, users, 'staging-dir': stagingDirectory } = this.flags;
    if (to !== undefined) return restoreBackup(from, to, { ...options, users });
    const { restoreClusterAt } = await import('../../tools/cluster-backup/cluster-backups.js');
    return restoreClusterAt(this.flags, from, { ...options, users, stagingDirectory });
  }

  async #abandon(): Promise<{ abandoned: boolean }> {
    const { to, 'staging-dir': stagingDirectory } = this.flags;
    if (to !== undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot use --abandon without --cluster', {
        hint: 'To give up the restore into a workdir, move that directory aside',
      });
    }
    const { abandonRestoreAt } = await import('../../tools/cluster-backup/cluster-backups.js');
    const options = { signal: this.signal, stagingDirectory };
    const abandoned = await abandonRestoreAt(this.flags, options);
    this.log(
      abandoned
        ? 'abandoned the restore and deleted its rows; the cluster serves clients again'
        : 'the cluster has no unfinished restore; nothing was deleted',
    );
    return { abandoned };
  }
}

function reportOf({
  atMs,
  compared,
  wasRestored,
  warning,
  users: own,
  usersLeftOut,
  ...backup
}: RestoredCluster): RestoreReport {
  const users: RestoredUsers | undefined = usersLeftOut ? { outcome: 'left-out' } : own;
  return {
    ...reportedBackup(backup),
    ...(atMs === undefined ? {} : { at: new Date(atMs).toISOString() }),
    ...(compared === undefined ? {} : { compared }),
    ...(users === undefined ? {} : { users }),
    ...(wasRestored === undefined ? {} : { was_restored: wasRestored }),
    ...(warning === undefined ? {} : { warning }),
  };
}

function linesOf(report: RestoreReport, place: string): string[] {
  const { id, created, bytes, at, compared } = report;
  const backup = `backup ${id} of ${created}, ${formatBytes(bytes)},`;
  const what = at === undefined ? backup : `${backup} and the changes up to ${at}`;
  if (report.was_restored === true) {
    return [`an earlier run has restored ${what} to ${place}; nothing was changed`];
  }
  const done = `restored ${what} to ${place}`;
  if (compared === undefined) return [done];
  const rows = formatCountOf(compared.rows, 'row');
  const base = at === undefined ? 'the backup' : 'the backup before the changes';
  return [done, `compared ${rows} with ${base}: the digest ${compared.digest} is equal`];
}
