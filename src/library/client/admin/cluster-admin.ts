/**
 * Cluster administration: the one entry point for the commands, PD's calls to stores, migration, the doctor and the
 * simulator's operators. It is internal, and the package does not export it.
 *
 * Each method is one operation, which another file of this folder implements. An operation runs in its own
 * AdminSession, which keeps its connections until the operation ends, so a ClusterAdmin holds no resources and needs no
 * `close`. Besides the errors that the implementations list, each method rejects with the last connection failure if
 * none of the addresses answers.
 */

import type { Catalog } from '../../../base/auth/catalog.js';
import type { Env } from '../../../base/env.js';
import type { Call, Result } from '../../../cluster/rpc/messages/calls.js';
import type { ConnectionReport } from '../../../cluster/rpc/messages/clients.js';
import { AnyVersionRecord, type DefaultIsolation } from '../../../cluster/rpc/messages/cluster-record.js';
import type { ControlPlaneMember, ReportedStore, StoresCall, StoresReport } from '../../../cluster/rpc/messages/pd.js';
import type { NodeStatus, RegionStatus } from '../../../cluster/rpc/messages/status.js';
import { PD_REGION } from '../../../cluster/rpc/pd-region.js';
import { createNodeEnv } from '../../../env/node-env.js';
import { type ClusterFlags, credentialsOf, seedAddressesOf } from '../connect-to.js';
import {
  type AdminCredentials,
  AdminSession,
  PublishedAddresses,
  type RequestOptions,
  type ResultOf,
} from './admin-session.js';
import { type ClientList, closeClient, listClients } from './clients.js';
import { type ClusterKeys, readClusterKeys } from './cluster-keys.js';
import {
  type ClusterSettings,
  raiseVersion,
  readSettings,
  setEncryptionRule,
  setHistory,
  setIsolation,
  type VersionChange,
} from './cluster-settings.js';
import type { Statuses } from './cluster-status.js';
import { type CompactOptions, compactStores, type StoreOutcome } from './compact.js';
import { changePeers, type PeerChange, type PeerChangeResult } from './conf-change.js';
import { type ClusterDigest, digestCluster, type DigestOptions } from './digest-regions.js';
import { beginDrain, type DrainProgress, type DrainWait, waitUntilDrained } from './drain.js';
import { dropHistory, type Realignment, realignTime } from './maintenance.js';
import { type MergeOptions, mergeRegions, type MergeResult } from './merge.js';
import { probeRegions, type ProbeTarget } from './probe.js';
import { type SplitResult, splitRegion } from './split.js';
import { steer, type SteeringChange } from './steer.js';
import { callPd, LIST_STORES, pdMembers, withoutRemovedStores } from './stores.js';
import { type LeaderWait, transferLeader, waitForLeader } from './transfer-leader.js';
import { type CatalogChange, type CatalogEdit, changeCatalog, readCatalog } from './users.js';

export interface AdminOptions extends AdminCredentials {
  /** Default: the real machine. */
  readonly env?: Env;
}

export class ClusterAdmin {
  readonly #env: Env;
  readonly #addresses: readonly string[];
  readonly #credentials: AdminCredentials;

  /**
   * `addresses` are some nodes of the cluster; the others are discovered. Methods that take an address do not use them.
   */
  constructor(addresses: readonly string[], options: AdminOptions = {}) {
    this.#env = options.env ?? createNodeEnv();
    this.#addresses = addresses;
    this.#credentials = { ...options, published: options.published ?? new PublishedAddresses() };
  }

  /** Reads addresses and credentials from the flags of a command. @throws as `nodesOf` and `credentialsOf` */
  static fromFlags(flags: ClusterFlags): ClusterAdmin {
    return new ClusterAdmin(seedAddressesOf(flags), credentialsOf(flags));
  }

