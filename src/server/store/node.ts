/**
 * Assembles a store node: the store, its RPC server, its connections to other stores and to PD, and its background
 * tasks.
 */

import type { Authenticator } from '../../base/auth/authenticator.js';
import { isKeyError } from '../../base/encryption-keys/key-errors.js';
import type { CallerCheck, ClientTls, Env, ListenAddress, Log, SharedSecret, TlsMaterial } from '../../base/env.js';
import { runAll } from '../../base/run-all.js';
import { PdLink } from '../../cluster/pd/link/pd-link.js';
import { AutoSplitter, REGION_BYTES, REGION_ROWS } from '../../cluster/raftstore/admin/split.js';
import type { Evaluators } from '../../cluster/raftstore/execute/evaluator.js';
import type { LogLimits } from '../../cluster/raftstore/fitness/log-budget.js';
import { openStore, type OpenedStore } from '../../cluster/raftstore/open-store.js';
import type { RaftTimes } from '../../cluster/raftstore/peer.js';
import type { InitialRegion } from '../../cluster/raftstore/region/initial-regions.js';
import { addressOf } from '../../cluster/rpc/address.js';
import {
  bannedError,
  type ClusterRecord,
  pinnedTo,
  type RecordHolder,
} from '../../cluster/rpc/messages/cluster-record.js';
import { EVALUATOR_REDIS } from '../../cluster/rpc/messages/execute.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import { callOnce } from '../../cluster/rpc/net/call-once.js';
import type { CallerIdentity } from '../../cluster/rpc/net/caller.js';
import { PeerTransport } from '../../cluster/rpc/net/peer-transport.js';
import { checkReach, type RpcServer, serveRpc } from '../../cluster/rpc/net/server.js';
import type { LocalViews } from '../../cluster/rpc/node-views.js';
import type { OpenOptions } from '../../engine/options.js';
import { SCRIPT_TOOLS } from '../../env/script-tools.js';
import { AdminSession } from '../../library/client/admin/admin-session.js';
import { reachAs, type ReachedCluster } from '../../library/client/reach-cluster.js';
import type { RaftLogOptions } from '../../raft/log/raft-log-store.js';
import { RedisEvaluator } from '../../redis/backend/leader/redis-evaluator.js';
import { AccessGuard, checkUsersEnforced } from '../access/access-guard.js';
import { ConnectedClients } from '../clients/connected-clients.js';
import { refuseDuplicate } from './duplicate-store.js';
import type { Inspector } from './inspections.js';
import { type CheckedStore, type IntegrityOptions, withIntegrityChecks } from './integrity-checks.js';
import { KeyCensus } from './key-census.js';
import { LockJanitor } from './lock-janitor.js';
import { NodeService } from './node-service.js';
import { PdMembersRow } from './pd-members-row.js';
import { startReplicaRepair } from './replica-repair.js';
import { loadReaderOf } from './store-load.js';

/** The options that a store and a PD member have in common. */
export interface CommonNodeOptions extends IntegrityOptions {
  readonly workdir: string;
  readonly clusterId: string;
  readonly listen: ListenAddress;
  /** Allows bootstrapping an empty workdir. This must be explicit, because an empty workdir may also be a lost disk. */
  readonly isFirstStart: boolean;
  /** TLS of the RPC server. */
  readonly tls?: TlsMaterial | undefined;
  /** TLS of the connections to other nodes. */
  readonly peerTls?: ClientTls | undefined;
  readonly secret?: SharedSecret | undefined;
  /** Receives the audit log of a node that has a secret. Default: the node's log. */
  readonly auditLog?: Log | undefined;
  readonly allowEverybody?: boolean | undefined;
  /** See RpcServerOptions. */
  readonly checkCaller?: CallerCheck | undefined;
  readonly times?: RaftTimes | undefined;
  readonly engine?: OpenOptions | undefined;
  readonly localViews?: LocalViews | undefined;
}

