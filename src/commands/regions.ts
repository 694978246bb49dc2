import { integer, option, string } from '@oclif/core/flags';
import { ModeError, NokvError } from '../base/errors.js';
import { compareStarts, containsKey, type UserRange } from '../base/key-range.js';
import { formatBytes } from '../base/text/units.js';
import { CopyingCommand } from '../cli/command/copying-command.js';
import { keyFormatFlag, targetFlags } from '../cli/flags/common-flags.js';
import { type KeyFormat, parseKey } from '../cli/format/key-format.js';
import { regionBound } from '../cli/format/region-bound.js';
import type { Row } from '../cli/format/table.js';
import { STANDALONE } from '../engine/files/mode-file.js';
import { REGION_PROBLEMS } from '../library/client/admin/replica-health.js';
import { REGION_MEASURES, TOP_REGIONS } from '../tools/diagnose/choose-regions.js';
import type { StoredRegion } from '../tools/diagnose/inspect/stored-regions.js';
import type { ReportedRegion } from '../tools/diagnose/region-report.js';

/**
 * The state numbers in JSON: 0 is a replica that waits for its first start or to be added, 1 is running, and 3 is
 * removed.
 */
const STATES = { empty: 0, waiting: 0, live: 1, gone: 3 } as const;

export default class Regions extends CopyingCommand<typeof Regions> {
  static override summary = 'List the regions of a cluster or of one node.';
  static override description =
    'With --cluster, the command queries every node and shows the leader, size, traffic and lag of each region, and the progress of ' +
    'copies. Add --region to see the replicas of one region, or use `nokv regions explain` for advice. With --workdir, it reads the ' +
    'files of one node, which may be running, stopped or crashed. An embedded database has no regions.\n\n' +
    'A size is an estimate, usually within a quarter. It counts bytes before compression, and includes old versions.';
  static override examples = [
    '<%= config.bin %> regions --workdir ./nokv-cluster/node-1/data',
    '<%= config.bin %> regions --cluster 127.0.0.1:20170',
    '<%= config.bin %> regions --cluster 127.0.0.1:20170 --region 3',
    '<%= config.bin %> regions --cluster 127.0.0.1:20170 --problem no-leader,down-peer',
    '<%= config.bin %> regions --cluster 127.0.0.1:20170 --top write',
  ];
  static override flags = {
    ...targetFlags,
    region: integer({
      description: 'only this region (default all)',
      env: 'NOKV_REGION',
      min: 1,
    }),
    key: string({
      description: 'only the region that contains this key (default all)',
      env: 'NOKV_KEY',
    }),
    'key-format': keyFormatFlag(),
    problem: option({
      description: 'only regions that have no leader, a replica that is down, or a replica that lags (default all)',
      env: 'NOKV_PROBLEM',
      options: REGION_PROBLEMS,
      multiple: true,
      delimiter: ',',
      dependsOn: ['cluster'],
    })(),
    top: option({
      description: `only the ${TOP_REGIONS} regions with the most bytes stored, written or read (default all)`,
      env: 'NOKV_REGIONS_TOP',
      options: REGION_MEASURES,
      dependsOn: ['cluster'],
    })(),
  };

  override async run(): Promise<object> {
    const { workdir, cluster } = this.flags;
    return cluster === undefined ? this.#ofWorkdir(workdir as string) : this.#ofCluster();
  }

