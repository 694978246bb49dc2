import { configFlag } from '../../cli/flags/cluster-flags.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import type { TopologyStore } from '../../config/topology.js';

export default class ConfigStores extends InspectingCommand<typeof ConfigStores> {
  static override summary = 'List the stores of a topology file.';
  static override examples = [
    '<%= config.bin %> config stores --json',
    '<%= config.bin %> config stores --config raft_config.json',
  ];
  static override flags = { config: configFlag };

  override async run(): Promise<{ stores: readonly TopologyStore[] }> {
    const { readTopology } = await import('../../config/topology-file.js');
    const { resolveStore } = await import('../../config/topology.js');
    const topology = readTopology(this.flags.config);
    await this.table(
      ['ID', 'ADDRESS', 'LISTENS', 'WORKDIR', 'IN CONTAINERS', 'LISTENS', 'WORKDIR'],
      topology.stores.map((store) => {
        const [host, docker] = (['host', 'docker'] as const).map((scope) =>
          resolveStore(topology, store, scope),
        );
        return [
          store.store_id,
          host?.address ?? '-',
          host?.listen ?? '-',
          host?.workdir ?? '-',
          docker?.address ?? '-',
          docker?.listen ?? '-',
          docker?.workdir ?? '-',
        ];
      }),
    );
    return { stores: topology.stores };
  }
}
