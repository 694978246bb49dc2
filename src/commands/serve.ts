import { boolean, integer, option, string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { optionalWorkdirFlag, keyspaceEventsFlag, optionsFlag } from '../cli/flags/common-flags.js';
import { regionSizeFlag } from '../cli/flags/cluster-flags.js';
import { accessFlags, tickFlag, withPeers } from '../cli/flags/serve-flags.js';
import type { ServeOptions } from '../node/store/serve.js';
import { nodeSecretOf } from '../config/secret-file.js';

const FILE = 'WITH A TOPOLOGY FILE';
const BY_HAND = 'WITHOUT A FILE';

export default class Serve extends BaseCommand<typeof Serve> {
  static override summary = 'Run a node of a replicated cluster.';
  static override description =
    'Each node has a whole copy in its workdir, and goes on when others die. A workdir becomes a member once, with --init or --join; ' +
    'without them an empty one is refused, because it may be a lost disk. Serves until SIGINT or SIGTERM. docs/operations/cluster.md';
  static override examples = [
    '<%= config.bin %> serve --config raft_config.json --store 1 --init',
    '<%= config.bin %> serve --workdir ./d --store 4 --addr 127.0.0.1:20173 --join',
    '<%= config.bin %> serve --workdir ./a --store 1 --addr 127.0.0.1:20170 --peer 2=127.0.0.1:20171 --peer 3=127.0.0.1:20172 --init',
  ];
  static override flags = {
    config: string({
      description: 'topology file (default none)',
      env: 'NOKV_CONFIG',
      helpValue: 'FILE',
      helpGroup: FILE,
    }),
    scope: option({
      description: 'which addresses and directories of the file to use',
      env: 'NOKV_SCOPE',
      options: ['host', 'docker'] as const,
      default: 'host' as const,
      helpGroup: FILE,
    })(),
    store: integer({
      aliases: ['store-id'],
      description: 'which store this is, from 1',
      env: 'NOKV_STORE_ID',
      required: true,
      min: 1,
    }),
    init: boolean({
      description: 'make an empty workdir a member, once',
      env: 'NOKV_INIT',
      default: false,
    }),
    join: boolean({
      description:
        'the same for a cluster that is there: waits until the control plane, or regions add-peer, adds it',
      env: 'NOKV_JOIN',
      default: false,
      exclusive: ['init'],
    }),
    workdir: optionalWorkdirFlag,
    addr: string({
      description: 'where it listens, and others reach it (default 127.0.0.1:20160)',
      env: 'NOKV_LISTEN_ADDR',
      helpValue: 'HOST:PORT',
      helpGroup: BY_HAND,
    }),
    peer: string({
      description: 'another store, repeatable (default none)',
      env: 'NOKV_STORE_PEERS',
      helpValue: 'ID=HOST:PORT',
      helpGroup: BY_HAND,
      multiple: true,
      delimiter: ',',
    }),
    'cluster-id': string({
      description:
        'what tells this cluster from others (default nokv for a new one, else as the workdir has it)',
      env: 'NOKV_CLUSTER_ID',
      helpGroup: BY_HAND,
    }),
    host: string({
      description:
        'names the machine: stores that may fail together have one name (default that of the address)',
      env: 'NOKV_HOST_LABEL',
      helpValue: 'NAME',
    }),
    'metrics-addr': string({
      description: 'address of /metrics, /debug/vars and /health (default none)',
      env: 'NOKV_METRICS_ADDR',
      helpValue: 'HOST:PORT',
    }),
    'redis-addr': string({
      description: 'serve Redis clients there, as "nokv redis --cluster" does (default none)',
      env: 'NOKV_SERVE_REDIS_ADDR',
      helpValue: 'HOST:PORT',
    }),
    requirepass: string({
      description:
        'password that Redis clients must give (default none: clients of this machine only); prefer the variable',
      env: 'NOKV_REDIS_PASSWORD',
      helpValue: 'PASSWORD',
      noCacheDefault: true,
    }),
    'notify-keyspace-events': keyspaceEventsFlag,
    pd: string({
      description: 'addresses of the control plane, where there are several regions (default none)',
      env: 'NOKV_PD',
      helpValue: 'HOST:PORT[,...]',
      helpGroup: BY_HAND,
      multiple: true,
      delimiter: ',',
    }),
    'region-size': regionSizeFlag,
    'region-rows': integer({
      description:
        'split regions of which clients read and write more rows a second for half a minute; 0: none (default 20000)',
      env: 'NOKV_REGION_ROWS',
      min: 0,
    }),
    'tick-ms': tickFlag,
    ...accessFlags,
    options: optionsFlag,
  };

  override async run(): Promise<void> {
    const [{ serve }, options] = await Promise.all([
      import('../node/store/serve.js'),
      this.#options(),
    ]);
    const node = await serve(options);
    const { storeId, workdir } = options;
    const { address, metricsUrl, redisAddress } = node;
    const beside = { metrics: metricsUrl ?? null, redis: redisAddress ?? null };
    await this.serveOn(node, { store_id: storeId, workdir, address, ...beside }, [
      `store ${storeId} serves at ${address}`,
      ...(metricsUrl === undefined ? [] : [`metrics  ${metricsUrl}`]),
      ...(redisAddress === undefined ? [] : [`redis    ${redisAddress}`]),
    ]);
  }

  async #options(): Promise<ServeOptions> {
    const { flags } = this;
    const common = {
      storeId: flags.store,
      isFirstStart: flags.init,
      isJoining: flags.join,
      optionsFile: flags.options,
      certFile: flags['tls-cert'],
      keyFile: flags['tls-key'],
      caFile: flags['tls-ca'],
      secret: nodeSecretOf(flags),
      allowEverybody: flags['let-everybody-in'],
      tickMs: flags['tick-ms'],
      regionBytes: flags['region-size'],
      regionRows: flags['region-rows'] === 0 ? Infinity : flags['region-rows'],
    };
    const metrics = flags['metrics-addr'];
    if (flags.config !== undefined) {
      const { placeInTopology } = await import('../node/store/store-config.js');
      const place = placeInTopology(flags.config, common.storeId, flags.scope, flags.workdir);
      const redis = this.#redis(place.redis);
      return {
        ...common,
        ...place,
        host: flags.host ?? place.host,
        pd: flags.pd ?? place.pd,
        metrics: metrics ?? place.metrics,
        regionBytes: common.regionBytes ?? place.regionBytes,
        redis,
      };
    }
    const { workdir, addr = '127.0.0.1:20160', peer = [] } = flags;
    if (workdir === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot serve: there is no workdir', {
        hint: 'Give --workdir, or a topology file with --config',
      });
    }
    const addresses = withPeers({ id: common.storeId, address: addr }, peer, 'stores');
    const stores = [...addresses].map(([storeId, address]) => ({ storeId, address }));
    const clusterId = flags['cluster-id'] ?? (flags.init ? 'nokv' : '');
    const { pd, host } = flags;
    const redis = this.#redis();
    return { ...common, workdir, clusterId, listen: addr, host, stores, pd, metrics, redis };
  }

  #redis(inFile?: string): ServeOptions['redis'] {
    const { flags, config } = this;
    const address = flags['redis-addr'] ?? inFile;
    if (address === undefined) return undefined;
    const keyspaceEvents = flags['notify-keyspace-events'];
    return { address, password: flags.requirepass, keyspaceEvents, nokvVersion: config.version };
  }
}