  async #ofWorkdir(workdir: string): Promise<object> {
    const { readRegions } = await import('../tools/diagnose/inspect/stored-regions.js');
    const {
      clusterId,
      storeId,
      regions: all,
    } = await readRegions(workdir).catch((error: unknown) => {
      throw explainEmbedded(error, workdir);
    });
    const { region: id, 'key-format': format } = this.flags;
    const key = this.#key();
    const regions = all.filter(({ meta }) => {
      const isAsked = id === undefined || meta.regionId === id;
      return isAsked && (key === undefined || (meta.state === 'live' && containsKey(meta, key)));
    });
    if (regions.length === 0 && (id ?? key) !== undefined) throw this.#notFound();
    await this.text(`store ${storeId} of cluster ${clusterId}`);
    await this.table(
      ['REGION', 'START', 'END', 'STATE', 'PEER', 'STORES', 'APPLIED', 'LOG', 'TERM'],
      regions
        .toSorted(inKeyOrder)
        .map(({ meta, log }) => [
          meta.regionId,
          regionBound(meta.start, format),
          regionBound(meta.end, format),
          isRemoved(meta) ? 'removed' : meta.state,
          meta.peerId,
          listed(meta.stores.values()),
          `${meta.applied}@${meta.appliedTerm}`,
          log === undefined ? '-' : `${log.offset + 1} to ${log.offset + log.slots.length}`,
          log?.hardState.term ?? '-',
        ]),
    );
    return { cluster_id: clusterId, store_id: storeId, regions: regions.map(jsonOf) };
  }

  async #ofCluster(): Promise<object> {
    const { ClusterAdmin } = await import('../library/client/admin/cluster-admin.js');
    const { reportRegions } = await import('../tools/diagnose/region-report.js');
    const { chooseRegions, gapsIn } = await import('../tools/diagnose/choose-regions.js');
    const { reportCopies, snapshotJson } = await import('../tools/diagnose/snapshot-report.js');
    const { snapshotsOf } = await import('../library/client/admin/cluster-status.js');
    const connect = await import('../library/client/connect-to.js');
    const { region: id, problem: problems, top } = this.flags;
    const key = this.#key();
    const asked = connect.seedAddressesOf(this.flags);
    const statuses = await new ClusterAdmin(asked, connect.credentialsOf(this.flags)).statuses();
    const all = reportRegions(statuses);
    const regions = chooseRegions(all, { id, key, problems, top });
    if (regions.length === 0 && (id ?? key) !== undefined) throw this.#notFound();
    await this.#showRegions(regions);
    const ids = new Set(regions.map((region) => region.id));
    const isChosen = ({ regionId }: { readonly regionId: number }): boolean => ids.has(regionId);
    await this.showCopies(reportCopies(statuses).filter(isChosen));
    const gaps = gapsIn(all);
    await this.#showGaps(gaps);
    const silent = [...statuses].filter(([, status]) => status === undefined);
    if (silent.length > 0) {
      const names = silent.map(([address]) => address).join(', ');
      const hint =
        'Start them. If a store is gone for good, run "nokv stores remove", or without PD "nokv regions remove-peer"';
      this.failWith(new NokvError('NOKV_UNHEALTHY', `Some nodes do not answer: ${names}`, { hint }));
    }
    return {
      regions: regions.map(clusterJsonOf),
      replicas: regions.flatMap(({ replicas }) => replicas),
      missing: gaps.map(({ start, end }) => ({ start_key: keyJson(start), end_key: keyJson(end) })),
      snapshots: snapshotsOf(statuses).filter(isChosen).map(snapshotJson),
    };
  }

  #key(): Uint8Array | undefined {
    const { key, 'key-format': format } = this.flags;
    return key === undefined ? undefined : parseKey(key, format);
  }

  #notFound(): NokvError {
    const { region: id } = this.flags;
    const what = id === undefined ? 'known region with this key' : `region ${id}`;
    return new NokvError('NOKV_NOT_FOUND', `There is no ${what}`, {
      hint: 'Omit --region and --key to list all regions',
    });
  }

  async #showRegions(regions: readonly ReportedRegion[]): Promise<void> {
    const [first] = regions;
    if (first === undefined && this.flags.problem !== undefined) {
      await this.text('No region that is known has such a problem');
    }
    // A sole region that covers all keys needs no table of ranges. For any other region, show its range.
    const isWhole = first?.start === undefined && first?.end === undefined;
    if (regions.length > 1 || !isWhole) {
      await this.#showRanges(regions);
    }
    if (regions.length !== 1 || first === undefined) return;
    if (!isWhole) await this.text('');
    await this.#showReplicas(first);
  }

  /** A line has no room for a column of problems, so they follow the table, and the leader is named by its store id. */
  async #showRanges(regions: readonly ReportedRegion[]): Promise<void> {
    const rows = regions.map((region) => rowOf(region, this.flags['key-format']));
    await this.table(
      REGION_COLUMNS,
      rows.map((row) => row.slice(0, -1)),
    );
    const problems = rows.flatMap((row) => (row.at(-1) === '-' ? [] : [[row[0] ?? '', row.at(-1) ?? '']]));
    // The table of a single region's replicas has its problems.
    if (problems.length === 0 || rows.length === 1) return;
    await this.text('');
    await this.table(['REGION', 'PROBLEM'], problems);
  }

  async #showGaps(gaps: readonly UserRange[]): Promise<void> {
    const { 'key-format': format } = this.flags;
    for (const { start, end } of gaps) {
      const from = start === undefined ? 'the first one' : regionBound(start, format);
      const to = end === undefined ? 'the last one' : `before ${regionBound(end, format)}`;
      await this.text(`No node that answers has the keys from ${from} to ${to}`);
    }
  }

  async #showReplicas(region: ReportedRegion): Promise<void> {
    const { sparesOf } = await import('../tools/diagnose/region-report.js');
    const spares = sparesOf(region);
    await this.table(
      ['REGION', 'NODE', 'ROLE', 'TERM', 'APPLIED', 'LOG', 'BEHIND', 'PROBLEM'],
      region.replicas
        .filter((row) => !spares.includes(row))
        .map((row) => [
          row.region,
          row.node,
          row.role,
          row.term,
          row.applied,
          row.last_index,
          row.behind,
          row.problem === '' ? '-' : row.problem,
        ]),
    );
    if (spares.length > 0) await this.text('');
    for (const { store_id: id, node } of spares) {
      await this.paragraph(`Store ${id} at ${node} waits for its first replica.`, 0);
    }
  }
}

