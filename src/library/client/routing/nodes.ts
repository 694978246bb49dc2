/**
 * Chooses the node for each request of the key-value client. The client starts with a few addresses, and learns the
 * other nodes and the routes that it needs from status responses. A request goes to the leader of its region if that is
 * known. Otherwise it goes to any store of the region, which names the leader in its response.
 */

import type { Env } from '../../../base/env.js';
import { hasCode, NokvError } from '../../../base/errors.js';
import type { NearKeys } from '../../../cluster/rpc/messages/admin.js';
import type { Request, RpcResponse } from '../../../cluster/rpc/messages/calls.js';
import {
  bannedError,
  ClientRecord,
  type ClusterRecord,
  type RecordHolder,
} from '../../../cluster/rpc/messages/cluster-record.js';
import type { Witness } from '../../../cluster/rpc/messages/kv.js';
import type { NodeStatus } from '../../../cluster/rpc/messages/status.js';
import type { Caller, CallerIdentity } from '../../../cluster/rpc/net/caller.js';
import type { PendingRequest, ClientConnection } from '../../../cluster/rpc/net/client-connection.js';
import { isPdStore } from '../../../cluster/rpc/pd-region.js';
import { ConnectionPool, type Endpoint } from './connection-pool.js';
import { Routes } from './routes.js';
import { NEARBY_REGIONS, WantedRoutes } from './wanted-routes.js';

/** How long requests wait for a dial to the leader before they try the other stores of the region. */
const LEADER_DIAL_MS = 300;
/**
 * A node counts as unresponsive when it has sent nothing for this long while requests wait. A healthy node answers
 * pings sooner.
 */
const UNRESPONSIVE_MS = 1_200;
/** The shortest interval between two status broadcasts that look for a new leader. */
const BROADCAST_INTERVAL_MS = 500;
const STATUS_TIMEOUT_MS = 5_000;
/**
 * After a request without a region has failed, such requests prefer no leader for this long. A leader without PD steps
 * down sooner.
 */
const LEADER_PAUSE_MS = 10_000;
/**
 * After the store in this process has responded as a leader, it receives the requests without a region for this long.
 */
const LOCAL_LEADER_MS = 1_000;

/** Tells whether a request for a region that waits on this connection should be sent to another node. */
export type IsStuck = (connection: ClientConnection, regionId: number) => boolean;

export class Nodes {
  readonly routes: Routes;
  /** The store that runs in this process, or 0. */
  localStoreId = 0;
  /** Returns the current report of that store's replica of a region, if the replica can confirm its leader. */
  witnessOf: ((regionId: number) => Witness | undefined) | undefined = undefined;
  readonly #env: Env;
  readonly #pool: ConnectionPool;
  #identity: CallerIdentity;
  /** Binds all connections to one cluster. */
  readonly #records: RecordHolder;
  /** Index of the endpoint to try first when the leader is unknown. */
  #nextEndpoint: number;
  /**
   * The node that last answered as the leader of a region. It gets the requests without a region, such as those for
   * timestamps, because leadership moves away from slow and cut-off stores.
   */
  #lastLeader: ClientConnection | undefined = undefined;
  #leaderPausedUntilMs = Number.NEGATIVE_INFINITY;
  #localLeaderUntilMs = Number.NEGATIVE_INFINITY;
  #lastBroadcastMs = 0;
  #isClosed = false;
  /** The keys of the last broadcast. A new connection asks for them too, because that broadcast may have dialled it. */
  #near: NearKeys;
  /** The broadcast that starts in the next turn. All callers of this turn share it. */
  #nextBroadcast: Promise<void> | undefined = undefined;
  /** Callbacks of the running broadcasts. The next status response calls them. */
  readonly #refreshWaiters: (() => void)[] = [];