  /**
   * Returns the status of every store that was not removed, or of every PD member if `regionId` is that of PD's own
   * region.
   */
  statuses(regionId = 0): Promise<Statuses> {
    return this.#run(async (session) => {
      const { nodes } = await session.clusterStatus(regionId);
      return regionId === PD_REGION ? nodes : withoutRemovedStores(session, nodes);
    });
  }

  nodeStatus(address: string, options?: RequestOptions): Promise<NodeStatus> {
    return this.#run((session) => session.nodeStatus(address, options));
  }

  /** Sends one request to one node, exactly once, and returns its result of the given kind. */
  call<K extends Result['kind']>(kind: K, address: string, call: Call, options?: RequestOptions): Promise<ResultOf<K>> {
    return this.#run((session) => session.call(kind, address, call, options));
  }

  /** Returns the region as its leader reports it, or undefined if there is no leader within the wait. */
  leader(regionId: number, wait: LeaderWait = {}): Promise<RegionStatus | undefined> {
    return this.#run((session) => waitForLeader(session, regionId, wait));
  }

  /** Makes a store the leader of a region. Returns the store that led before. */
  transferLeader(regionId: number, storeId: number): Promise<number> {
    return this.#run((session) => transferLeader(session, regionId, storeId));
  }

  /**
   * Runs only the join handshake on one store, and returns the new peer id. PD drives the rest of the change itself.
   */
  createPeer(address: string, regionId: number, clusterId: string, timeoutMs?: number): Promise<number> {
    return this.#run((session) => session.createPeer(address, { clusterId }, { regionId, timeoutMs }));
  }

  /** Adds a replica to a region, or replaces one, and waits until the new replica votes. */
  addPeer(change: PeerChange): Promise<PeerChangeResult> {
    return this.#run((session) => changePeers(session, change, true));
  }

  removePeer(change: PeerChange): Promise<PeerChangeResult> {
    return this.#run((session) => changePeers(session, change, false));
  }

  /** Splits the region that contains `key`. The new region starts at `key`. */
  split(key: Uint8Array): Promise<SplitResult> {
    return this.#run((session) => splitRegion(session, key));
  }

  /** Merges a region into its neighbour `into`, by default into a neighbour on the same stores. */
  merge(regionId: number, into = 0, options?: MergeOptions): Promise<MergeResult> {
    return this.#run((session) => mergeRegions(session, regionId, into, options));
  }

  /**
   * Returns PD's report of stores and operators, after PD has executed `call`. Waits up to `waitMs` for a PD leader.
   */
  stores(call: StoresCall = LIST_STORES, waitMs?: number): Promise<StoresReport> {
    return this.#run((session) => callPd(session, session.addresses, call, waitMs));
  }

  /** Makes PD empty a store, and returns its first plan for that. */
  beginDrain(storeId: number): Promise<DrainProgress> {
    return this.#run((session) => beginDrain(session, storeId));
  }

  /** Waits until a store holds no replica. */
  waitUntilDrained(wait: DrainWait): Promise<ReportedStore> {
    return this.#run((session) => waitUntilDrained(session, wait));
  }

  /** Lists PD's members through the node at `relay`. */
  pdMembers(relay: string): Promise<readonly ControlPlaneMember[]> {
    return this.#run((session) => pdMembers(session, relay));
  }

  /** Reads the cluster record and the supported version of every node. */
  settings(): Promise<ClusterSettings> {
    return this.#run(readSettings);
  }

  /** Like `settings`, but also reads a cluster whose version is too low for all other calls. */
  settingsOfAnyVersion(): Promise<ClusterSettings> {
    return this.#run(readSettings, new AnyVersionRecord());
  }

  raiseVersion(): Promise<VersionChange> {
    return this.#run(raiseVersion, new AnyVersionRecord());
  }

  setIsolation(isolation: DefaultIsolation): Promise<ClusterSettings> {
    return this.#run((session) => setIsolation(session, isolation));
  }

  setHistory(historyMs: number): Promise<ClusterSettings> {
    return this.#run((session) => setHistory(session, historyMs));
  }

  setEncryptionRule(rule: 'lifted' | 'unset'): Promise<ClusterSettings> {
    return this.#run((session) => setEncryptionRule(session, rule));
  }

  /** Reads the ids of the encryption keys of every node. */
  keys(): Promise<ClusterKeys> {
    return this.#run(readClusterKeys);
  }

  /** Lists the client connections of every node. */
  clients(): Promise<ClientList> {
    return this.#run(listClients);
  }

  closeClient(id: string): Promise<ConnectionReport> {
    return this.#run((session) => closeClient(session, id));
  }

  /** Evicts the leaders of a store, pauses balancing, or changes the snapshot rate or the log level. */
  steer(change: SteeringChange): Promise<ClusterSettings> {
    return this.#run((session) => steer(session, change));
  }

  /** Returns the users and roles. */
  catalog(): Promise<Catalog> {
    return this.#run(readCatalog);
  }

  /** Changes the users and roles, and delivers the result to all nodes that answer. */
  changeCatalog(edit: CatalogEdit): Promise<CatalogChange> {
    return this.#run((session) => changeCatalog(session, edit));
  }

  realignTime(): Promise<Realignment> {
    return this.#run(realignTime);
  }

  /** Lets a migrated region discard old versions. Returns false if it kept none. */
  dropHistory(regionId: number): Promise<boolean> {
    return this.#run((session) => dropHistory(session, regionId));
  }

  /** Compacts the stores, one at a time. */
  compact(options: CompactOptions = {}): Promise<StoreOutcome[]> {
    return this.#run((session) => compactStores(session, options));
  }

  /** Runs an operation of another module in a session of its own. */
  inSession<T>(operation: (session: AdminSession) => Promise<T>): Promise<T> {
    return this.#run(operation);
  }

  /** Computes a digest of every replica, and compares the replicas of each region. */
  digest(options: DigestOptions = {}): Promise<ClusterDigest> {
    return this.#run((session) => digestCluster(session, options));
  }

  /**
   * Reads and writes through the leaders of regions, without touching a row. Returns the reasons of the failures, by
   * region id.
   */
  probe(targets: readonly ProbeTarget[]): Promise<ReadonlyMap<number, string>> {
    return this.#run((session) => probeRegions(session, targets));
  }

  async #run<T>(operation: (session: AdminSession) => Promise<T>, records = this.#credentials.records): Promise<T> {
    const session = new AdminSession(this.#env, this.#addresses, { ...this.#credentials, records });
    try {
      return await operation(session);
    } finally {
      session.close();
    }
  }
}
