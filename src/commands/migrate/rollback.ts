import { formatDuration } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';

export default class MigrateRollback extends BaseCommand<typeof MigrateRollback> {
  static override summary = 'Turn a migrated workdir back into an embedded database.';
  static override description =
    'Stop its node first. No other store may have a replica. All rows are kept, including those written since `nokv migrate init`. ' +
    'If the command is interrupted, run it again.';
  static override examples = [
    '<%= config.bin %> migrate rollback --workdir ./data',
    '<%= config.bin %> migrate rollback --workdir ./data --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    'accept-late-expiry': toggle({
      description: 'roll back although the cluster time was realigned, so that rows with a TTL expire too late',
      env: 'NOKV_ACCEPT_LATE_EXPIRY',
    }),
  };

  override async run(): Promise<{ workdir: string; mode: string; changed: boolean }> {
    const { rollBackMigration } = await import('../../tools/migrate/begin.js');
    const { workdir } = this.flags;
    const report = (offsetMs: number): void => this.note(`rows with a TTL expire ${formatDuration(offsetMs)} too late`);
    const changed = await rollBackMigration(workdir, this.flags['accept-late-expiry'] ? report : undefined);
    this.log(`${workdir} is ${changed ? '' : 'already '}an ordinary database`);
    return { workdir, mode: 'standalone', changed };
  }
}
