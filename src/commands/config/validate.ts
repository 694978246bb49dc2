import { formatCountOf } from '../../base/text/units.js';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { configFlag } from '../../cli/flags/cluster-flags.js';
import type { Report } from '../../cluster/config/topology-parse.js';

export default class ConfigValidate extends InspectingCommand<typeof ConfigValidate> {
  static override summary = 'Validate a topology file.';
  static override description =
    'The command also warns of duplicate keys, and of what `nokv serve` or `nokv pd` would refuse. Warnings do not change the exit ' +
    'status.';
  static override examples = [
    '<%= config.bin %> config validate --config raft_config.json',
    '<%= config.bin %> config validate --json',
  ];
  static override flags = { config: configFlag };

  override async run(): Promise<{ file: string; stores: number; regions: number; pd: number }> {
    const { readTopologySource } = await import('../../cluster/config/topology-file.js');
    const { pdMembersOf, regionsOf } = await import('../../cluster/config/topology.js');
    const { serveProblems } = await import('../../cluster/config/topology-warnings.js');
    const source = readTopologySource(this.flags.config);
    const { topology } = source;
    let warnings = 0;
    const report: Report = (level, text) => {
      if (level !== 'warn') return this.note(text);
      warnings++;
      this.caution(text);
    };
    source.report(report, serveProblems(topology, report));
    const [stores, regions] = [topology.stores.length, regionsOf(topology).length];
    const pd = pdMembersOf(topology.pd).length;
    const found = [
      formatCountOf(stores, 'store'),
      formatCountOf(regions, 'region'),
      ...(pd === 0 ? [] : [formatCountOf(pd, 'process of the control plane', PD_MANY)]),
    ];
    const verdict = warnings > 0 ? `has ${formatCountOf(warnings, 'warning')}; it describes` : 'is fine:';
    await this.text(`${this.flags.config} ${verdict} ${found.join(', ')}`);
    return { file: this.flags.config, stores, regions, pd };
  }
}

const PD_MANY = 'processes of the control plane';
