/** Reads, generates and writes topology files. topology.ts describes their content. */

import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { createFileSteps, writeDraftSteps } from '../../base/files/replace-file.js';
import { runBlocking } from '../../base/files/sync-steps.js';
import { MIB } from '../../base/limits.js';
import { readInputFile } from '../../env/input-file.js';
import { createNodeEnv } from '../../env/node-env.js';
import { memorySize } from '../../env/node-host.js';
import { newClusterId } from './cluster-id.js';
import { parseTopology, TopologySource } from './topology-parse.js';
import { TopologyText } from './topology-text.js';
import {
  boundOfKey,
  type Topology,
  type TopologyPd,
  type TopologyPdMember,
  type TopologyRegion,
  type TopologyStore,
} from './topology.js';

export const TOPOLOGY_NAME = 'raft_config.json';

/** The number of replicas per region in a cluster with PD. */
export const REPLICAS = 3;

/** The limit allows for thousands of regions with long keys. */
const FILE_BYTES_MAX = 64 * MIB;
/** JSON of many empty objects takes this much heap for each of its bytes. */
const HEAP_PER_FILE_BYTE = 32;

/** Split keys are base-36 numbers, whose digits (0 to 9, a to z) sort in the same order as their bytes. */
const LETTERS = 36;
/**
 * The keys get enough digits for at least this many values per region, so that rounding leaves the shares nearly equal.
 */
const PLACES_MIN = 4;

/** `flag` is the flag that names the file. @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID; IoError */
export function readTopology(path: string, flag = '--config'): Topology {
  return readTopologySource(path, flag).topology;
}

