import { formatDuration } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';

export default class MigrateRollback extends BaseCommand<typeof MigrateRollback> {
  static override summary = 'Turn a migrated workdir back into an embedded database.';
  static override description =
    'Stop its node first. No other store may have a replica. All rows are kept, including those written since `nokv migrate init`. ' +
    'If the command is interrupted, run it again.';
  static override examples = [
    '<%= config.bin %> migrate rollback --workdir ./data',
    '<%= config.bin %> migrate rollback --workdir ./data --json',
  ];
  static override flags = { workdir: workdirFlag };

  override async run(): Promise<{ workdir: string; mode: string; changed: boolean }> {
    const { rollBackMigration } = await import('../../migrate/begin.js');
    const { workdir } = this.flags;
    const changed = await rollBackMigration(workdir, (offsetMs) => {
      this.note(
        `warning: the cluster time was realigned, so rows with a TTL expire ${formatDuration(offsetMs)} too late; ` +
          'see docs/operations/time.md',
      );
    });
    this.log(`${workdir} is ${changed ? '' : 'already '}an ordinary database`);
    return { workdir, mode: 'standalone', changed };
  }
}