  /** `onReady` is called for each new connection. */
  constructor(env: Env, addresses: readonly string[], identity: CallerIdentity, onReady: () => void) {
    const nearby = env.simulation?.knob('nearbyRegions', NEARBY_REGIONS);
    this.routes = new Routes(new WantedRoutes(nearby));
    this.#near = this.routes.wanted.take(0, 0).near;
    this.#env = env;
    this.#records = identity.records ?? new ClientRecord();
    this.#identity = { ...identity, records: this.#records };
    this.#pool = new ConnectionPool(env, {
      identity: () => this.#identity,
      admit: (connection) => this.#bindToCluster(connection),
      onOpen: (connection) => {
        this.#closeBanned();
        void this.#requestStatus(connection);
        onReady();
      },
    });
    for (const address of addresses) this.#pool.endpoint(address);
    this.#nextEndpoint = env.random.u32() % addresses.length;
  }

  /** The cluster record as the nodes have sent it. They send every change within a second. */
  get record(): ClusterRecord {
    return this.#records.record;
  }

  /** The credentials and the cluster binding of this client's connections. */
  get identity(): CallerIdentity {
    return this.#identity;
  }

  /** The reason for the most recent failed dial or lost connection. */
  get lastFailure(): Error | undefined {
    return this.#pool.lastFailure;
  }

  /**
   * Set if no node is connected and the last one refused this client. It explains a timeout better than a lost
   * connection does.
   */
  get refusal(): Error | undefined {
    const isCutOff = this.#pool.endpoints.every(({ connection }) => connection === undefined);
    const { lastFailure } = this;
    const isRefused = hasCode(lastFailure, 'NOKV_REFUSED') || hasCode(lastFailure, 'NOKV_DENIED');
    return isCutOff && isRefused ? this.lastFailure : undefined;
  }

  /** A `refusal` that waiting does not end: the login has failed, or the nodes belong to another cluster. */
  get lastingRefusal(): NokvError | undefined {
    const { refusal } = this;
    if (!(refusal instanceof NokvError)) return undefined;
    return refusal.code === 'NOKV_DENIED' || 'wanted' in refusal.details ? refusal : undefined;
  }

  /** The shortest round trip to a connected node, or 0 if none has been measured. */
  get roundTripMs(): number {
    const times = this.#pool.endpoints.map((one) => one.connection?.caller.roundTripMs ?? Infinity);
    const shortest = Math.min(...times);
    return Number.isFinite(shortest) ? shortest : 0;
  }

  /** See `TurnOutbox.beforeFlush`. */
  beforeFlush(task: () => void): void {
    this.#pool.beforeFlush(task);
  }

  /** The addresses of all known nodes. */
  get addresses(): string[] {
    return this.#pool.endpoints.map(({ address }) => address);
  }

  /** The local addresses of the open connections. */
  get localAddresses(): string[] {
    return this.#pool.localAddresses;
  }

  /**
   * Returns the statuses of the responsive nodes that answer within `timeoutMs`. Without `near`, they have all regions.
   */
  async statuses(timeoutMs: number, near?: NearKeys): Promise<NodeStatus[]> {
    const { clock } = this.#env;
    const nowMs = clock.monotonicMs();
    const statuses: NodeStatus[] = [];
    const request = async (endpoint: Endpoint): Promise<void> => {
      if (endpoint.connection === undefined) this.#pool.connectInBackground(endpoint, nowMs);
      const connection = endpoint.connection ?? (await endpoint.dial?.done.catch(() => undefined));
      if (connection === undefined || isUnresponsive(connection, nowMs)) return;
      const status = await new Promise<NodeStatus | undefined>((resolve) => {
        connection.send(new StatusRequest(near, resolve));
      });
      if (status !== undefined) statuses.push(status);
    };
    await new Promise<void>((resolve) => {
      const timer = clock.setTimer(timeoutMs, resolve);
      void Promise.allSettled((this.#isClosed ? [] : this.#pool.endpoints).map(request)).then(() => {
        timer.cancel();
        resolve();
      });
    });
    return [...statuses];
  }

  /**
   * Resolves to true if a store that answers now was already running at `sinceMs` of this client's monotonic clock.
   * Resolves to false if only younger stores answer, and to undefined if none does. The user may have given the address
   * of a PD member, which does not count.
   */
  hasStoreRunSince(sinceMs: number): Promise<boolean | undefined> {
    return new Promise((resolve) => {
      let result: false | undefined;
      const requests = this.#pool.endpoints.map(async (endpoint) => {
        const connection = await this.#pool.connect(endpoint);
        const status = await new Promise<NodeStatus | undefined>((onEnd) => {
          connection.send(new StatusRequest({ keys: [], count: 0 }, onEnd));
        });
        if (status === undefined || isPdStore(status.storeId)) return;
        // The clock of a node starts at 0 with its process.
        if (connection.caller.nodeClockAt(sinceMs) > 0) resolve(true);
        else result = false;
      });
      void Promise.allSettled(requests).then(() => resolve(result));
    });
  }

  /**
   * Dials all initial addresses, and resolves when one node has sent its status. @throws the last failure if every dial
   * fails
   */
  async connect(): Promise<void> {
    const attempts = this.#pool.endpoints.map(async (endpoint) => {
      await this.#pool.connect(endpoint);
      if (endpoint.connection !== undefined) await this.#requestStatus(endpoint.connection);
    });
    await Promise.any(attempts).catch(() => {
      throw this.lastFailure as Error;
    });
  }

  /**
   * Returns the connection for a request to a region, or undefined if the request has to wait for a dial.
   * `isForAnyReplica` is true for a request that a follower may serve.
   */
  connection(regionId: number, isForAnyReplica = false): ClientConnection | undefined {
    const nowMs = this.#env.clock.monotonicMs();
    const leader = isForAnyReplica ? undefined : this.#leaderEndpoint(regionId, nowMs);
    if (leader !== undefined) return leader.connection;
    const anyLeader = regionId === 0 && !isForAnyReplica ? this.#anyLeader(nowMs) : undefined;
    return anyLeader ?? this.#anyReplica(regionId, nowMs);
  }

  #anyLeader(nowMs: number): ClientConnection | undefined {
    const leader = this.#lastLeader;
    if (leader?.isOpen !== true || nowMs < this.#leaderPausedUntilMs) return undefined;
    return isUnresponsive(leader, nowMs) ? undefined : leader;
  }

  /**
   * Converts a time of this client's monotonic clock to the clock of each connected node. Each result is a lower bound.
   */
  clocksAt(ms: number): Map<Caller, number> {
    const callers = this.#pool.endpoints.flatMap(({ connection }) => connection?.caller ?? []);
    return new Map(callers.map((caller) => [caller, caller.nodeClockAt(ms)]));
  }

  /** Returns the endpoint of the region's leader, if it is connected or a dial to it has just begun. */
  #leaderEndpoint(regionId: number, nowMs: number): Endpoint | undefined {
    const { store } = this.routes.leaderOf(regionId);
    if (store === 0) return undefined;
    const endpoints = this.#pool.endpoints.filter(({ storeId }) => storeId === store);
    const open = endpoints.find(({ connection }) => connection !== undefined);
    if (open !== undefined) return open;
    for (const endpoint of endpoints) this.#pool.connectInBackground(endpoint, nowMs);
    return endpoints.find(({ dial }) => dial !== undefined && nowMs - dial.startMs < LEADER_DIAL_MS);
  }

  /**
   * Returns the first responsive connection to a store that may hold the region, and dials the unconnected stores
   * before it.
   */
  #anyReplica(regionId: number, nowMs: number): ClientConnection | undefined {
    const { stores = [] } = this.routes.byId(regionId) ?? {};
    const { endpoints } = this.#pool;
    for (let i = 0; i < endpoints.length; i++) {
      const endpoint = endpoints[(this.#nextEndpoint + i) % endpoints.length] as Endpoint;
      const { storeId, connection } = endpoint;
      if (stores.length > 0 && storeId !== 0 && !stores.includes(storeId)) continue;
      if (connection === undefined) this.#pool.connectInBackground(endpoint, nowMs);
      else if (!isUnresponsive(connection, nowMs)) return connection;
    }
    // All stores of the route may have been replaced. No response then reveals that the route is stale, so the other
    // nodes are asked.
    this.routes.doubtLeader(regionId);
    this.#broadcastThrottled(nowMs);
    return undefined;
  }

  /**
   * Makes the next request go to another node, because the node on `connection` could not name a reachable leader of
   * the region.
   */
  skipNode(connection: ClientConnection, regionId: number): void {
    const { endpoints } = this.#pool;
    const index = endpoints.findIndex((endpoint) => endpoint.connection === connection);
    this.routes.forgetLeader(regionId, endpoints[index]?.storeId ?? 0);
    this.#nextEndpoint = (index + 1) % endpoints.length;
    if (regionId === 0) this.#leaderPausedUntilMs = this.#env.clock.monotonicMs() + LEADER_PAUSE_MS;
    // The region may have moved to stores that this client does not know yet.
    this.routes.doubtLeader(regionId);
    this.#broadcastThrottled(this.#env.clock.monotonicMs());
  }

  /**
   * Detects unresponsive nodes. The connection to a frozen or partitioned leader takes seconds to break, so the client
   * asks the other nodes meanwhile whether there is a new leader. Returns undefined if all nodes respond. Otherwise it
   * returns a test for the requests that wait on an unresponsive node which no longer leads their region.
   */
  detectUnresponsive(nowMs: number): IsStuck | undefined {
    const unresponsive = this.#unresponsive(nowMs);
    if (unresponsive.length === 0) return undefined;
    this.#broadcastThrottled(nowMs);
    return (connection, regionId) => {
      const endpoint = unresponsive.find((one) => one.connection === connection);
      if (endpoint === undefined) return false;
      this.routes.doubtLeader(regionId);
      return endpoint.storeId !== this.routes.leaderOf(regionId).store;
    };
  }

  #unresponsive(nowMs: number): Endpoint[] {
    return this.#pool.endpoints.filter(
      ({ connection }) => connection !== undefined && isUnresponsive(connection, nowMs),
    );
  }

  /**
   * Fetches the routes that were found missing or stale. Resolves when the nodes have responded, which may be never.
   */
  refresh(): Promise<void> {
    this.#nextBroadcast ??= this.#env.clock.nextTurn().then(() => {
      this.#nextBroadcast = undefined;
      return this.#broadcast(this.#env.clock.monotonicMs());
    });
    return this.#nextBroadcast;
  }

  #broadcastThrottled(nowMs: number): void {
    if (nowMs - this.#lastBroadcastMs < BROADCAST_INTERVAL_MS) return;
    this.#lastBroadcastMs = nowMs;
    void this.refresh();
  }

  /**
   * Requests the status of the responsive nodes, and dials the unconnected ones. Each new connection starts with a
   * status request.
   */
  async #broadcast(nowMs: number): Promise<void> {
    const { near, stores } = this.routes.wanted.take(nowMs, this.routes.list.length);
    this.#near = near;
    const requests: Promise<void>[] = [];
    for (const endpoint of this.#isClosed ? [] : this.#pool.endpoints) {
      const { storeId, connection } = endpoint;
      if (storeId !== 0 && stores?.has(storeId) === false) continue;
      if (connection === undefined) this.#pool.connectInBackground(endpoint, nowMs);
      else if (!isUnresponsive(connection, nowMs)) requests.push(this.#requestStatus(connection));
    }
    // Without any status the callers must not retry at once, so they wait until their own timer ends.
    const anyStatus = new Promise<void>((resolve) => this.#refreshWaiters.push(resolve));
    await Promise.all([anyStatus, ...requests]);
  }

  /** Resolves when the response has been processed or the connection has closed. Never rejects. */
  #requestStatus(connection: ClientConnection): Promise<void> {
    const sentMs = this.#env.clock.monotonicMs();
    return new Promise((resolve) => {
      connection.send(
        new StatusRequest(this.#near, (status) => {
          if (status !== undefined) {
            connection.caller.recordRoundTrip(sentMs);
            this.#learn(status);
          }
          resolve();
        }),
      );
    });
  }

  /**
   * Records what a response says about the route. Returns true if the hint names a node other than the one that
   * responded.
   */
  recordLeaderHint(
    { leaderStore, term, failure }: RpcResponse,
    connection: ClientConnection,
    regionId: number,
  ): boolean {
    if (failure?.code === 'NOKV_EPOCH') this.routes.doubtRange(regionId);
    // The response to a request without a region does not say which region its hint is about.
    if (regionId === 0 && this.routes.list.length > 0) return false;
    if (leaderStore === 0 || term < this.routes.leaderOf(regionId).term) return false;
    this.routes.recordLeader(regionId, leaderStore, term);
    if (leaderStore !== connection.caller.node.storeId) return true;
    if (regionId !== 0) this.#onLeaderResponse(connection);
    return false;
  }

  /** The local store is preferred to other leaders, because it saves each timestamp one round trip over the network. */
  #onLeaderResponse(connection: ClientConnection): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (connection.caller.node.storeId === this.localStoreId) this.#localLeaderUntilMs = nowMs + LOCAL_LEADER_MS;
    else if (nowMs < this.#localLeaderUntilMs) return;
    this.#lastLeader = connection;
  }

  /** The first connection determines the cluster id, and later handshakes demand it. @throws NokvError NOKV_REFUSED */
  #bindToCluster(connection: ClientConnection): void {
    const { clusterId } = connection.caller.node;
    const { clusterId: bound } = this.#identity;
    if (bound !== '' && clusterId !== bound) {
      // This handshake began before the first one had ended, so it did not demand the id.
      const message = `Cannot connect: the node belongs to cluster ${clusterId}`;
      throw new NokvError('NOKV_REFUSED', message, { hint: 'Check the addresses' });
    }
    this.#identity = { ...this.#identity, clusterId };
  }

  /**
   * Banned stores that cannot reach the cluster may serve as a majority of their own. A new connection can bring the
   * news of their ban.
   */
  #closeBanned(): void {
    for (const { storeId, connection } of this.#pool.endpoints) {
      if (this.record.bannedStores.includes(storeId)) connection?.caller.close(bannedError('Cannot connect', storeId));
    }
  }

  /**
   * Adds the stores that a node knows to the addresses of this client. An address that the user gave is kept beside the
   * one that the store advertises, because either may be the reachable one.
   */
  learnStores({ stores }: NodeStatus): void {
    for (const { storeId, address } of stores) {
      const endpoint = this.#pool.endpoint(address);
      if (endpoint.storeId === 0) endpoint.storeId = storeId;
    }
  }

  #learn(status: NodeStatus): void {
    this.learnStores(status);
    this.routes.learn(status, this.#env.clock.monotonicMs());
    for (const resolve of this.#refreshWaiters.splice(0)) resolve();
  }

  close(): void {
    this.#isClosed = true;
    this.#pool.close();
  }
}

function isUnresponsive(connection: ClientConnection, nowMs: number): boolean {
  return connection.silenceMs(nowMs) > UNRESPONSIVE_MS;
}

/** A best-effort status request. `onEnd` gets undefined if the node sends no status. */
class StatusRequest implements PendingRequest {
  readonly #near: NearKeys | undefined;
  readonly #onEnd: (status: NodeStatus | undefined) => void;

  constructor(near: NearKeys | undefined, onEnd: (status: NodeStatus | undefined) => void) {
    this.#near = near;
    this.#onEnd = onEnd;
  }

  request(): Request {
    const call = { kind: 'status', near: this.#near } as const;
    const leftMs = STATUS_TIMEOUT_MS;
    return { leftMs, regionId: 0, rangeVersion: 0, term: 0, requestId: undefined, call };
  }

  onResponse({ result }: RpcResponse): void {
    this.#onEnd(result?.kind === 'status' ? result.status : undefined);
  }

  onConnectionLost(): void {
    this.#onEnd(undefined);
  }
}
