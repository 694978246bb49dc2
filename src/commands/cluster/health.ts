import { homeFlag } from '../../cli/flags/cluster-flags.js';
import { durationFlag } from '../../cli/flags/common-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';

export default class ClusterHealth extends InspectingCommand<typeof ClusterHealth> {
  static override summary = 'Check the health of a local cluster.';
  static override description =
    'The cluster is healthy if all nodes answer and it has a leader. Otherwise the command exits with status 4.';
  static override examples = [
    '<%= config.bin %> cluster health --wait 20s',
    '<%= config.bin %> cluster health --json',
  ];
  static override flags = {
    home: homeFlag,
    wait: durationFlag({
      description: 'how long to wait for the cluster to become healthy',
      env: 'NOKV_WAIT',
      default: 0,
    }),
  };

  override async run(): Promise<{ is_healthy: boolean; problem: string }> {
    const { Playground } = await import('../../playground/playground.js');
    const cluster = Playground.open(this.flags.home);
    const problem = await cluster.untilHealthy(this.flags.wait);
    if (problem === '') await this.text('healthy');
    else this.failWith(cluster.unhealthy(problem));
    return { is_healthy: problem === '', problem };
  }
}
