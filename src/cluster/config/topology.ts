/**
 * The topology of a cluster as stored in raft_config.json: its stores, PD members and initial regions. The functions
 * here resolve defaults and templates. topology-parse.ts reads the file, and docs/operations/cluster.md documents it.
 */

import { byStart } from '../../base/key-range.js';
import { readableKey, unescapeText } from '../../base/text/escaped-text.js';
import { type InitialRegion, wholeRegion } from '../raftstore/region/initial-regions.js';

/** Selects the addresses and directories to use: those on the host, or those inside containers. */
export type Scope = 'host' | 'docker';

/** The addresses and directories of a process. */
interface TopologyPlace {
  /** The address at which other processes reach this one. */
  readonly addr: string;
  /** The address to listen on. Default: `addr`. */
  readonly listen_addr?: string;
  readonly docker_addr?: string;
  readonly docker_listen_addr?: string;
  readonly work_dir?: string;
  readonly docker_work_dir?: string;
}

export interface TopologyStore extends TopologyPlace {
  readonly store_id: number;
  /** The name of the machine. Default: the host part of `addr`. */
  readonly host?: string;
  /** The address of the store's HTTP endpoint. Default: none. */
  readonly metrics_addr?: string;
  /** The address at which the store serves Redis clients. Default: none. */
  readonly redis_addr?: string;
}

export interface TopologyRegion {
  readonly id: number;
  /**
   * The bounds are text with the escapes \n \r \t \0 \\ \xNN, or `hex:` and hexadecimal bytes. A bound is open if it is
   * empty, absent or `-`.
   */
  readonly start_key?: string;
  readonly end_key?: string;
  readonly epoch?: { readonly version: number; readonly conf_version: number };
  /** `peer_id` is ignored, because stores choose their peer ids at random. */
  readonly peers: readonly { readonly store_id: number; readonly peer_id?: number }[];
  readonly leader_store_id?: number;
}

export interface TopologyPdMember extends TopologyPlace {
  readonly id: number;
  /** The address of the member's HTTP endpoint. Default: none. */
  readonly http_addr?: string;
}

/** The PD processes: either a single one, described by the inherited fields, or a list of `members`. */
export interface TopologyPd extends Partial<Omit<TopologyPdMember, 'id'>> {
  readonly members?: readonly TopologyPdMember[];
}

export interface Topology {
  /**
   * Distinguishes the workdirs of one cluster from those of another. `nokv config init` draws a random id. Default in a
   * file: `nokv`.
   */
  readonly cluster_id: string;
  readonly max_retries?: number;
  /** The size above which stores split a region, such as 96MiB. */
  readonly region_size?: string;
  readonly pd?: TopologyPd;
  /** The default workdir of a store, with {id} as a placeholder for the store id. */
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

/** A store's settings with the scope, defaults and templates applied. */
export interface ResolvedStore extends ResolvedPlace {
  readonly storeId: number;
  readonly host: string | undefined;
  readonly metrics: string | undefined;
  readonly redis: string | undefined;
}

export function resolveStore(topology: Topology, store: TopologyStore, scope: Scope): ResolvedStore {
  const { store_id: storeId, host, metrics_addr: metrics, redis_addr: redis } = store;
  const inTemplate = (template: string | undefined): string | undefined =>
    template?.replaceAll('{id}', String(storeId));
  const workdir = store.work_dir ?? inTemplate(topology.store_work_dir_template);
  const dockerWorkdir = store.docker_work_dir ?? inTemplate(topology.store_docker_work_dir_template);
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

/** A PD member's settings with the scope and defaults applied. */
export interface ResolvedPd extends ResolvedPlace {
  readonly id: number;
  readonly http: string | undefined;
}

/** The member id of a single PD process, for which the file has no id. */
const ONLY_PD = 1;

/** Returns the PD members. The list is empty for a cluster without PD. */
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

/** Returns the initial regions of the cluster in key order. */
export function regionsOf({ regions = [], stores }: Topology): readonly InitialRegion[] {
  if (regions.length === 0) return [wholeRegion(stores.map(({ store_id: id }) => id))];
  const found = withEmptyOpenBounds(regions).map(({ id, start_key: start, end_key: end, peers }) => ({
    regionId: id,
    start: boundOf(start),
    end: boundOf(end),
    storeIds: peers.map(({ store_id: storeId }) => storeId),
  }));
  return found.sort(byStart);
}

const OPEN = '-';
const HEX = 'hex:';

/**
 * Returns the regions with '' for each open bound. Only one region can have an open start, so `-` is the key of that
 * name if another region has an empty or absent start. The same holds for the ends. @internal
 */
export function withEmptyOpenBounds(regions: readonly TopologyRegion[]): readonly TopologyRegion[] {
  const readerOf = (name: 'start_key' | 'end_key'): ((text?: string) => string) => {
    const hasOpen = regions.some((region) => (region[name] ?? '') === '');
    return (text = '') => (text === OPEN && !hasOpen ? '' : text);
  };
  const [start, end] = [readerOf('start_key'), readerOf('end_key')];
  return regions.map((one) => ({ ...one, start_key: start(one.start_key), end_key: end(one.end_key) }));
}

/** Decodes a bound that is not open. Returns undefined if it is malformed. @internal */
export function keyOfBound(text: string): Uint8Array | undefined {
  if (!text.startsWith(HEX)) return unescapeText(text);
  const digits = text.slice(HEX.length);
  const key = Buffer.from(digits, 'hex');
  return key.length > 0 && 2 * key.length === digits.length ? new Uint8Array(key) : undefined;
}

/** The inverse of `keyOfBound`. It escapes the first character of a text with a special meaning. @internal */
export function boundOfKey(key: Uint8Array): string {
  const text = readableKey(key);
  return text === OPEN || text.startsWith(HEX) ? `\\x${text.charCodeAt(0).toString(16)}${text.slice(1)}` : text;
}

/** Decodes a bound that topology-checks.ts has validated. Returns undefined for an open bound. */
const boundOf = (text: string | undefined): Uint8Array | undefined =>
  text === undefined || text === '' ? undefined : keyOfBound(text);
