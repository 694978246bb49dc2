import { NokvError } from '../../base/errors.js';
import { accessArguments } from '../../base/text/access-arguments.js';
import { shellWord } from '../../base/text/shell-word.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { homeFlag } from '../../cli/flags/cluster-flags.js';
import { clusterFlags, durationFlag } from '../../cli/flags/common-flags.js';
import { surveyProblem } from '../../cli/reports/survey-problem.js';

export default class ClusterHealth extends InspectingCommand<typeof ClusterHealth> {
  static override summary = 'Check the health of a cluster.';
  static override description =
    'The cluster is healthy if all nodes answer, every region has a leader, and every member of PD can vote. Otherwise the command ' +
    'exits with status 4. It checks the local cluster in --home, or the one at --cluster, where it also waits for the replacement ' +
    'of lost replicas. NOKV_CLUSTER applies only if no home is given and the default home holds no cluster.';
  static override examples = [
    '<%= config.bin %> cluster health --wait 20s',
    '<%= config.bin %> cluster health --json',
    '<%= config.bin %> cluster health --cluster 127.0.0.1:20170',
  ];
  static readonly earlierTargets = ['home'];
  static override flags = {
    home: homeFlag,
    wait: durationFlag({
      description: 'how long to wait for the cluster to become healthy',
      env: 'NOKV_WAIT',
      default: 0,
    }),
    ...clusterFlags,
  };

  override async run(): Promise<{ is_healthy: boolean; problem: string }> {
    const { Playground } = await import('../../tools/local-cluster/playground.js');
    const { home, cluster } = this.flags;
    const isRemote = cluster !== undefined && (this.isGiven('cluster') || !Playground.exists(home));
    let problem: string;
    if (isRemote) {
      problem = await this.keepAlive(this.#checkRemote(cluster));
    } else {
      const local = Playground.open(home);
      problem = await local.untilHealthy(this.flags.wait);
      const silent = local.silentNodes;
      const shown = silent.length > 1 ? `${silent.join(', ')} do not answer` : problem;
      if (problem !== '') this.failWith(local.unhealthy(shown));
    }
    if (problem === '') await this.text('healthy');
    return { is_healthy: problem === '', problem };
  }

  async #checkRemote(cluster: string): Promise<string> {
    const { ClusterSurveyor } = await import('../../tools/diagnose/cluster-surveyor.js');
    const problem = await new ClusterSurveyor(this.flags).untilHealthy(this.flags.wait, surveyProblem);
    if (problem === '') return problem;
    const hint = `"nokv doctor --cluster ${shellWord(cluster)}${accessArguments(this.flags)}" explains each problem`;
    this.failWith(new NokvError('NOKV_UNHEALTHY', `The cluster is not healthy: ${problem}`, { hint }));
    return problem;
  }
}
