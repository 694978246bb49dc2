import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { configFlag } from '../../cli/flags/cluster-flags.js';
import { regionBound } from '../../cli/format/region-bound.js';
import type { TopologyRegion } from '../../cluster/config/topology.js';

export default class ConfigRegions extends InspectingCommand<typeof ConfigRegions> {
  static override summary = 'List the initial regions of a topology file, in key order.';
  static override examples = [
    '<%= config.bin %> config regions --json',
    '<%= config.bin %> config regions --config raft_config.json',
  ];
  static override flags = { config: configFlag };

  override async run(): Promise<{ regions: readonly TopologyRegion[] }> {
    const { readTopology } = await import('../../cluster/config/topology-file.js');
    const { regionsOf } = await import('../../cluster/config/topology.js');
    const topology = readTopology(this.flags.config);
    await this.table(
      ['ID', 'START', 'END', 'STORES'],
      regionsOf(topology).map(({ regionId, start, end, storeIds }) => [
        regionId,
        regionBound(start),
        regionBound(end),
        storeIds.join(', '),
      ]),
    );
    const { regions = [], stores } = topology;
    const peers = stores.map(({ store_id: id }) => ({ store_id: id }));
    return { regions: regions.length > 0 ? regions : [{ id: 1, peers }] };
  }
}
