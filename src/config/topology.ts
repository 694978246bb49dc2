/**
 * The topology of a cluster, as raft_config.json has it: who is in it, and where. And what the rest of the product wants to know of it.
 * topology-parse.ts reads the file. docs/operations/cluster.md
 */
import { compareArrays } from '../base/bytes.js';
import { unescapeText } from '../base/escaped-text.js';
import { type FirstRegion, wholeRegion } from '../raftstore/region/initial-regions.js';

/** Which addresses and directories: those of the host, or those inside of containers. */
export type Scope = 'host' | 'docker';

/** Where a process is. */
interface TopologyPlace {
  /** Where others reach it. */
  readonly addr: string;
  /** Where it listens; default `addr`. */
  readonly listen_addr?: string;
  readonly docker_addr?: string;
  readonly docker_listen_addr?: string;
  readonly work_dir?: string;
  readonly docker_work_dir?: string;
}

export interface TopologyStore extends TopologyPlace {
  readonly store_id: number;
  /** Names the machine; default: that of `addr`. */
  readonly host?: string;
  /** Of its HTTP endpoint; default: none. */
  readonly metrics_addr?: string;
  /** Where it serves Redis clients; default: nowhere. */
  readonly redis_addr?: string;
}

export interface TopologyRegion {
  readonly id: number;
  /** Keys as text, with the escapes \n \r \t \0 \\ \xNN; '' or absent: no bound. */
  readonly start_key?: string;
  readonly end_key?: string;
  readonly epoch?: { readonly version: number; readonly conf_version: number };
  /** Peer ids are drawn by the stores; those written here are not used. */
  readonly peers: readonly { readonly store_id: number; readonly peer_id?: number }[];
  readonly leader_store_id?: number;
}

export interface TopologyPdMember extends TopologyPlace {
  readonly id: number;
  /** Of its HTTP endpoint; default: none. */
  readonly http_addr?: string;
}

/** The control plane: one process by its own fields, or three by `members`. */
export interface TopologyPd extends Partial<Omit<TopologyPdMember, 'id'>> {
  readonly members?: readonly TopologyPdMember[];
}

export interface Topology {
  /** Drawn by `nokv config init`; tells the disks of one cluster from those of another. */
  readonly cluster_id: string;
  readonly max_retries?: number;
  /** Like 96MiB: stores split regions that are larger. */
  readonly region_size?: string;
  readonly pd?: TopologyPd;
  /** With {id} for the store id. */
  readonly store_work_dir_template?: string;
  readonly store_docker_work_dir_template?: string;
  readonly stores: readonly TopologyStore[];
  readonly regions?: readonly TopologyRegion[];
}

interface ResolvedPlace {
  readonly address: string;
  readonly listen: string;
  readonly workdir: string | undefined;
}

/** A store as the rest of the product wants it. */
export interface ResolvedStore extends ResolvedPlace {
  readonly storeId: number;
  readonly host: string | undefined;
  readonly metrics: string | undefined;
  readonly redis: string | undefined;
}

export function resolveStore(
  topology: Topology,
  store: TopologyStore,
  scope: Scope,
): ResolvedStore {
  const { store_id: storeId, host, metrics_addr: metrics, redis_addr: redis } = store;
  const inTemplate = (template: string | undefined): string | undefined =>
    template?.replaceAll('{id}', String(storeId));
  const workdir = store.work_dir ?? inTemplate(topology.store_work_dir_template);
  const dockerWorkdir =
    store.docker_work_dir ?? inTemplate(topology.store_docker_work_dir_template);
  const place = resolvePlace(store, scope, workdir, dockerWorkdir);
  return { storeId, host, ...place, metrics, redis };
}

function resolvePlace(
  place: TopologyPlace,
  scope: Scope,
  workdir = place.work_dir,
  dockerWorkdir = place.docker_work_dir,
): ResolvedPlace {
  const { addr, listen_addr: hostListen, docker_addr: dockerAddr } = place;
  if (scope === 'host') return { address: addr, listen: hostListen ?? addr, workdir };
  const address = dockerAddr ?? addr;
  const listen = place.docker_listen_addr ?? hostListen ?? address;
  return { address, listen, workdir: dockerWorkdir ?? workdir };
}

/** A process of the control plane, likewise. */
export interface ResolvedPd extends ResolvedPlace {
  readonly id: number;
  readonly http: string | undefined;
}

/** Of a process without an id in the file. */
const ONLY_PD = 1;

/** None without a control plane. */
export function resolvePd({ pd }: Topology, scope: Scope): readonly ResolvedPd[] {
  return pdMembersOf(pd).map((member) => ({
    id: member.id,
    ...resolvePlace(member, scope),
    http: member.http_addr,
  }));
}

export function pdMembersOf(pd: TopologyPd | undefined): readonly TopologyPdMember[] {
  if (pd?.members !== undefined) return pd.members;
  return pd?.addr === undefined ? [] : [{ ...pd, id: ONLY_PD, addr: pd.addr }];
}

/** The regions with which the cluster begins, in the order of their keys. */
export function regionsOf({ regions = [], stores }: Topology): readonly FirstRegion[] {
  if (regions.length === 0) return [wholeRegion(stores.map(({ store_id: id }) => id))];
  const found = regions.map(({ id, start_key: start, end_key: end, peers }) => ({
    regionId: id,
    start: boundOf(start),
    end: boundOf(end),
    members: peers.map(({ store_id: storeId }) => storeId),
  }));
  return found.sort((a, b) => compareStarts(a.start, b.start));
}

/** undefined: no bound. Requires text that topology-checks.ts has seen. */
const boundOf = (text: string | undefined): Uint8Array | undefined =>
  text === undefined || text === '' ? undefined : unescapeText(text);

/** undefined: before all keys. */
export function compareStarts(a: Uint8Array | undefined, b: Uint8Array | undefined): number {
  return compareArrays(a ?? NO_KEY, b ?? NO_KEY);
}

const NO_KEY = new Uint8Array(0);
