import { Args } from '@oclif/core';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { homeFlag } from '../../cli/flags/cluster-flags.js';

const READY_MS = 30_000;

export default class ClusterStart extends InspectingCommand<typeof ClusterStart> {
  static override summary = 'Start the stopped nodes of a local cluster, or one node.';
  static override examples = ['<%= config.bin %> cluster start', '<%= config.bin %> cluster start node-2'];
  static override args = { node: Args.string({ description: 'name of a node (default all)' }) };
  static override flags = { home: homeFlag };

  override async run(): Promise<{ started: readonly string[] }> {
    const { Playground } = await import('../../tools/local-cluster/playground.js');
    const cluster = Playground.open(this.flags.home);
    const { node } = this.args;
    const { exposureWarning } = await import('../../tools/local-cluster/open-file.js');
    const warning = cluster.letsEverybodyIn ? undefined : await exposureWarning();
    if (warning !== undefined) this.caution(warning);
    const started = await cluster.start(node);
    const problem = await cluster.untilHealthy(READY_MS, node);
    await this.text(started.length === 0 ? 'all run already' : `started ${started.join(', ')}`);
    if (problem !== '') {
      this.failWith(cluster.unhealthy(problem));
    }
    return { started };
  }
}
