import { NokvError } from '../../base/errors.js';
import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { homeFlag } from '../../cli/flags/cluster-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';

const GRACE_MS = 5000;

export default class ClusterDown extends InspectingCommand<typeof ClusterDown> {
  static override summary = 'Stop a local cluster and delete all its data.';
  static override description =
    'Workdirs outside --home are kept. So are the file of `cluster up --config`, and the workdirs that already held data at that time. ' +
    'If a store of that file is kept, all other stores and PD are kept too, so that the file can start the cluster again.';
  static override examples = [
    '<%= config.bin %> cluster down --yes',
    '<%= config.bin %> cluster down --yes --home ./five',
  ];
  static override flags = {
    home: homeFlag,
    yes: toggle({
      description: 'confirm that the cluster directory is to be deleted',
      env: 'NOKV_CLUSTER_DOWN_YES',
    }),
  };

  override async run(): Promise<{ deleted: string }> {
    const { Playground } = await import('../../tools/local-cluster/playground.js');
    const cluster = Playground.open(this.flags.home);
    if (!this.flags.yes) {
      throw new NokvError('NOKV_INVALID', `This deletes ${cluster.home} with all data`, {
        hint: 'Give --yes to confirm; "nokv cluster stop" keeps the data',
      });
    }
    const kept = await cluster.down(GRACE_MS);
    if (kept.length > 0) this.caution(`${cluster.home} still holds ${kept.join(', ')}`);
    const workdirs = cluster.isFromFile ? cluster.existingWorkdirs : [];
    if (workdirs.length > 0) {
      this.caution(
        `the workdirs that lie outside --home or are older than the cluster, and their peers, are kept: ${workdirs.join(', ')}`,
      );
      this.note('the same file starts them again if all workdirs are kept; for a new cluster, move them aside first');
    }
    const deleted = `deleted ${kept.length > 0 ? 'the cluster in ' : ''}${cluster.home}`;
    await this.text(
      workdirs.length > 0
        ? `stopped the cluster in ${cluster.home}, and kept ${formatCountOf(workdirs.length, 'workdir')}`
        : deleted,
    );
    return { deleted: cluster.home };
  }
}
