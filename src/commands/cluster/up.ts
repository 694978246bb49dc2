import { integer, option, string } from '@oclif/core/flags';
import { shellWord } from '../../base/text/shell-word.js';
import { formatDuration } from '../../base/text/units.js';
import { BaseCommand } from '../../cli/command/base-command.js';
import { STARTING_NODES } from '../../cli/command/long-work.js';
import { cacheFlags } from '../../cli/flags/cache-flags.js';
import {
  initialRegionFlags,
  initialRegionsOf,
  DEFAULT_HOME,
  homeFlag,
  PD_COUNTS,
} from '../../cli/flags/cluster-flags.js';
import { durationFlag } from '../../cli/flags/common-flags.js';
import { toggle } from '../../cli/flags/flag-builders.js';
import type { PlaygroundSpec } from '../../tools/local-cluster/local-topology.js';
import type { PlaygroundNode } from '../../tools/local-cluster/playground.js';

interface Result {
  readonly home: string;
  readonly nodes: readonly PlaygroundNode[];
  readonly ready_ms: number;
  /** The completed topology file of a cluster that was created with --config. */
  readonly config?: string;
}

export default class ClusterUp extends BaseCommand<typeof ClusterUp> {
  static override summary = 'Start a local cluster.';
  static override description =
    'By default the cluster has three stores and one PD member, each a process with its own directory. Data, ports and --maxmemory ' +
    'are kept, so running the command again restarts the same cluster. Without --detach, the cluster runs until SIGINT or SIGTERM. ' +
    'With --config, the nodes, addresses and regions are those of a topology file, which is never changed.';
  static override examples = [
    '<%= config.bin %> cluster up --detach',
    '<%= config.bin %> cluster up --nodes 5 --home ./five',
    '<%= config.bin %> cluster up --regions 8',
    '<%= config.bin %> cluster up --config raft_config.json',
  ];
  static readonly refusesKeys =
    'Give the value "none" to start it without encryption, or start nodes with "nokv pd" and "nokv serve"';
  static override flags = {
    home: homeFlag,
    config: string({
      description: 'topology file with the nodes and regions of the cluster; NOKV_CONFIG does not apply (default none)',
      env: 'NOKV_CLUSTER_UP_CONFIG',
      helpValue: 'FILE',
      exclusive: ['nodes', 'regions', 'split', 'region-size', 'pd'],
    }),
    nodes: integer({
      char: 'n',
      description: 'number of stores in a new cluster (default 3)',
      env: 'NOKV_NODE_COUNT',
      min: 1,
      max: 9,
    }),
    ...initialRegionFlags,
    pd: option({
      description: 'number of PD members in a new cluster (default 1)',
      env: 'NOKV_PD_COUNT',
      options: PD_COUNTS,
    })(),
    ...cacheFlags,
    'let-everybody-in': toggle({
      description: 'serve every user of this machine, and not only this user and root',
      env: 'NOKV_LET_EVERYBODY_IN',
    }),
    detach: toggle({
      char: 'd',
      description: 'exit when the cluster is ready, and leave it running',
      env: 'NOKV_DETACH',
    }),
    wait: durationFlag({
      description: 'how long to wait for the cluster to become ready',
      env: 'NOKV_WAIT',
      default: 30_000,
    }),
  };