export interface NodeOptions extends CommonNodeOptions {
  readonly storeId: number;
  /** The name of the machine. PD keeps the replicas of a region on different machines. */
  readonly host?: string | undefined;
  /** All stores of the cluster, this one included. */
  readonly stores: readonly StoreAddress[];
  /** The stores that hold the first region. Default: all stores. */
  readonly members?: readonly number[] | undefined;
  /** Starts with an empty workdir, and waits to be added to a region of a running cluster. */
  readonly isJoining?: boolean | undefined;
  readonly regions?: readonly InitialRegion[] | undefined;
  /** The number of client connections for which there are file descriptors. Default: unlimited. */
  readonly clientsRoom?: number | undefined;
  readonly raftLog?: RaftLogOptions | undefined;
  readonly limits?: LogLimits | undefined;
  /** The bytes of Raft snapshots that the store sends per second at most. Default 100 MiB. */
  readonly snapshotRate?: number | undefined;
  /** The addresses of some or all of PD's members. Absent in a cluster without PD. */
  readonly pd?: readonly string[] | undefined;
  /** A region that exceeds this size is split, if there is a PD. Default 96 MiB. */
  readonly regionBytes?: number | undefined;
  /** A region whose traffic exceeds this many rows a second is split, if there is a PD. Default 20,000. */
  readonly regionRows?: number | undefined;
  /** The code behind `execute` calls. Default: `evaluatorsOf`. */
  readonly evaluators?: Evaluators | undefined;
  /** The code behind `inspect` calls. Without it, the store refuses them. */
  readonly inspector?: Inspector | undefined;
}

/** Leaders send a heartbeat every 0.2 s, and a lost leader is replaced after 0.6 to 1.2 s. */
export const DEFAULT_TIMES: RaftTimes = {
  tickMs: 100,
  electionTicks: 6,
  heartbeatTicks: 2,
  hibernateTicks: 100,
};

/** The timeout of the calls that the node makes as a client of its own cluster. */
const CLIENT_TIMEOUT_MS = 10_000;

export interface ClusterNode extends CheckedStore {
  readonly server: RpcServer;
  readonly transport: PeerTransport;
  /** Checks logins. Undefined if the node has no secret. */
  readonly authenticator: Authenticator | undefined;
}

/** Every node has all evaluators, whether or not it runs a Redis gateway, because any node may lead a region. */
export function evaluatorsOf(env: Pick<Env, 'clock' | 'random' | 'log'>): Evaluators {
  return new Map([[EVALUATOR_REDIS, new RedisEvaluator(env, SCRIPT_TOOLS)]]);
}

/** @throws as `openStore` and `serveRpc`, after closing everything that was opened */
export async function startNode(env: Env, options: NodeOptions): Promise<ClusterNode> {
  const { clusterId, storeId, stores, secret, tls, peerTls, allowEverybody = false } = options;
  // Check the security settings before the workdir is bootstrapped.
  checkReach(options.listen, { tls, secret, allowEverybody });
  const { pd: addresses = [], clientsRoom, checkCaller } = options;
  addresses.forEach(addressOf);
  const { records, provide } = pendingRecords();
  const own = { storeId, secret, tls: peerTls };
  const transport = new PeerTransport(env, { ...own, clusterId, stores, records });
  const identity = () => ({ ...own, clusterId: transport.clusterId });
  let service: NodeService | undefined;
  const onReported = (record: ClusterRecord) => service?.confirmedBy(record);
  const pd = addresses.length === 0 ? undefined : new PdLink(env, { addresses, identity, records, onReported });
  let janitor: LockJanitor | undefined;
  let splitter: AutoSplitter | undefined;
  let access: AccessGuard | undefined;
  let census: KeyCensus | undefined;
  const close = (): void => {
    for (const part of [service, access, janitor, splitter, census, transport, pd]) part?.close();
  };
  let opened: CheckedStore | undefined;
  try {
    const storeOptions = {
      ...options,
      addresses: new Map(stores.map(({ storeId: id, address }) => [id, address])),
      members: options.members ?? stores.map(({ storeId: id }) => id),
      times: options.times ?? DEFAULT_TIMES,
      evaluators: options.evaluators ?? evaluatorsOf(env),
      pd,
    };
    const bare = await openStore(env, options.workdir, storeOptions, transport);
    opened = withIntegrityChecks(env, bare, options);
    if (bare.cluster.record.bannedStores.includes(storeId)) throw bannedError('Cannot start', storeId);
    checkUsersEnforced(bare, { secret, allowEverybody });
    await refuseDuplicate(env, opened, options);
    const tracker = new ConnectedClients(env, opened, options.auditLog);
    service = new NodeService(env, opened, transport, tracker, options.localViews);
    if (options.inspector !== undefined) service.serveInspections(opened, options.inspector);
    pd?.discoverMembers(new PdMembersRow(opened, env.log, addresses));
    provide(service);
    const connect = connectorOf(env, options, opened);
    access = secret && new AccessGuard(env, { opened, service, connect, auditLog: options.auditLog });
    const { alarms, slow } = opened.regions;
    const onOverload = (detail: string): void => {
      if (detail === '') alarms.clear('overloaded');
      else alarms.raise('overloaded', detail);
    };
    const serverOptions = { storeId, tls, secret, access, onOverload, allowEverybody, clientsRoom, checkCaller };
    const server = await serveRpc(env, options.listen, { ...serverOptions, tracker, slow }, service);
    pd?.reportLoad(loadReaderOf(env.clock, opened, server.times));
    if (pd !== undefined) ({ janitor, splitter } = startBackgroundTasks(env, options, opened, pd));
    census = startKeyCensus(env, options, opened);
    const stopRepair = startReplicaRepair(env, opened, transport, options);
    const closeAll = closerOf(opened, server, close);
    const stop = (): Promise<void> => {
      // The splitter reads the database, which closes before the connections do, so it has to stop first.
      splitter?.close();
      stopRepair();
      return closeAll();
    };
    return { ...opened, server, transport, authenticator: access?.authenticator, close: stop };
  } catch (error) {
    close();
    await opened?.close().catch(() => undefined);
    throw withRefusedStoreHint(error);
  }
}

