import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { homeFlag } from '../../cli/flags/cluster-flags.js';
import type { PlaygroundNode } from '../../tools/local-cluster/playground.js';

export default class ClusterPs extends InspectingCommand<typeof ClusterPs> {
  static override summary = 'List the nodes of a local cluster.';
  static override examples = ['<%= config.bin %> cluster ps', '<%= config.bin %> cluster ps --json'];
  static override flags = { home: homeFlag };

  override async run(): Promise<{ home: string; nodes: readonly PlaygroundNode[] }> {
    const { Playground } = await import('../../tools/local-cluster/playground.js');
    const cluster = Playground.open(this.flags.home);
    const nodes = cluster.nodes();
    await this.table(
      ['NAME', 'STATE', 'PID', 'ADDRESS', 'REDIS', 'METRICS'],
      nodes.map(({ name, state, pid, address, redis, metrics }) => [
        name,
        state,
        pid ?? '-',
        address,
        redis ?? '-',
        metrics ?? '-',
      ]),
    );
    for (const text of cluster.otherHolders()) this.caution(text);
    return { home: cluster.home, nodes };
  }
}
