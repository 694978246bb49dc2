import { Args } from '@oclif/core';
import { integer } from '@oclif/core/flags';
import { BaseCommand } from '../../cli/command/base-command.js';
import { homeFlag } from '../../cli/flags/cluster-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';

export default class ClusterLogs extends BaseCommand<typeof ClusterLogs> {
  static override summary = 'Print the logs of a local cluster.';
  static override examples = [
    '<%= config.bin %> cluster logs node-1 --follow',
    '<%= config.bin %> cluster logs --last 200',
  ];
  static override args = { node: Args.string({ description: 'name of a node (default all)' }) };
  static override flags = {
    home: homeFlag,
    follow: toggle({
      char: 'f',
      description: 'keep printing new lines until interrupted',
      env: 'NOKV_FOLLOW',
    }),
    last: integer({
      description: 'start with this many recent lines of each node',
      env: 'NOKV_LINES',
      default: 50,
      min: 0,
    }),
  };

  override async run(): Promise<void> {
    const { Playground } = await import('../../tools/local-cluster/playground.js');
    const { LogTail } = await import('../../tools/local-cluster/log-tail.js');
    const cluster = Playground.open(this.flags.home);
    const { node } = this.args;
    const names = node === undefined ? cluster.nodes().map(({ name }) => name) : [node];
    const tails = names.map((name) => new LogTail(name, cluster.logFile(name), this.flags.last));
    const { signal } = this;
    do {
      for (const tail of tails) {
        for (const line of tail.read()) {
          const isRead = this.jsonEnabled()
            ? await this.jsonLine({ node: tail.name, line })
            : await this.output.line(names.length > 1 ? `${tail.name}  ${line}` : line);
          if (!isRead) return;
        }
      }
      await this.output.flush();
      if (this.flags.follow) await new Promise((next) => setTimeout(next, 200));
    } while (this.flags.follow && !signal.aborted);
    if (this.jsonEnabled()) await this.jsonLine({ end: true });
  }
}
