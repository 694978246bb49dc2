/** The nodes of a playground as its topology describes them, with their names and commands. */

import { expandWorkdir } from '../../cluster/config/topology-workdir.js';
import { resolvePd, type ResolvedStore, resolveStore, type Topology } from '../../cluster/config/topology.js';
import { pdStoreId } from '../../cluster/rpc/pd-region.js';

/** PD replaces a dead store after this time. The default of half an hour is too long for trying it out. */
const DEAD_AFTER = '1m';

export interface KnownNode {
  readonly name: string;
  readonly kind: 'store' | 'pd';
  readonly address: string;
  readonly metrics: string | null;
  readonly redis: string | null;
  /** '' if the topology names none. */
  readonly workdir: string;
  /** The store id that must answer at its address. */
  readonly storeId: number;
  /** The command that runs it, without --config. */
  readonly command: readonly string[];
}

/** Returns the stores, and then the PD members. Their current directory is `home`. */
export function knownNodes(home: string, topology: Topology): readonly KnownNode[] {
  const stores = topology.stores.map((store) => storeNode(resolveStore(topology, store, 'host')));
  return [...stores, ...pdNodes(topology)].map((node) => ({
    ...node,
    workdir: expandWorkdir(node.workdir, undefined, home) ?? '',
  }));
}

export const storeName = (storeId: number): string => `node-${storeId}`;

export const pdName = (id: number, members: number): string => (members === 1 ? 'pd' : `pd-${id}`);

/** Each store gets its own host name, because PD never puts two replicas of a region on one host. */
function storeNode(store: ResolvedStore): KnownNode {
  const { storeId, address, metrics, redis, workdir, host = `host-${storeId}` } = store;
  return {
    name: storeName(storeId),
    kind: 'store',
    address,
    metrics: urlOf(metrics),
    redis: redis ?? null,
    workdir: workdir ?? '',
    storeId,
    command: ['serve', '--store', String(storeId), '--host', host],
  };
}

function pdNodes(topology: Topology): readonly KnownNode[] {
  const all = resolvePd(topology, 'host');
  return all.map(({ id, address, http, workdir }) => ({
    name: pdName(id, all.length),
    kind: 'pd',
    address,
    metrics: urlOf(http),
    redis: null,
    workdir: workdir ?? '',
    storeId: pdStoreId(id),
    command: ['pd', '--id', String(id), '--dead-after', DEAD_AFTER],
  }));
}

const urlOf = (address: string | undefined): string | null => (address === undefined ? null : `http://${address}`);
