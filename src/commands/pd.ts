import { boolean, integer, string } from '@oclif/core/flags';
import { NokvError } from '../base/errors.js';
import { BaseCommand } from '../cli/command/base-command.js';
import { scopeFlag } from '../cli/flags/cluster-flags.js';
import { durationFlag, optionalWorkdirFlag } from '../cli/flags/common-flags.js';
import { inGroup, toggle } from '../cli/flags/flag-builders.js';
import { integrityFlags, integrityOptionsOf } from '../cli/flags/integrity-flags.js';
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
import type { PdConfig } from '../server/pd/pd-config.js';
import type { ServePdOptions } from '../server/pd/serve-pd.js';

export default class Pd extends BaseCommand<typeof Pd> {
  static override summary = 'Run a member of PD, the control plane of a cluster.';
  static override description =
    'PD (the placement driver) tracks stores and regions, schedules replicas, and issues the timestamps of transactions. It has ' +
    'one member or three. Initialize an empty workdir once, with --init or --join. Without these flags an empty workdir is ' +
    'refused, because it may be a lost disk. The member runs until SIGINT or SIGTERM, and reloads its TLS files on SIGHUP. ' +
    'See docs/operations/control-plane.md.';
  static override examples = [
    '<%= config.bin %> pd --config raft_config.json --id 1 --init',
    '<%= config.bin %> pd --workdir ./pd --addr 127.0.0.1:20270 --init',
    '<%= config.bin %> pd --workdir ./pd-1 --id 1 --addr 10.0.0.1:20270 --peer 2=10.0.0.2:20270 --peer 3=10.0.0.3:20270 --init',
  ];
  static override flags = {
    config: topologyFileFlag,
    scope: scopeFlag({ helpGroup: TOPOLOGY_FILE }),
    id: integer({
      description: 'id of this member, from 1',
      env: 'NOKV_PD_ID',
      default: 1,
      min: 1,
      max: 999,
    }),
    init: toggle({
      description: 'initialize an empty workdir as a member of a new PD',
      env: 'NOKV_INIT',
    }),
    join: toggle({
      description: 'initialize an empty workdir for an existing PD, whose other members send it a snapshot',
      env: 'NOKV_JOIN',
      exclusive: ['init'],
    }),
    'serve-without-reports': toggle({
      description:
        'issue timestamps and ids without waiting for reports from the stores; ids of missing regions may be reused',
      env: 'NOKV_SERVE_WITHOUT_REPORTS',
    }),
    workdir: optionalWorkdirFlag,
    ...inGroup('MANUAL TOPOLOGY', {
      addr: string({
        description: 'address to listen on, which other nodes also connect to (default 127.0.0.1:20270)',
        env: 'NOKV_LISTEN_ADDR',
        helpValue: 'HOST:PORT',
      }),
      peer: string({
        description: 'id and address of another member; give it twice or not at all (default none)',
        env: 'NOKV_PD_PEERS',
        helpValue: 'ID=HOST:PORT',
        multiple: true,
        delimiter: ',',
      }),
      'cluster-id': string({
        description: 'cluster id, the same as on the stores (default: the id in the workdir, or nokv for a new one)',
        env: 'NOKV_CLUSTER_ID',
      }),
    }),
    'metrics-addr': string({
      description:
        'serve the cluster page, /tso, /health, /livez, /readyz, /metrics and /debug/vars on this address (default none)',
      env: 'NOKV_HTTP_ADDR',
      helpValue: 'HOST:PORT',
    }),
    ...inGroup('SCHEDULING', {
      replicas: integer({
        description: 'replicas per region; all members need the same --replicas, --dead-after and --balance',
        env: 'NOKV_REGION_REPLICAS',
        default: 3,
        min: 1,
        max: 9,
      }),
      'dead-after': durationFlag({
        description: 'replace the replicas of a store that has not reported for this long',
        env: 'NOKV_DEAD_AFTER',
        default: 1_800_000,
      }),
      balance: boolean({
        description: 'balance data and leaders across the stores',
        env: 'NOKV_BALANCE',
        default: true,
        allowNo: true,
      }),
    }),
    'tick-ms': tickFlag,
    ...integrityFlags,
    ...accessFlags,
    ...logFlags,
  };

  override async run(): Promise<void> {
    this.reloadOnHangup();
    const { flags } = this;
    const { servePd } = await import('../server/pd/serve-pd.js');
    const place = flags.config === undefined ? this.#fromFlags() : await this.#fromTopology(flags.config);
    const { id } = flags;
    const http = flags['metrics-addr'] ?? place.http;
    const member = await servePd({
      ...place,
      http,
      overview: http === undefined ? undefined : await loadOverview(),
      member: id,
      isFirstStart: flags.init,
      isJoining: flags.join,
      servesWithoutReports: flags['serve-without-reports'],
      ...nodeOptionsOf(flags),
      secret: nodeSecretOf(flags),
      ...integrityOptionsOf(flags),
      schedule: {
        ...place.schedule,
        replicas: flags.replicas,
        deadMs: flags['dead-after'],
        isBalancing: flags.balance,
      },
    });
    const { address, httpUrl } = member;
    const ready = { id, workdir: place.workdir, address, http: httpUrl ?? null };
    await this.serveUntilSignal(member, ready, [
      `control plane, member ${id} serves at ${address}`,
      ...(httpUrl === undefined ? [] : [`http     ${httpUrl}`]),
    ]);
  }

  async #fromTopology(config: string): Promise<PdConfig> {
    const { readPdConfig } = await import('../server/pd/pd-config.js');
    const { id, scope, workdir } = this.flags;
    return readPdConfig(config, id, scope, workdir, (level, text) => this.logEvent(text, level));
  }

  #fromFlags(): PdConfig {
    const { workdir, id, addr = '127.0.0.1:20270', peer = [], init } = this.flags;
    if (workdir === undefined) {
      throw new NokvError('NOKV_INVALID', 'Cannot serve: there is no workdir', {
        hint: 'Give --workdir, or a topology file with --config',
      });
    }
    const addresses = withPeers({ id, address: addr }, peer, 'members');
    if (addresses.size !== 1 && addresses.size !== 3) {
      throw new NokvError('NOKV_INVALID', 'PD must have one member or three', {
        hint: 'Give --peer for both other members, or not at all',
      });
    }
    const clusterId = this.flags['cluster-id'] ?? (init ? 'nokv' : '');
    return { workdir, clusterId, listen: addr, addresses, http: undefined };
  }
}

/** Connects the cluster page to the doctor's checks. */
async function loadOverview(): Promise<ServePdOptions['overview']> {
  const { overviewOf } = await import('../tools/diagnose/cluster-overview.js');
  const { diagnoseCluster } = await import('../tools/diagnose/checks/cluster-checks.js');
  return (host) => {
    const cluster = host.members.map(({ address }) => address).join(',');
    return overviewOf(host, (survey) => diagnoseCluster(survey, { cluster }).findings);
  };
}
