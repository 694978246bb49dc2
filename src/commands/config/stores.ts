import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { configFlag } from '../../cli/flags/cluster-flags.js';
import type { TopologyStore } from '../../cluster/config/topology.js';

export default class ConfigStores extends InspectingCommand<typeof ConfigStores> {
  static override summary = 'List the stores of a topology file.';
  static override examples = [
    '<%= config.bin %> config stores --json',
    '<%= config.bin %> config stores --config raft_config.json',
  ];
  static override flags = { config: configFlag };

  override async run(): Promise<{ stores: readonly TopologyStore[] }> {
    const { readTopology } = await import('../../cluster/config/topology-file.js');
    const { resolveStore } = await import('../../cluster/config/topology.js');
    const { withWorkdirOnHost } = await import('../../cluster/config/topology-workdir.js');
    const topology = readTopology(this.flags.config);
    const rows = topology.stores.map((store) => [
      store.store_id,
      ...(['host', 'docker'] as const).flatMap((scope) => {
        const { address, listen, workdir = '-' } = withWorkdirOnHost(resolveStore(topology, store, scope), scope);
        return [address, listen, workdir];
      }),
    ]);
    const head = ['ID', 'ADDRESS', 'LISTENS', 'WORKDIR', 'IN CONTAINERS', 'LISTENS', 'WORKDIR'];
    // The two scopes are too wide to stand side by side.
    const parts = [
      [0, 1, 2, 3],
      [0, 4, 5, 6],
    ];
    for (const [i, part] of parts.entries()) {
      const pick = <T>(cells: readonly T[]): T[] => cells.filter((_, at) => part.includes(at));
      if (i > 0) await this.text('');
      await this.table(pick(head), rows.map(pick));
    }
    return { stores: topology.stores };
  }
}
