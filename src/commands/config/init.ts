import { integer, option, string } from '@oclif/core/flags';
import { shellWord } from '../../base/text/shell-word.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { initialRegionFlags, configFlag, initialRegionsOf, PD_COUNTS } from '../../cli/flags/cluster-flags.js';
import type { Topology } from '../../cluster/config/topology.js';

/** The offset of PD's ports from the port of the first store. */
const PD_OFFSET = 100;

export default class ConfigInit extends InspectingCommand<typeof ConfigInit> {
  static override summary = 'Write the topology file of a new cluster.';
  static override description =
    'The command generates a random cluster id, which keeps the disks of different clusters apart. Edit the addresses and ' +
    'directories as needed, and give every machine the same file. More than one region requires PD, so --regions and --split add ' +
    'it.';
  static override examples = [
    '<%= config.bin %> config init --nodes 3 --config raft_config.json',
    '<%= config.bin %> config init --nodes 5 --host 10.0.0.1 --port 7000',
    '<%= config.bin %> config init --regions 8 --pd 3',
    '<%= config.bin %> config init --split order/ --split user/',
  ];
  static override flags = {
    config: configFlag,
    nodes: integer({
      description: 'number of stores',
      env: 'NOKV_NODE_COUNT',
      default: 3,
      min: 1,
      max: 99,
    }),
    host: string({
      description: 'host of all stores',
      env: 'NOKV_CONFIG_HOST',
      default: '127.0.0.1',
    }),
    port: integer({
      description: 'port of the first store; the others use the following ports',
      env: 'NOKV_PORT',
      default: 20_170,
      min: 1,
      max: 65_400,
    }),
    ...initialRegionFlags,
    pd: option({
      description: 'number of PD members (default 1 with --regions or --split, otherwise none)',
      env: 'NOKV_PD_COUNT',
      options: PD_COUNTS,
    })(),
  };

  override async run(): Promise<{ file: string; topology: Topology }> {
    const { newTopology, writeTopology } = await import('../../cluster/config/topology-file.js');
    const { config, nodes, host, port } = this.flags;
    const pdCount = this.#pdCount();
    const topology = newTopology({
      nodes,
      host,
      ports: portsFrom(port, nodes),
      workdirTemplate: './nokv-store-{id}',
      pd: pdCount > 0 ? { ports: portsFrom(port + PD_OFFSET, pdCount), workdirTemplate: './nokv-{name}' } : undefined,
      ...initialRegionsOf(this.flags),
    });
    writeTopology(config, topology);
    const regions = topology.regions?.length ?? 1;
    const found = regions === 1 ? '' : `, ${regions} regions`;
    await this.text(`wrote ${config}: ${nodes} stores${found}, cluster ${topology.cluster_id}`);
    if (pdCount > 0) {
      const id = pdCount === 1 ? '1' : 'N';
      await this.text(`start PD with: nokv pd --config ${shellWord(config)} --id ${id} --init`);
    }
    await this.text(`start each with: nokv serve --config ${shellWord(config)} --store N --init`);
    return { file: config, topology };
  }

  #pdCount(): number {
    const { pd, regions, split } = this.flags;
    if (pd !== undefined) return Number(pd);
    return regions === undefined && split === undefined ? 0 : 1;
  }
}

const portsFrom = (first: number, count: number): number[] => Array.from({ length: count }, (_, i) => first + i);