/** Like `readTopology`, for a caller that reports notes or makes further checks. @internal */
export function readTopologySource(path: string, flag = '--config'): TopologySource {
  const { fs } = createNodeEnv();
  const bytesMax = Math.min(FILE_BYTES_MAX, MIB * Math.floor(memorySize().heapBytes / HEAP_PER_FILE_BYTE / MIB));
  const stat = fs.stat(path);
  if (stat === undefined) {
    throw new NokvError('NOKV_NOT_FOUND', `Cannot read the topology: there is no ${path}`, {
      details: { path },
      hint: `Make one with "nokv config init", or name it with ${flag}`,
    });
  }
  if (stat.isDirectory || stat.bytes > bytesMax) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot read the topology: ${path} is a directory or is larger than ${bytesMax / MIB} MiB`,
    );
  }
  return new TopologySource(new TopologyText(readInputFile(fs, path, bytesMax), path));
}

export interface NewTopology {
  readonly nodes: number;
  readonly host: string;
  /** The RPC port of each store. */
  readonly ports: readonly number[];
  readonly metricsPorts?: readonly number[];
  readonly redisPorts?: readonly number[];
  /** The workdir of each store, with {id} as a placeholder for the store id. */
  readonly workdirTemplate: string;
  /** Without this field, the cluster has no PD and a single region. */
  readonly pd?: NewPd | undefined;
  /** The number of regions, which divide the key space evenly. Default: 1. */
  readonly regions?: number | undefined;
  /** An alternative to `regions`: the start keys of all regions except the first, in any order. */
  readonly splitKeys?: readonly Uint8Array[] | undefined;
  /** The size in bytes at which stores split a region. */
  readonly regionBytes?: number | undefined;
}

export interface NewPd {
  /** The RPC port of each PD member. */
  readonly ports: readonly number[];
  readonly httpPorts?: readonly number[];
  /** The workdir of each member, with {name} as a placeholder for `pd` or `pd-ID`. */
  readonly workdirTemplate: string;
}

/** Generates the topology of a new cluster, with a random cluster id. */
export function newTopology(wanted: NewTopology): Topology {
  const { random } = createNodeEnv();
  const { host, ports, metricsPorts, redisPorts, pd, regionBytes } = wanted;
  const splitKeys = wanted.splitKeys ?? evenSplitKeys(wanted.regions ?? 1);
  const stores = Array.from({ length: wanted.nodes }, (_, i): TopologyStore => {
    const [metricsPort, redisPort] = [metricsPorts?.[i], redisPorts?.[i]];
    return {
      store_id: i + 1,
      addr: `${host}:${ports[i]}`,
      docker_addr: `nokv-node${i + 1}:20160`,
      docker_listen_addr: '0.0.0.0:20160',
      ...(metricsPort === undefined ? {} : { metrics_addr: `${host}:${metricsPort}` }),
      ...(redisPort === undefined ? {} : { redis_addr: `${host}:${redisPort}` }),
    };
  });
  // Without PD, nothing would replace the replicas of a dead store, so every store gets a replica.
  const replicas = pd === undefined ? stores.length : REPLICAS;
  return {
    cluster_id: newClusterId(random),
    ...(pd === undefined ? {} : { pd: newPd(pd, host) }),
    ...(regionBytes === undefined ? {} : { region_size: sizeText(regionBytes) }),
    store_work_dir_template: wanted.workdirTemplate,
    store_docker_work_dir_template: '/var/lib/nokv/store-{id}',
    stores,
    regions: newRegions(splitKeys, stores, replicas),
  };
}

function newPd({ ports, httpPorts, workdirTemplate }: NewPd, host: string): TopologyPd {
  const placeOf = (i: number, name: string): Omit<TopologyPdMember, 'id'> => ({
    addr: `${host}:${ports[i]}`,
    docker_addr: `nokv-${name}:20160`,
    docker_listen_addr: '0.0.0.0:20160',
    work_dir: workdirTemplate.replaceAll('{name}', name),
    docker_work_dir: `/var/lib/nokv/${name}`,
    ...(httpPorts === undefined ? {} : { http_addr: `${host}:${httpPorts[i]}` }),
  });
  if (ports.length === 1) return placeOf(0, 'pd');
  return { members: ports.map((_, i) => ({ id: i + 1, ...placeOf(i, `pd-${i + 1}`) })) };
}

/** Formats a size so that `parseBytes` reads it back exactly. */
const sizeText = (bytes: number): string => (bytes % MIB === 0 ? `${bytes / MIB}MiB` : String(bytes));

/**
 * Returns the regions in key order, with ids from 1. Replicas are placed round-robin: each region starts one store
 * further.
 */
function newRegions(
  splitKeys: readonly Uint8Array[],
  stores: readonly TopologyStore[],
  replicas: number,
): readonly TopologyRegion[] {
  const cuts = [...splitKeys].sort(compareArrays).map(boundOfKey);
  const peersOf = (region: number): TopologyRegion['peers'] => {
    const ids = stores.map(({ store_id: id }) => ({ store_id: id }));
    if (replicas >= ids.length) return ids;
    const first = region % ids.length;
    return [...ids.slice(first), ...ids.slice(0, first)].slice(0, replicas);
  };
  return [undefined, ...cuts].map((start, i) => ({
    id: i + 1,
    ...(start === undefined ? {} : { start_key: start }),
    ...(cuts[i] === undefined ? {} : { end_key: cuts[i] }),
    peers: peersOf(i),
  }));
}

/** Writes a new topology file. @throws NokvError NOKV_INVALID if the file exists; IoError */
export function writeTopology(path: string, topology: Topology): void {
  refuseExistingTopology(path);
  runBlocking(createFileSteps(createNodeEnv().fs, path, encodeTopology(topology, path)));
}

/** @throws NokvError NOKV_INVALID if `path` exists, even as a symbolic link without a target */
export function refuseExistingTopology(path: string): void {
  if (createNodeEnv().fs.lstat(path) === undefined) return;
  throw new NokvError('NOKV_INVALID', `Cannot write the topology: ${path} already exists`, {
    hint: 'An existing cluster needs its topology file. Choose another path, or move the file aside',
  });
}

/** Creates or replaces a topology file atomically. @throws IoError */
export function replaceTopology(path: string, topology: Topology): void {
  const { fs } = createNodeEnv();
  const draft = `${path}.new`;
  runBlocking(writeDraftSteps(fs, draft, encodeTopology(topology, draft), path));
  fs.rename(draft, path);
}

/** `path` names the file in errors. @throws NokvError NOKV_INVALID for a topology that `readTopology` would reject */
function encodeTopology(topology: Topology, path: string): Uint8Array {
  const bytes = new TextEncoder().encode(topologyTextOf(topology));
  parseTopology(bytes, path);
  return bytes;
}

/** Formats a topology as JSON with one line per region, because there may be thousands of regions. */
export function topologyTextOf({ regions = [], ...rest }: Topology): string {
  const head = JSON.stringify(rest, null, 2).slice(0, -'\n}'.length);
  const lines = regions.map((region) => `    ${JSON.stringify(region)}`).join(',\n');
  return `${head},\n  "regions": [\n${lines}\n  ]\n}\n`;
}

/**
 * Chooses the initial split keys of a cluster whose data is not known yet. Each region gets an equal share of the text
 * keys that begin with 0 to 9 or a to z. All other keys fall into whichever region covers their position in the key
 * order. Returns the start keys of all regions except the first, in ascending order.
 */
export function evenSplitKeys(regions: number): readonly Uint8Array[] {
  let [length, places] = [1, LETTERS];
  while (places < PLACES_MIN * regions) {
    length++;
    places *= LETTERS;
  }
  return Array.from({ length: regions - 1 }, (_, i) => {
    const place = Math.floor(((i + 1) * places) / regions);
    // Trailing zeros are dropped to keep the keys short.
    const text = place.toString(LETTERS).padStart(length, '0').replace(/0+$/, '');
    return new TextEncoder().encode(text);
  });
}
