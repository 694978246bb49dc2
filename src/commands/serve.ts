import { boolean, integer, string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { parseBoolean } from '../base/text/boolean-text.js';
import { findSecrets } from '../base/text/secrets.js';
import { shellWord } from '../base/text/shell-word.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { keepRequestsYoung, leaveRoomForBuffers } from '../cli/command/v8-tuning.js';
import { cacheFlags } from '../cli/flags/cache-flags.js';
import { regionSizeFlag, scopeFlag, snapshotRateFlag } from '../cli/flags/cluster-flags.js';
import { optionalWorkdirFlag, keyspaceEventsFlag, optionsFlag } from '../cli/flags/common-flags.js';
import { inGroup, toggle } from '../cli/flags/flag-builders.js';
import { integrityFlags, integrityOptionsOf } from '../cli/flags/integrity-flags.js';
import { announceFlag, sentinelNameFlag } from '../cli/flags/sentinel-flags.js';
import {
  accessFlags,
  logFlags,
  nodeOptionsOf,
  tickFlag,
  TOPOLOGY_FILE,
  topologyFileFlag,
  withPeers,
} from '../cli/flags/serve-flags.js';
import { nodeSecretOf } from '../cluster/config/secret-file.js';
import type { ServeOptions } from '../server/store/serve.js';

const MANUAL = 'MANUAL TOPOLOGY';
const REDIS_TLS_VARIABLE = 'NOKV_SERVE_REDIS_TLS';

export default class Serve extends BaseCommand<typeof Serve> {
  static override summary = 'Run a store node of a cluster.';
  static override description =
    'A store keeps its replicas in its workdir and replicates them with Raft. Initialize an empty workdir once, with --init or ' +
    '--join. Without these flags an empty workdir is refused, because it may be a lost disk. The node runs until SIGINT or ' +
    'SIGTERM, and reloads its TLS files on SIGHUP. See docs/operations/cluster.md.';
  static override examples = [
    '<%= config.bin %> serve --config raft_config.json --store 1 --init',
    '<%= config.bin %> serve --workdir ./d --store 4 --addr 127.0.0.1:20173 --join',
    '<%= config.bin %> serve --workdir ./a --store 1 --addr 127.0.0.1:20170 --peer 2=127.0.0.1:20171 --peer 3=127.0.0.1:20172 --init',
  ];
  static override flags = {
    config: topologyFileFlag,
    scope: scopeFlag({
      description: 'which addresses and directories of the file to use',
      helpGroup: TOPOLOGY_FILE,
    }),
    store: integer({
      aliases: ['store-id'],
      description: 'id of this store, from 1 (default: the id in --workdir)',
      env: 'NOKV_STORE_ID',
      min: 1,
    }),
    init: toggle({
      description: 'initialize an empty workdir as a store of a new cluster',
      env: 'NOKV_INIT',
    }),
    join: toggle({
      description:
        'initialize an empty workdir for an existing cluster, and wait for PD or `nokv regions add-peer` to add replicas',
      env: 'NOKV_JOIN',
      exclusive: ['init'],
    }),
    workdir: optionalWorkdirFlag,
    ...inGroup(MANUAL, {
      addr: string({
        description: 'address to listen on, which other nodes also connect to (default 127.0.0.1:20160)',
        env: 'NOKV_LISTEN_ADDR',
        helpValue: 'HOST:PORT',
      }),
      peer: string({
        description: 'id and address of another store; repeatable (default none)',
        env: 'NOKV_STORE_PEERS',
        helpValue: 'ID=HOST:PORT',
        multiple: true,
        delimiter: ',',
      }),
      'cluster-id': string({
        description:
          'id that distinguishes this cluster from others (default: nokv with --init, otherwise the id in the workdir)',
        env: 'NOKV_CLUSTER_ID',
      }),
    }),
    host: string({
      description:
        'failure domain; give stores that can fail together the same name (default: the host of the address)',
      env: 'NOKV_HOST_LABEL',
      helpValue: 'NAME',
    }),
    'metrics-addr': string({
      description: 'serve /metrics, /debug/vars, /health, /livez and /readyz on this address (default none)',
      env: 'NOKV_METRICS_ADDR',
      helpValue: 'HOST:PORT',
    }),
    'redis-addr': string({
      description: 'also serve Redis clients on this address, like `nokv redis --cluster` (default none)',
      env: 'NOKV_SERVE_REDIS_ADDR',
      helpValue: 'HOST:PORT',
    }),
    'redis-tls': boolean({
      description:
        'serve Redis clients over TLS, with the certificate of this node (default: off, but a node with TLS must choose)',
      env: REDIS_TLS_VARIABLE,
      allowNo: true,
    }),
    'redis-tls-auth-clients': boolean({
      description: 'with --redis-tls, require a client certificate signed by --tls-ca',
      env: 'NOKV_SERVE_REDIS_TLS_AUTH_CLIENTS',
      default: true,
      allowNo: true,
    }),
    requirepass: string({
      description: 'password for Redis clients; prefer the variable (default none, which admits only local clients)',
      env: 'NOKV_REDIS_PASSWORD',
      helpValue: 'PASSWORD',
      noCacheDefault: true,
    }),
    'notify-keyspace-events': keyspaceEventsFlag,
    ...cacheFlags,
    'sentinel-name': sentinelNameFlag,
    'redis-announce-addr': announceFlag('NOKV_SERVE_REDIS_ANNOUNCE_ADDR'),
    pd: string({
      description:
        'addresses of one or more PD members, which name the others; required with several regions (default none)',
      env: 'NOKV_PD',
      helpValue: 'HOST:PORT[,...]',
      helpGroup: MANUAL,
      multiple: true,
      delimiter: ',',
    }),
    'region-size': regionSizeFlag,
    'region-rows': integer({
      description:
        'split a region whose reads and writes exceed this many rows per second for 30 seconds; 0 disables it (default 20000)',
      env: 'NOKV_REGION_ROWS',
      min: 0,
    }),
    'snapshot-rate': snapshotRateFlag,
    'tick-ms': tickFlag,
    ...integrityFlags,
    ...accessFlags,
    ...logFlags,
    options: optionsFlag,
  };

  override async run(): Promise<void> {
    this.reloadOnHangup();
    const [{ serve }, options] = await Promise.all([import('../server/store/serve.js'), this.#options()]);
    const { inspectInThread } = await import('../tools/diagnose/inspect/inspection-thread.js');
    const node = await serve({ ...options, inspector: inspectInThread });
    keepRequestsYoung();
    leaveRoomForBuffers();
    const { storeId, workdir } = options;
    const { address, metricsUrl, redisAddress } = node;
    const beside = { metrics: metricsUrl ?? null, redis: redisAddress ?? null };
    await this.serveUntilSignal(node, { store_id: storeId, workdir, address, ...beside }, [
      `store ${storeId} serves at ${address}`,
      ...(metricsUrl === undefined ? [] : [`metrics  ${metricsUrl}`]),
      ...(redisAddress === undefined ? [] : [`redis    ${redisAddress}`]),
    ]);
  }

  async #options(): Promise<ServeOptions> {
    const { flags } = this;
    const common = {
      storeId: flags.store ?? (await this.#storedId()),
      isFirstStart: flags.init,
      isJoining: flags.join,
      optionsFile: flags.options,
      ...nodeOptionsOf(flags),
      secret: nodeSecretOf(flags),
      ...integrityOptionsOf(flags),
      regionBytes: flags['region-size'],
      snapshotRate: flags['snapshot-rate'],
      regionRows: flags['region-rows'] === 0 ? Infinity : flags['region-rows'],
    };
    const metrics = flags['metrics-addr'];
    if (flags.config !== undefined) {
      const { readStoreConfig } = await import('../server/store/store-config.js');
      const place = readStoreConfig(flags.config, common.storeId, flags.scope, flags.workdir, {
        pd: flags.pd,
        report: (level, text) => this.logEvent(text, level),
      });
      const redis = this.#redis(place.redis);
      return {
        ...common,
        ...place,
        host: flags.host ?? place.host,
        metrics: metrics ?? place.metrics,
        regionBytes: common.regionBytes ?? place.regionBytes,
        redis,
      };
    }
    const { workdir, addr = '127.0.0.1:20160', peer = [] } = flags;
    if (workdir === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot serve: there is no workdir', {
        hint: (await this.#singleNodeHint()) ?? 'Give --workdir, or a topology file with --config',
      });
    }
    const addresses = withPeers({ id: common.storeId, address: addr }, peer, 'stores');
    const stores = [...addresses].map(([storeId, address]) => ({ storeId, address }));
    const clusterId = flags['cluster-id'] ?? (flags.init ? 'nokv' : '');
    const { pd, host } = flags;
    const redis = this.#redis();
    return { ...common, workdir, clusterId, listen: addr, host, stores, pd, metrics, redis };
  }

  async #storedId(): Promise<number> {
    const { storeIdIn } = await import('../server/store/store-config.js');
    const { workdir } = this.flags;
    const storeId = workdir === undefined ? undefined : storeIdIn(workdir);
    if (storeId !== undefined) return storeId;
    throw new NokvError('NOKV_INVALID', 'Missing required flag store', {
      hint:
        (await this.#singleNodeHint()) ??
        'Give --store ID, or the --workdir of an existing store. For an embedded database, see "nokv migrate plan"',
    });
  }

  /**
   * Completes the user's command for a new single node. Returns undefined if the flags or the workdir suggest another
   * intent.
   */
  async #singleNodeHint(): Promise<string | undefined> {
    const { isNewWorkdir } = await import('../server/store/store-config.js');
    const { config, peer, pd, join, init, store, workdir } = this.flags;
    if (join || (config ?? peer ?? pd) !== undefined) return undefined;
    const directory = workdir ?? `./store-${store ?? 1}`;
    if (!isNewWorkdir(directory)) return undefined;
    const missing = [
      ...(workdir === undefined ? ['--workdir', directory] : []),
      ...(store === undefined ? ['--store', '1'] : []),
      ...(init ? [] : ['--init']),
    ];
    // A secret is never printed, and the command without it would start an unprotected node.
    const step =
      findSecrets(this.argv, {}).length > 0
        ? `add ${missing.join(' ')}`
        : `run: nokv serve ${[...this.argv, ...missing].map(shellWord).join(' ')}`;
    return (
      'For an existing store, check --workdir and its disk. For a whole cluster on this machine, use "nokv cluster up". ' +
      `For a new single node, ${step}`
    );
  }

  #redis(inFile?: string): ServeOptions['redis'] {
    const { flags, config } = this;
    const address = flags['redis-addr'] ?? inFile;
    if (address === undefined) return undefined;
    // The parser ignores a variable that is false, but here it states a choice.
    const hasTls = (flags['redis-tls'] as boolean | undefined) ?? parseBoolean(process.env[REDIS_TLS_VARIABLE]);
    const tls = flags['redis-tls-auth-clients'] ? 'mutual' : 'server';
    return {
      address,
      password: flags.requirepass,
      tls: hasTls === undefined ? undefined : hasTls ? tls : 'none',
      keyspaceEvents: flags['notify-keyspace-events'],
      sentinelName: flags['sentinel-name'],
      announcedAddress: flags['redis-announce-addr'],
      cache: flags,
      nokvVersion: config.version,
    };
  }
}
