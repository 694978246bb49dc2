/** A node of a cluster: a store, the port at which clients and other stores find it, and its way to them. */
import type { ClientTls, Env, ListenAddress, SharedSecret, TlsMaterial } from '../../base/env.js';
import { runAll } from '../../base/run-all.js';
import type { OpenOptions } from '../../engine/options.js';
import { PdLink } from '../../pd/link/pd-link.js';
import type { RaftLogOptions } from '../../raft/log/raft-log.js';
import type { FirstRegion } from '../../raftstore/region/initial-regions.js';
import type { LogLimits } from '../../raftstore/lifecycle/log-budget.js';
import { openStore, type OpenedStore } from '../../raftstore/lifecycle/open-store.js';
import type { RaftTimes } from '../../raftstore/peer.js';
import { addressOf } from '../../rpc/address.js';
import { reachAs } from '../../client/routing/reach-cluster.js';
import { LockJanitor } from './lock-janitor.js';
import { NodeService } from './node-service.js';
import { AutoSplitter, REGION_BYTES, REGION_ROWS } from '../../raftstore/admin/split.js';
import { callOnce } from '../../rpc/net/call-once.js';
import type { StoreAddress } from '../../rpc/messages/calls.js';
import {
  type ClusterRecord,
  pinnedTo,
  type RecordHolder,
} from '../../rpc/messages/cluster-record.js';
import { PeerTransport } from '../../rpc/net/peer-transport.js';
import { checkReach, type RpcServer, serveRpc } from '../../rpc/net/server.js';

export interface NodeOptions {
  readonly workdir: string;
  readonly clusterId: string;
  readonly storeId: number;
  readonly listen: ListenAddress;
  /** As StoreOptions has it. */
  readonly host?: string | undefined;
  /** All stores of the cluster, this one included. */
  readonly stores: readonly StoreAddress[];
  /** Store ids of the members of the region; default: all stores. */
  readonly members?: readonly number[] | undefined;
  /** An empty workdir becomes a member: once, never by itself. */
  readonly isFirstStart: boolean;
  /** As openStore takes them. */
  readonly isJoining?: boolean | undefined;
  readonly regions?: readonly FirstRegion[] | undefined;
  /** Of the port. */
  readonly tls?: TlsMaterial | undefined;
  /** For the way to other stores. */
  readonly peerTls?: ClientTls | undefined;
  readonly secret?: SharedSecret | undefined;
  readonly allowEverybody?: boolean | undefined;
  readonly times?: RaftTimes | undefined;
  readonly engine?: OpenOptions | undefined;
  readonly raftLog?: RaftLogOptions | undefined;
  readonly limits?: LogLimits | undefined;
  /** Addresses of the members of the control plane; absent: there is none. */
  readonly pd?: readonly string[] | undefined;
  /** With a control plane: a region that is larger is split. Default 96 MiB. */
  readonly regionBytes?: number | undefined;
  /** Likewise one with more traffic, in rows a second. Default 20,000. */
  readonly regionRows?: number | undefined;
}

/** A leader that is gone is replaced after 0.6 to 1.2 s; heartbeats come every 0.2 s. */
export const DEFAULT_TIMES: RaftTimes = {
  tickMs: 100,
  electionTicks: 6,
  heartbeatTicks: 2,
  restTicks: 100,
};

/** For a call of the node as a client of its cluster. */
const CLIENT_MS = 10_000;

export interface ClusterNode extends OpenedStore {
  readonly server: RpcServer;
}

/** @throws what openStore and serveRpc throw; then nothing is left open */
export async function startNode(env: Env, options: NodeOptions): Promise<ClusterNode> {
  const { clusterId, storeId, stores, secret, tls, peerTls, allowEverybody = false } = options;
  // Before the workdir becomes a member of anything.
  checkReach(options.listen, { tls, secret, allowEverybody });
  const { pd: addresses = [] } = options;
  addresses.forEach(addressOf);
  const { records, provide } = pendingRecords();
  const own = { storeId, secret, tls: peerTls };
  const transport = new PeerTransport(env, { ...own, clusterId, stores, records });
  const identity = () => ({ ...own, clusterId: transport.clusterId });
  let service: NodeService | undefined;
  const onReported = (record: ClusterRecord) => service?.confirmedBy(record);
  const pd =
    addresses.length === 0
      ? undefined
      : new PdLink(env, { addresses, identity, records, onReported });
  let janitor: LockJanitor | undefined;
  let splitter: AutoSplitter | undefined;
  const close = (): void => {
    service?.close();
    janitor?.close();
    splitter?.close();
    transport.close();
    pd?.close();
  };
  let opened: OpenedStore | undefined;
  try {
    const storeOptions = {
      ...options,
      addresses: new Map(stores.map(({ storeId: id, address }) => [id, address])),
      members: options.members ?? stores.map(({ storeId: id }) => id),
      times: options.times ?? DEFAULT_TIMES,
      pd,
    };
    opened = await openStore(env, options.workdir, storeOptions, transport);
    service = new NodeService(env, opened, transport);
    provide(service);
    const serverOptions = { storeId, tls, secret, allowEverybody };
    const server = await serveRpc(env, options.listen, serverOptions, service);
    if (pd !== undefined) ({ janitor, splitter } = startChores(env, options, opened, pd));
    const closeAll = closerOf(opened, server, close);
    const stop = (): Promise<void> => {
      // It reads the database, which closes before the links do.
      splitter?.close();
      return closeAll();
    };
    return { ...opened, server, close: stop };
  } catch (error) {
    close();
    await opened?.close().catch(() => undefined);
    throw error;
  }
}

/** Starts the background work of a store with PD. It calls the cluster as a client, and never a node of another cluster. */
function startChores(
  env: Env,
  options: NodeOptions,
  { store, db, cluster }: OpenedStore,
  pd: PdLink,
): { readonly janitor: LockJanitor; readonly splitter: AutoSplitter } {
  const { storeId, secret, peerTls: tls } = options;
  const records = pinnedTo(cluster);
  const client = { storeId: 0, wantedStoreId: 0, secret, tls, records };
  const addresses = options.stores.map(({ address }) => address);
  const connect = () =>
    reachAs(env, addresses, { ...client, clusterId: store.clusterId }, CLIENT_MS);
  const janitor = new LockJanitor({ env, store, connect });
  const splitter = new AutoSplitter({
    env,
    storeId,
    store,
    db,
    pd,
    isReachable: (id) => id === storeId || store.book.isConnected(id),
    call: (id, request) => {
      if (id === storeId) return store.handle(request, () => false);
      const identity = { ...client, clusterId: store.clusterId, wantedStoreId: id };
      return callOnce(env, store.book.addressOf(id), identity, request);
    },
    regionBytes: options.regionBytes ?? REGION_BYTES,
    regionRows: options.regionRows ?? REGION_ROWS,
  });
  return { janitor, splitter };
}

/** The links of a node exist before its store is open. They wait for `records`, which `provide` resolves. */
export function pendingRecords(): {
  readonly records: Promise<RecordHolder>;
  readonly provide: (holder: RecordHolder) => void;
} {
  let provide: (holder: RecordHolder) => void = () => undefined;
  const records = new Promise<RecordHolder>((resolve) => (provide = resolve));
  return { records, provide };
}

/** What is under way is answered before the connections close. */
export function closerOf(opened: OpenedStore, server: RpcServer, closeLinks: () => void) {
  return (): Promise<void> =>
    runAll('Cannot close cleanly: see errors', [
      () => opened.store.handOver(),
      () => opened.close(),
      () => server.close(),
      closeLinks,
    ]);
}
