/** Reads and writes topology files; topology.ts says what stands in them. */
import { compareArrays } from '../base/bytes.js';
import { NokvError } from '../base/errors.js';
import { readableKey } from '../base/escaped-text.js';
import { MIB } from '../base/limits.js';
import { readInputFile } from '../env/input-file.js';
import { createNodeEnv } from '../env/node-env.js';
import { writeWhole } from '../log/write-whole.js';
import { newClusterId } from './cluster-id.js';
import { evenSplitKeys } from './split-keys.js';
import type {
  Topology,
  TopologyPd,
  TopologyPdMember,
  TopologyRegion,
  TopologyStore,
} from './topology.js';
import { parseTopology } from './topology-parse.js';

export const TOPOLOGY_NAME = 'raft_config.json';

/** Of each region, where a control plane looks after them. */
export const REPLICAS = 3;

/** Of thousands of regions with long keys. */
const FILE_BYTES_MAX = 64 * MIB;

/** @throws NokvError NOKV_NOT_FOUND, NOKV_INVALID; IoError */
export function readTopology(path: string): Topology {
  const { fs } = createNodeEnv();
  const stat = fs.stat(path);
  if (stat === undefined) {
    throw new NokvError('NOKV_NOT_FOUND', `Cannot read the topology: there is no ${path}`, {
      details: { path },
      hint: 'Make one with "nokv config init", or name it with --config',
    });
  }
  if (stat.isDirectory || stat.bytes > FILE_BYTES_MAX) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot read the topology: ${path} is no file of up to 64 MiB`,
    );
  }
  return parseTopology(readInputFile(fs, path, FILE_BYTES_MAX), path);
}

export interface NewTopology {
  readonly nodes: number;
  readonly host: string;
  /** Of each store. */
  readonly ports: readonly number[];
  readonly metricsPorts?: readonly number[];
  readonly redisPorts?: readonly number[];
  /** With {id}. */
  readonly workdirTemplate: string;
  /** Without it there is no control plane, and one region. */
  readonly pd?: NewPd | undefined;
  /** With even shares; default: one. */
  readonly regions?: number | undefined;
  /** In its place: the first keys of all regions but the first one, in any order. */
  readonly splitKeys?: readonly Uint8Array[] | undefined;
  /** Bytes from which on stores split a region. */
  readonly regionBytes?: number | undefined;
}

export interface NewPd {
  /** One for each process. */
  readonly ports: readonly number[];
  readonly httpPorts?: readonly number[];
  /** With {name}: that of the process, pd or pd-ID. */
  readonly workdirTemplate: string;
}

/** A new cluster, with an id of its own. */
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
  // Without a control plane nobody would give a dead node's replicas to others: all have everything.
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

/** Without a loss, as parseBytes reads it. */
const sizeText = (bytes: number): string =>
  bytes % MIB === 0 ? `${bytes / MIB}MiB` : String(bytes);

/** In the order of their keys, with ids from 1: each begins one store further. */
function newRegions(
  splitKeys: readonly Uint8Array[],
  stores: readonly TopologyStore[],
  replicas: number,
): readonly TopologyRegion[] {
  const cuts = [...splitKeys].sort(compareArrays).map(readableKey);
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

/** Never over a file that is there. @throws NokvError NOKV_INVALID, IoError */
export function writeTopology(path: string, topology: Topology): void {
  const { fs } = createNodeEnv();
  if (fs.stat(path) !== undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot write the topology: ${path} is there already`, {
      hint: 'A cluster keeps its file; name another one, or remove it',
    });
  }
  writeText(path, topology);
}

/** In the place of the file that is there. @throws IoError */
export function replaceTopology(path: string, topology: Topology): void {
  const { fs } = createNodeEnv();
  const draft = `${path}.new`;
  if (fs.stat(draft) !== undefined) fs.remove(draft);
  writeText(draft, topology);
  fs.rename(draft, path);
}

/** @throws NokvError NOKV_INVALID for what readTopology would refuse */
function writeText(path: string, topology: Topology): void {
  const bytes = new TextEncoder().encode(textOf(topology));
  parseTopology(bytes, path);
  const file = createNodeEnv().fs.open(path, 'create');
  try {
    writeWhole(file, bytes, 0, bytes.length, 0);
    file.syncBlocking();
  } finally {
    file.close();
  }
}

/** Each region has a line of its own: there may be thousands. */
function textOf({ regions = [], ...rest }: Topology): string {
  const head = JSON.stringify(rest, null, 2).slice(0, -'\n}'.length);
  const lines = regions.map((region) => `    ${JSON.stringify(region)}`).join(',\n');
  return `${head},\n  "regions": [\n${lines}\n  ]\n}\n`;
}