  override async run(): Promise<Result | undefined> {
    const { flags, signal } = this;
    const startMs = performance.now();
    const { Playground } = await import('../../tools/local-cluster/playground.js');
    const { watchNodes } = await import('../../tools/local-cluster/watch-nodes.js');
    const { cacheOptionsOf } = await import('../../server/redis/cache-options.js');
    if (process.env['NOKV_SECRET'] || process.env['NOKV_SECRET_FILE']) {
      this.note('NOKV_SECRET and NOKV_SECRET_FILE are ignored: a local cluster has no secret');
    }
    const pd = flags.pd === undefined ? undefined : Number(flags.pd);
    const { readTopologySource } = await import('../../cluster/config/topology-file.js');
    const wanted: PlaygroundSpec = {
      source: flags.config === undefined ? undefined : readTopologySource(flags.config),
      report: (level, text) => (level === 'warn' ? this.caution(text) : this.note(text)),
      nodes: flags.nodes,
      pd,
      cache: cacheOptionsOf(flags),
      allowEverybody: flags['let-everybody-in'],
      ...initialRegionsOf(flags),
    };
    const { exposureWarning } = await import('../../tools/local-cluster/open-file.js');
    const warning = flags['let-everybody-in'] ? undefined : await exposureWarning();
    if (warning !== undefined) this.caution(warning);
    const starting = Playground.up(flags.home, wanted, flags.wait, signal).then(async (raised) => {
      if (raised.problem === '') return raised;
      // Without --detach this command owns the nodes, so it must stop them before it fails.
      if (!flags.detach) await raised.cluster.stop(raised.started, STOP_MS);
      signal.throwIfAborted();
      throw raised.cluster.unhealthy(raised.problem);
    });
    const { cluster, started } = await this.during(STARTING_NODES, starting);
    const result = {
      home: cluster.home,
      nodes: cluster.nodes(),
      ready_ms: Math.round(performance.now() - startMs),
      ...(cluster.isFromFile ? { config: cluster.file } : {}),
    };
    await this.#printReady(result);
    if (cluster.isFromFile && result.nodes.every(({ kind, metrics }) => kind !== 'pd' || metrics === null)) {
      this.note(
        `there is no cluster page, because PD has no "http_addr". To get one, add an address such as "http_addr": "127.0.0.1:24170" ` +
          `beside the "addr" of PD in ${cluster.file}, then stop the cluster and start it again`,
      );
    }
    if (flags.detach) return result;
    if (this.jsonEnabled()) await this.jsonLine({ event: 'ready', ...result });
    await this.output.flush();
    const onDead = (name: string): void => {
      this.note(`${name} has exited; restart it with "${this.config.bin} cluster start"`);
    };
    await this.keepAlive(watchNodes(cluster, this.signal, onDead));
    this.note('stopping');
    await cluster.stop(started, STOP_MS);
    if (this.jsonEnabled()) await this.jsonLine({ end: true });
    return undefined;
  }

  async #printReady({ home, nodes, ready_ms: ms, config }: Result): Promise<void> {
    if (this.jsonEnabled()) return;
    const { bin } = this.config;
    const kept = config === undefined ? 'data' : 'logs';
    await this.output.line(`cluster ready in ${formatDuration(ms)}, ${kept} in ${home}`);
    if (config !== undefined) await this.output.line(`completed file for other commands: ${config}`);
    await this.output.line('');
    const width = Math.max(...nodes.map(({ name }) => name.length));
    for (const { name, address } of nodes) {
      await this.output.line(`  ${name.padEnd(width)}  ${address}`);
    }
    const first = nodes[0]?.address ?? '';
    await this.output.line('');
    await this.output.line(`  write  ${bin} put hello world --cluster ${first}`);
    await this.output.line(`  read   ${bin} get hello --cluster ${first}`);
    await this.output.line(`  look   ${bin} regions --cluster ${first}`);
    const page = nodes.find(({ kind, metrics }) => kind === 'pd' && metrics !== null)?.metrics;
    if (page !== undefined) await this.output.line(`  page   ${page ?? ''}/`);
    const redis = nodes
      .find((node) => node.redis !== null)
      ?.redis?.split(':')
      .at(-1);
    if (redis !== undefined) await this.output.line(`  redis  redis-cli -p ${redis} get hello`);
    else if (config !== undefined) await this.output.line(`  redis  ${bin} redis --raft-config ${shellWord(config)}`);
    await this.output.line(`  disk   ${bin} stats --workdir ${shellWord(nodes[0]?.workdir ?? '')}`);
    const where = this.flags.home === DEFAULT_HOME ? '' : ` --home ${shellWord(home)}`;
    const end = this.flags.detach ? `${bin} cluster stop${where}` : 'Ctrl-C';
    await this.output.line(`  stop   ${end}`);
  }
}

const STOP_MS = 10_000;