/** A store that an encrypted cluster has refused leaves a plain workdir behind, which a start with a key then finds. */
function withRefusedStoreHint(error: unknown): unknown {
  if (!isKeyError(error) || error.details['reason'] !== 'not-encrypted') return error;
  const advice =
    'If the cluster has refused this store for lack of a key, it has no rows: empty the workdir, and start with --join and the key.';
  return Object.assign(error, { hint: `${advice} ${error.hint}` });
}

/**
 * The identity with which a store calls its cluster as a client. Such a call never reaches a node of another cluster.
 */
function clientIdentityOf(options: NodeOptions, { store, cluster }: OpenedStore): CallerIdentity {
  const { secret, peerTls: tls } = options;
  const records = pinnedTo(cluster);
  return { clusterId: store.clusterId, storeId: 0, wantedStoreId: 0, secret, tls, records };
}

function connectorOf(env: Env, options: NodeOptions, opened: OpenedStore): () => Promise<ReachedCluster> {
  const addresses = options.stores.map(({ address }) => address);
  return () => reachAs(env, addresses, clientIdentityOf(options, opened), CLIENT_TIMEOUT_MS);
}

function startKeyCensus(env: Env, options: NodeOptions, opened: OpenedStore): KeyCensus | undefined {
  if (opened.db.db.parts.env.encryption === undefined) return undefined;
  return new KeyCensus(env, opened.cluster, () => {
    const addresses = opened.store.addressBook.list(new Set()).map(({ address }) => address);
    return new AdminSession(env, addresses, {}, clientIdentityOf(options, opened));
  });
}

/** Starts the background work of a store with PD. */
function startBackgroundTasks(
  env: Env,
  options: NodeOptions,
  opened: OpenedStore,
  pd: PdLink,
): { readonly janitor: LockJanitor; readonly splitter: AutoSplitter } {
  const [{ storeId }, { store, db }] = [options, opened];
  const janitor = new LockJanitor({ env, store, connect: connectorOf(env, options, opened) });
  const splitter = new AutoSplitter({
    env,
    storeId,
    store,
    db,
    pd,
    isReachable: (id) => id === storeId || store.addressBook.isConnected(id),
    call: (id, request) => {
      if (id === storeId) return store.handle(request, () => false);
      const identity = { ...clientIdentityOf(options, opened), wantedStoreId: id };
      return callOnce(env, store.addressBook.addressOf(id), identity, request);
    },
    regionBytes: options.regionBytes ?? REGION_BYTES,
    regionRows: options.regionRows ?? REGION_ROWS,
  });
  return { janitor, splitter };
}

/**
 * A node creates its outgoing connections before its store is open. They wait for `records`, which `provide` resolves.
 */
export function pendingRecords(): {
  readonly records: Promise<RecordHolder>;
  readonly provide: (holder: RecordHolder) => void;
} {
  const { promise: records, resolve: provide } = Promise.withResolvers<RecordHolder>();
  return { records, provide };
}

/**
 * Returns the function that stops a node. It transfers leaderships and answers running requests before the connections
 * close.
 */
export function closerOf(opened: OpenedStore, server: RpcServer, closeLinks: () => void) {
  return (): Promise<void> =>
    runAll('Cannot close cleanly: see errors', [
      () => opened.store.handOver(),
      () => opened.close(),
      () => server.close(),
      closeLinks,
    ]);
}
