import { NokvError } from '../../base/errors.js';
import {
  backupsFlag,
  idFlag,
  logLines,
  type ReportedLog,
  reportedLog,
} from '../../cli/reports/backup-text.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { backupTargetFlags, targetOptionsOf } from '../../cli/flags/backup-target-flags.js';
import { rateLimitFlag } from '../../cli/flags/rate-flag.js';
import { formatBytes, formatCountOf } from '../../base/text/units.js';
import { verifyBackups } from '../../backup/backups.js';

interface Report {
  is_sound: boolean;
  backups: readonly number[];
  files: number;
  bytes: number;
  damage: readonly { file: string; what: string; backups: readonly number[] }[];
  log?: ReportedLog & { chunks: number; bytes: number };
  warning?: string;
}

export default class BackupVerify extends BaseCommand<typeof BackupVerify> {
  static override summary = 'Verify the checksums of all files in the backups.';
  static override description =
    'Run it regularly: unlike `nokv backup create`, it also reads the files that only older backups need. It changes nothing and ' +
    'takes no lock. If a file is corrupt or missing, the command names it and the backups that need it, and exits with status 6. ' +
    'The next backup without --quick replaces a corrupt file if the database still has it, which also repairs the older backups.\n\n' +
    'Without --id, the command also reads the change log, and shows the windows that its intact chunks cover. ' +
    'A target without a complete backup fails with NOKV_NOT_FOUND.';
  static override examples = [
    '<%= config.bin %> backup verify --from /mnt/backups/shop',
    '<%= config.bin %> backup verify --from s3://backups/shop --id 12 --json',
  ];
  static override flags = {
    from: backupsFlag,
    id: idFlag,
    'rate-limit': rateLimitFlag,
    ...backupTargetFlags,
  };

  override async run(): Promise<Report> {
    const { flags, signal } = this;
    const transfer = { ...targetOptionsOf(flags), bytesPerSecond: flags['rate-limit'] };
    const found = await this.withProgress({ label: 'Verifying' }, (onProgress) =>
      verifyBackups(flags.from, { ...transfer, id: flags.id, signal, onProgress }),
    );
    const { isSound, damage, log, ...figures } = found;
    const word = isSound ? 'sound' : 'DAMAGED';
    this.log(
      `${word}   ${formatCountOf(found.backups.length, 'backup')}, ${formatCountOf(found.files, 'file')}, ${formatBytes(found.bytes)}`,
    );
    for (const { file, what, backups } of damage)
      this.log(`${file}: ${what}; needed by ${backups.join(', ')}`);
    if (found.warning !== undefined) this.caution(found.warning);
    const [first] = damage;
    if (first !== undefined) {
      const more = damage.length > 1 ? `, and ${damage.length - 1} more` : '';
      this.failWith(
        new NokvError('NOKV_CORRUPTION', `Damage found in ${first.file}: ${first.what}${more}`, {
          hint: 'Restore a backup that is not named; the next backup without --quick replaces the file, if the database has it',
          details: { file: first.file, what: first.what, findings: damage.length },
        }),
      );
    }
    const report = { is_sound: isSound, ...figures, damage };
    if (log === undefined) return report;
    const { chunks, bytes, problems } = log;
    this.log(`change log has ${formatCountOf(chunks, 'chunk')}, ${formatBytes(bytes)}`);
    for (const line of logLines(reportedLog(log))) this.log(line);
    for (const warning of log.warnings ?? []) this.caution(warning);
    const [problem] = problems;
    if (first === undefined && problem !== undefined) {
      this.failWith(
        new NokvError('NOKV_CORRUPTION', `Damage found in the change log: ${problem.message}`, {
          hint: 'Only the listed windows can be restored; a new full backup begins a new window',
          details: { findings: problems.length },
        }),
      );
    }
    return { ...report, log: { ...reportedLog(log), chunks, bytes } };
  }
}
