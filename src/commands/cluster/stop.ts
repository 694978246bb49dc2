import { Args } from '@oclif/core';
import { InspectingCommand } from '../../cli/command/inspecting-command.js';
import { homeFlag } from '../../cli/flags/cluster-flags.js';
import { durationFlag } from '../../cli/flags/common-flags.js';

export default class ClusterStop extends InspectingCommand<typeof ClusterStop> {
  static override summary = 'Stop a local cluster or one node, keeping data and ports.';
  static override examples = ['<%= config.bin %> cluster stop', '<%= config.bin %> cluster stop node-2'];
  static override args = { node: Args.string({ description: 'name of a node (default all)' }) };
  static override flags = {
    home: homeFlag,
    grace: durationFlag({
      description: 'how long to wait before killing a node; a kill loses no data',
      env: 'NOKV_GRACE',
      default: 10_000,
    }),
  };

  override async run(): Promise<{ stopped: readonly string[] }> {
    const { Playground } = await import('../../tools/local-cluster/playground.js');
    const cluster = Playground.open(this.flags.home);
    const { node } = this.args;
    const names = node === undefined ? undefined : [node];
    const stopped = await cluster.stop(names, this.flags.grace);
    await this.text(stopped.length === 0 ? 'none runs' : `stopped ${stopped.join(', ')}`);
    return { stopped };
  }
}
