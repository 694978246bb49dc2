/** Creates and checks the topology of a playground, whose processes all listen on free ports of this machine. */

import { compareArrays } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { readableKey } from '../../base/text/escaped-text.js';
import { newTopology } from '../../cluster/config/topology-file.js';
import type { Report, TopologySource } from '../../cluster/config/topology-parse.js';
import { pdMembersOf, regionsOf, type Topology, type TopologyPd } from '../../cluster/config/topology.js';
import { createNodeEnv } from '../../env/node-env.js';
import { freePorts } from '../../env/node-processes.js';
import type { CacheOptions } from '../../redis/config/cache-settings.js';

const { fs, random } = createNodeEnv();

const HOST = '127.0.0.1';
const NODES = 3;
/** Where the search for free ports begins. */
const FIRST_PORTS = { ports: 20_170, metrics: 21_170, redis: 22_170, pd: 23_170, pdHttp: 24_170 };
/** A prime, so that store ports that differ by a round number get different offsets. */
const PD_OFFSETS = 997;

type Ports = Record<keyof typeof FIRST_PORTS, readonly number[]>;

/**
 * The requested shape of the cluster. An undefined field accepts the existing cluster's value, or the default for a new
 * cluster.
 */
export interface PlaygroundSpec {
  /** The user's topology file, which replaces all fields but `cache` and `allowEverybody`. */
  readonly source?: TopologySource | undefined;
  /** Receives the notes about that file. */
  readonly report?: Report | undefined;
  readonly nodes?: number | undefined;
  /** The number of PD members. */
  readonly pd?: number | undefined;
  readonly regions?: number | undefined;
  /** An alternative to `regions`: the start keys of all regions but the first. */
  readonly splitKeys?: readonly Uint8Array[] | undefined;
  /** The size above which a region is split. */
  readonly regionBytes?: number | undefined;
  /** The size limit of the Redis gateways. Unlike the other fields, it may change while no store is running. */
  readonly cache?: CacheOptions | undefined;
  /** If true, the nodes serve every user of the machine. Undefined means false, also for an existing cluster. */
  readonly allowEverybody?: boolean | undefined;
}

export async function newLocalTopology(home: string, wanted: PlaygroundSpec): Promise<Topology> {
  const { nodes = NODES, pd = 1, regions, splitKeys, regionBytes } = wanted;
  const found = await choosePorts(nodes, pd, 0);
  const pdDir = fs.join(home, '{name}', 'data');
  return newTopology({
    nodes,
    host: HOST,
    ports: found.ports,
    metricsPorts: found.metrics,
    redisPorts: found.redis,
    workdirTemplate: fs.join(home, 'node-{id}', 'data'),
    pd: pd === 0 ? undefined : { ports: found.pd, httpPorts: found.pdHttp, workdirTemplate: pdDir },
    regions,
    splitKeys,
    regionBytes,
  });
}

/**
 * Returns the same topology on other ports. The search starts at a random offset, or two playgrounds that collided
 * would collide again.
 */
export async function withOtherPorts(topology: Topology): Promise<Topology> {
  const { stores, pd } = topology;
  const pdMembers = pdMembersOf(pd);
  const offset = 10 * (1 + (random.u32() % 80));
  const found = await choosePorts(stores.length, pdMembers.length, offset);
  const at = (ports: readonly number[], i: number): string => `${HOST}:${ports[i]}`;
  const moved = stores.map((store, i) => ({
    ...store,
    addr: at(found.ports, i),
    metrics_addr: at(found.metrics, i),
    redis_addr: at(found.redis, i),
  }));
  if (pd === undefined) return { ...topology, stores: moved };
  const places = pdMembers.map((_, i) => ({
    addr: at(found.pd, i),
    http_addr: at(found.pdHttp, i),
  }));
  const members = pd.members?.map((member, i) => ({ ...member, ...places[i] }));
  const movedPd = members === undefined ? { ...pd, ...places[0] } : { members };
  return { ...topology, stores: moved, pd: movedPd };
}

/**
 * Returns the addresses of a single PD member, on free ports that are not in `taken`. Clusters that run side by side
 * have different store ports, so the search starts at an offset that follows from the first of them. Two concurrent
 * commands then rarely choose the same port.
 */
export async function newLocalPd(taken: ReadonlySet<number>): Promise<TopologyPd & { addr: string }> {
  const [storePort = FIRST_PORTS.ports] = taken;
  const offset = (((storePort - FIRST_PORTS.ports) % PD_OFFSETS) + PD_OFFSETS) % PD_OFFSETS;
  const addressFrom = async (first: number): Promise<string> => {
    const ports = await freePorts(first + offset, taken.size + 1);
    return `${HOST}:${ports.find((port) => !taken.has(port))}`;
  };
  return {
    addr: await addressFrom(FIRST_PORTS.pd),
    http_addr: await addressFrom(FIRST_PORTS.pdHttp),
  };
}

/** Finds ports that are free at this moment. */
async function choosePorts(nodes: number, pd: number, offset: number): Promise<Ports> {
  const counts = { ports: nodes, metrics: nodes, redis: nodes, pd, pdHttp: pd };
  const chosen: Partial<Record<keyof Ports, readonly number[]>> = {};
  let next = 0;
  for (const name of Object.keys(FIRST_PORTS) as (keyof Ports)[]) {
    const ports = await freePorts(Math.max(FIRST_PORTS[name] + offset, next), counts[name]);
    next = (ports.at(-1) ?? next - 1) + 1;
    chosen[name] = ports;
  }
  return chosen as Ports;
}

/** @throws NokvError NOKV_INVALID if the existing cluster differs from the requested one */
export function mustMatch(home: string, topology: Topology, wanted: PlaygroundSpec): void {
  const { nodes, pd, regions, splitKeys, regionBytes } = wanted;
  const { stores } = topology;
  const there = regionsOf(topology);
  const pdCount = pdMembersOf(topology.pd).length;
  const refuse = (found: string, flag: string): never => {
    throw new NokvError('NOKV_INVALID', `The cluster in ${home} has ${found}`, {
      hint: `Leave out ${flag}, or start another cluster with another --home`,
    });
  };
  if ((nodes ?? stores.length) !== stores.length) refuse(`${stores.length} nodes`, '--nodes');
  if ((pd ?? pdCount) !== pdCount) {
    const some = pdCount === 1 ? '1 process' : `${pdCount} processes`;
    refuse(pdCount === 0 ? 'no control plane' : `${some} of the control plane`, '--pd');
  }
  if ((regions ?? there.length) !== there.length) refuse(`${there.length} regions`, '--regions');
  const size = topology.region_size;
  if (regionBytes !== undefined && regionBytes !== (size && parseBytes(size))) {
    refuse(`regions of up to ${size ?? 'the usual size'}`, '--region-size');
  }
  const keysOf = (keys: readonly Uint8Array[]): string => [...keys].sort(compareArrays).map(readableKey).join(' ');
  const starts = there.flatMap(({ start }) => (start === undefined ? [] : [start]));
  if (splitKeys !== undefined && keysOf(splitKeys) !== keysOf(starts)) {
    refuse(`regions that begin at ${keysOf(starts) || 'no key'}`, '--split');
  }
}