/** Replaces the error for an embedded database, whose general wording assumes that the user wants to migrate it. */
function explainEmbedded(error: unknown, workdir: string): unknown {
  if (!(error instanceof ModeError) || error.details['found'] !== STANDALONE) return error;
  return new NokvError('NOKV_MODE', `${workdir} is an embedded database, so it has no regions`, {
    hint: 'Only a cluster is divided into regions; "nokv cluster up" starts one',
    details: error.details,
  });
}

const REGION_COLUMNS = [
  ...['REGION', 'START', 'END', 'LEADER', 'STORES'],
  ...['SIZE', 'READS/S', 'WRITES/S', 'BEHIND'],
];

/** Returns the cells of REGION_COLUMNS, followed by the problems of the region. */
function rowOf(region: ReportedRegion, format: KeyFormat): Row {
  const { id, start, end, leader, members, replicas, bytes, traffic } = region;
  // Ignore replicas on stores that are still waiting to be added to the region.
  const isMember = (store: number): boolean => members.some((one) => one.storeId === store);
  const own = replicas.filter((one) => members.length === 0 || isMember(one.store_id));
  const bad = own.find(({ problem }) => problem !== '');
  const problems = [
    ...(leader === undefined ? ['no leader'] : []),
    ...(bad === undefined ? [] : [`${bad.node}: ${bad.problem}`]),
  ];
  return [
    id,
    regionBound(start, format),
    regionBound(end, format),
    replicas.find(({ node }) => node === leader)?.store_id ?? '-',
    listed(members.map(({ storeId }) => storeId)),
    // A size of 0 is unknown: there is no leader, or its samples have missed the region.
    bytes === 0 ? '-' : `~${formatBytes(bytes)}`,
    traffic.reads,
    traffic.writes,
    Math.max(...own.map(({ behind }) => behind)),
    problems.join('; ') || '-',
  ];
}

const listed = (ids: Iterable<number>): string => [...ids].sort((a, b) => a - b).join(', ') || '-';

/** Replicas that hold no keys come last. */
function inKeyOrder({ meta: a }: StoredRegion, { meta: b }: StoredRegion): number {
  const byState = Number(a.state !== 'live') - Number(b.state !== 'live');
  return byState || compareStarts(a.start, b.start) || a.regionId - b.regionId;
}

/** True for a removed replica. It may be in the state `waiting` again, under a new peer id. */
function isRemoved({ state, confVersion }: StoredRegion['meta']): boolean {
  return state === 'gone' || (state === 'waiting' && confVersion > 0);
}

const keyJson = (bytes: Uint8Array | undefined): string => Buffer.from(bytes ?? []).toString('base64');

function clusterJsonOf(region: ReportedRegion): object {
  const { id, start, end, rangeVersion, memberVersion, leader, members, replicas } = region;
  const { reads, writes, readBytes, writtenBytes } = region.traffic;
  return {
    id,
    start_key: keyJson(start),
    end_key: keyJson(end),
    epoch: { version: rangeVersion, conf_version: memberVersion },
    peers: members.map(({ storeId, peerId, role }) => {
      return { store_id: storeId, peer_id: peerId, role };
    }),
    leader: leader ?? null,
    leader_store_id: replicas.find(({ node }) => node === leader)?.store_id ?? null,
    bytes: region.bytes,
    per_second: { reads, writes, read_bytes: readBytes, written_bytes: writtenBytes },
    problems: region.problems,
  };
}

function jsonOf({ meta, log }: StoredRegion): object {
  return {
    id: meta.regionId,
    start_key: keyJson(meta.start),
    end_key: keyJson(meta.end),
    epoch: { version: meta.epochVersion, conf_version: meta.confVersion },
    peers: [...meta.stores].map(([peerId, storeId]) => ({ store_id: storeId, peer_id: peerId })),
    state: isRemoved(meta) ? STATES.gone : STATES[meta.state],
    peer_id: meta.peerId,
    applied_index: meta.applied,
    applied_term: meta.appliedTerm,
    log:
      log === undefined
        ? null
        : {
            first_index: log.offset + 1,
            last_index: log.offset + log.slots.length,
            term: log.hardState.term,
            vote: log.hardState.vote,
            // The log records a commit index only together with the next entries.
            committed: Math.max(log.hardState.commit, meta.applied),
          },
  };
}
