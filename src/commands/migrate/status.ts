import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { workdirFlag } from '../../cli/flags/common-flags.js';
import { statusFlags } from '../../cli/flags/migrate-flags.js';
import type { MigrationStatus } from '../../tools/migrate/status.js';

export default class MigrateStatus extends InspectingCommand<typeof MigrateStatus> {
  static override summary = 'Show the migration state of a workdir.';
  static override description =
    'The command only reads, so the workdir may be in use. With --cluster, it also queries the node that serves the workdir.';
  static override examples = [
    '<%= config.bin %> migrate status --workdir ./data',
    '<%= config.bin %> migrate status --workdir ./data --cluster 127.0.0.1:20160 --json',
  ];
  static readonly combinesTargets = true;
  static override flags = { workdir: workdirFlag, ...statusFlags };

  override async run(): Promise<MigrationStatus> {
    const { statusOf } = await import('../../tools/migrate/status.js');
    const { credentialsOf } = await import('../../library/client/connect-to.js');
    const { workdir, cluster: address, region, wait: timeoutMs } = this.flags;
    const credentials = credentialsOf(this.flags);
    const status = await statusOf(workdir, { address, region, timeoutMs, credentials });
    for (const line of statusLines(status)) await this.text(line);
    return status;
  }
}

function statusLines(status: MigrationStatus): string[] {
  const { checkpoint, runtime } = status;
  const lines: [string, string | number | null][] = [
    ['Workdir', status.workdir],
    ['Mode', status.mode],
    ['Store', status.store_id],
    ['Region', status.region_id],
    ['Peer', status.peer_id],
    ['Catalog', `${status.local_catalog_regions} region(s)`],
    ...status.warnings.map((warning): [string, string] => ['Warning', warning]),
    ['Phase', checkpoint?.stage ?? null],
    ['Updated', checkpoint?.updated_at ?? null],
    ['Resume', status.resume_hint],
    ['Next', status.next],
    ['Remote', status.runtime_error],
  ];
  if (runtime !== null) {
    const { addr, hosted, leader, membership } = runtime;
    const members = membership.map((one) => `store ${one.store_id} (${one.role})`);
    const role = leader ? 'leads the region' : hosted ? 'has a replica' : 'has no replica';
    lines.push(
      ['Runtime', `${addr} ${role}`],
      ['Leader', `store ${runtime.leader_store_id}`],
      ['Peers', members.join(', ')],
      ['Applied', `index=${runtime.applied_index}`],
    );
  }
  return lines
    .filter(([, value]) => value !== null && value !== '')
    .map(([name, value]) => `${name.padEnd(8)} ${value}`);
}
