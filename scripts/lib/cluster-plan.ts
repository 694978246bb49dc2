/**
 * Turns the options of the launcher (cluster.ts) into ports, proxies, a topology file and the command of each process.
 */

import type { ChildProcess } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { newTopology, writeTopology } from '../../src/cluster/config/topology-file.js';
import type { Topology, TopologyPd } from '../../src/cluster/config/topology.js';
import { pdStoreId } from '../../src/cluster/rpc/pd-region.js';
import { freePorts as freePortsFrom } from '../../src/env/node-processes.js';
import { freePorts } from '../../test/support/port-blocks.js';
import { addressOf, HOST, NodeProxy } from './proxy.js';

/** The root of this checkout. */
export const THIS_BUILD = fileURLToPath(new URL('../..', import.meta.url));

export interface ClusterOptions {
  /** The built checkout from which all processes run at first. Default: this one. */
  readonly build?: string;
  /** The first port that a process may take. Default: reserved ports, so that several clusters can run side by side. */
  readonly port?: number | undefined;
  /** Default 3. With 0, only PD runs. */
  readonly stores?: number;
  /** 0, 1 (the default) or 3. A cluster without PD has one region. */
  readonly pdMembers?: number;
  readonly storeFlags?: readonly string[];
  readonly pdFlags?: readonly string[];
  /** The file with the keys with which the stores and PD members encrypt their workdirs. Each start reads it again. */
  readonly keyFile?: string;
  /** The number of `nokv redis` processes. Default 0. */
  readonly gateways?: number;
  /** Whether the stores serve Redis clients, too. */
  readonly hasRedisPorts?: boolean;
  /** The number of regions, with even shares of the key space. Default 1. */
  readonly regions?: number;
  /** Instead of `regions`: the first keys of all regions but the first. */
  readonly splitKeys?: readonly (string | Uint8Array)[];
  /** The size at which a region splits. */
  readonly regionBytes?: number;
  /** The nodes that advertise the address of a proxy, which can inject network faults. */
  readonly proxied?: 'stores' | 'pds' | 'all';
  /** Called with the path of each workdir before its node starts for the first time. */
  readonly prepareWorkdir?: ((workdir: string) => void) | undefined;
}

export interface Node {
  readonly name: string;
  /** The id that the process sends in its handshake; 0 for a gateway. */
  readonly storeId: number;
  /** The port on which the process listens. */
  readonly port: number;
  /** The port on which a store serves Redis clients. */
  readonly redisPort?: number | undefined;
  readonly proxy?: NodeProxy | undefined;
  readonly command: readonly string[];
  /** The built checkout from which the next start runs. */
  build: string;
  /** Further environment variables of the next start. */
  env?: Readonly<Record<string, string>>;
  process: ChildProcess | undefined;
}

export interface ClusterPlan {
  readonly stores: readonly Node[];
  readonly pds: readonly Node[];
  readonly gateways: readonly Node[];
  readonly addresses: readonly string[];
}

/** Writes the topology file into `home` and starts the proxies, but no process. */
export async function planCluster(home: string, options: ClusterOptions): Promise<ClusterPlan> {
  const { build = THIS_BUILD, stores: storeCount = 3, pdMembers = 1, gateways = 0 } = options;
  // A topology file must name a store, even if none runs.
  const listedStores = Math.max(1, storeCount);
  const count = 2 * listedStores + pdMembers + gateways;
  const ports = await (options.port === undefined ? freePorts(count) : freePortsFrom(options.port, count));
  const config = join(home, 'raft_config.json');
  const keyFlags = options.keyFile === undefined ? [] : ['--encryption-key-file', options.keyFile];
  const placeOf = async (isProxied: boolean) => {
    const port = ports.shift()!;
    const proxy = isProxied ? await NodeProxy.start(port) : undefined;
    return { port, proxy, build, process: undefined };
  };
  const stores = await numbered(listedStores, async (id) => ({
    ...(await placeOf(options.proxied === 'stores' || options.proxied === 'all')),
    name: `node-${id}`,
    storeId: id,
    redisPort: options.hasRedisPorts === true ? ports.pop() : undefined,
    // Older builds know only this spelling of --store.
    command: [
      'serve',
      '--store-id',
      `${id}`,
      '--host',
      `host-${id}`,
      '--config',
      config,
      ...keyFlags,
      ...(options.storeFlags ?? []),
    ],
  }));
  const pds = await numbered(pdMembers, async (id) => ({
    ...(await placeOf(options.proxied === 'pds' || options.proxied === 'all')),
    name: pdMembers === 1 ? 'pd' : `pd-${id}`,
    storeId: pdStoreId(id),
    command: ['pd', '--id', `${id}`, '--config', config, ...keyFlags, ...(options.pdFlags ?? [])],
  }));
  writeTopology(config, topologyOf(home, stores, pds, options));
  const addresses = stores.map((store) => addressOf(store.proxy ?? store));
  const gatewayOf = async (id: number): Promise<Node> => {
    const place = await placeOf(false);
    const command = ['redis', '--cluster', addresses.join(','), '--addr', addressOf(place)];
    return { ...place, name: gateways === 1 ? 'redis' : `redis-${id}`, storeId: 0, command };
  };
  return {
    stores: stores.slice(0, storeCount),
    pds,
    gateways: await numbered(gateways, gatewayOf),
    addresses,
  };
}

/** Makes the nodes with the ids 1 to `count`. */
function numbered(count: number, make: (id: number) => Promise<Node>): Promise<Node[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => make(i + 1)));
}

/** Each node advertises the port of its proxy, if it has one, and listens on its own. */
function topologyOf(
  home: string,
  stores: readonly Node[],
  pds: readonly Node[],
  { regions, splitKeys, regionBytes }: ClusterOptions,
): Topology {
  const advertised = (nodes: readonly Node[]): number[] => nodes.map((node) => (node.proxy ?? node).port);
  const listening = <T>(places: readonly T[], nodes: readonly Node[]): T[] =>
    places.map((place, i) => ({ ...place, listen_addr: addressOf(nodes[i]!) }));
  const { pd, ...topology } = newTopology({
    nodes: stores.length,
    host: HOST,
    ports: advertised(stores),
    redisPorts: stores.flatMap(({ redisPort }) => redisPort ?? []),
    workdirTemplate: join(home, 'node-{id}'),
    pd: pds.length === 0 ? undefined : { ports: advertised(pds), workdirTemplate: join(home, '{name}') },
    regions,
    splitKeys: splitKeys?.map((key) => Buffer.from(key)),
    regionBytes,
  });
  const listeningPd = (own: TopologyPd): TopologyPd =>
    own.members === undefined ? listening([own], pds)[0]! : { members: listening(own.members, pds) };
  return {
    ...topology,
    stores: listening(topology.stores, stores),
    ...(pd !== undefined && { pd: listeningPd(pd) }),
  };
}
