import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { statusFlags } from '../../cli/flags/migrate-flags.js';
import type { MigrationReport } from '../../tools/migrate/status.js';

export default class MigrateReport extends InspectingCommand<typeof MigrateReport> {
  static override summary = 'Show the migration state and all remaining steps.';
  static override description =
    'The report combines `nokv migrate plan` and `nokv migrate status`, and lists the commands to run next. It writes nothing.';
  static override examples = [
    '<%= config.bin %> migrate report --workdir ./data',
    '<%= config.bin %> migrate report --workdir ./data --cluster 127.0.0.1:20160 --json',
  ];
  static readonly combinesTargets = true;
  static override flags = { workdir: workdirFlag, ...statusFlags };

  override async run(): Promise<MigrationReport> {
    const { reportOf } = await import('../../tools/migrate/status.js');
    const { credentialsOf } = await import('../../library/client/connect-to.js');
    const { workdir, cluster: address, region, wait: timeoutMs } = this.flags;
    const credentials = credentialsOf(this.flags);
    const report = await reportOf(workdir, { address, region, timeoutMs, credentials });
    const { status, plan } = report;
    const yesNo = (holds: boolean): string => (holds ? 'yes' : 'no');
    await this.text(`Workdir  ${report.workdir}`);
    await this.text(`Stage    ${report.stage}: ${report.summary}`);
    await this.text(`Ready    init ${yesNo(report.ready_for_init)}, serve ${yesNo(report.ready_for_serve)}`);
    for (const blocker of plan?.blockers ?? []) await this.text(`Blocker  ${blocker}`);
    for (const warning of [...(plan?.warnings ?? []), ...status.warnings]) {
      await this.text(`Warning  ${warning}`);
    }
    if (report.resume_hint !== '') await this.text(`Resume   ${report.resume_hint}`);
    for (const step of report.next_steps) await this.text(`Next     ${step}`);
    const { runtime, runtime_error: problem } = status;
    if (problem !== null) await this.text(`Remote   ${problem}`);
    if (runtime === null) return report;
    await this.text(
      `Cluster  ${runtime.addr} leader=store ${runtime.leader_store_id} applied=${runtime.applied_index}`,
    );
    for (const { store_id: store, peer_id: peer, role } of runtime.membership) {
      await this.text(`Member   store=${store} peer=${peer} ${role}`);
    }
    return report;
  }
}
