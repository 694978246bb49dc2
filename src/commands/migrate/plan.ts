import { NokvError } from '../../base/errors.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import type { Finding } from '../../engine/corruption/findings.js';
import type { Plan } from '../../tools/migrate/plan.js';

export default class MigratePlan extends InspectingCommand<typeof MigratePlan> {
  static override summary = 'Check whether a database can be migrated to a cluster.';
  static override description =
    'The command reads the metadata of the workdir and writes nothing. It lists the blockers and how to fix them, and exits with ' +
    'status 4 if there are any.';
  static override examples = [
    '<%= config.bin %> migrate plan --workdir ./data',
    '<%= config.bin %> migrate plan --workdir ./data --full --json',
  ];
  static override flags = {
    workdir: workdirFlag,
    full: toggle({
      description:
        'also verify every row and value, like `nokv check`, and search all tables for values that are too large for a write',
      env: 'NOKV_FULL',
    }),
  };

  override async run(): Promise<object> {
    let plan = await this.#plan();
    // Check the data only if the plan has no blockers. A running writer, for example, would change the files during the
    // check.
    if (this.flags.full && plan.eligible) plan = await this.#plan(await this.#check());
    await this.text(`Workdir   ${plan.workdir}`);
    await this.text(`Mode      ${plan.mode}`);
    await this.text(`Eligible  ${plan.eligible ? 'yes' : 'no'}`);
    for (const blocker of plan.blockers) await this.text(`Blocker   ${blocker}`);
    for (const warning of plan.warnings) await this.text(`Warning   ${warning}`);
    if (plan.next !== '') await this.text(`Next      ${plan.next}`);
    if (!plan.eligible) {
      this.failWith(
        new NokvError('NOKV_UNHEALTHY', 'The directory cannot be migrated yet', {
          hint: 'Fix each blocker, and run the command again',
        }),
      );
    }
    return plan;
  }

  async #plan(findings?: readonly Finding[]): Promise<Plan> {
    const { planWorkdir } = await import('../../tools/migrate/status.js');
    const { workdir, full } = this.flags;
    // With --full, the second plan searches all tables.
    const options = { signal: this.signal, skipsValues: full && findings === undefined };
    return this.withProgress({ label: 'Looking for large values' }, (onProgress) =>
      planWorkdir(workdir, findings, { ...options, onProgress }),
    );
  }

  async #check(): Promise<readonly Finding[]> {
    const { checkWorkdir } = await import('../../tools/diagnose/inspect/workdir.js');
    const { findings } = await this.withProgress({ label: 'Checking' }, (onProgress) =>
      checkWorkdir(this.flags.workdir, { signal: this.signal, onProgress }),
    );
    return findings;
  }
}
