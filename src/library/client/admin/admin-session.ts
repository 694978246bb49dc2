/**
 * The RPCs of one administrative operation. A session has its own connections, and reuses the ConnectionPool class
 * of the key-value client. It differs from that client in two ways: it addresses individual nodes, and it never
 * resends a request that changes something. Only the operation knows whether a request with an unknown outcome is safe
 * to repeat.
 */

import type { Env, SharedSecret } from '../../../base/env.js';
import { hasCode, IoError, NokvError } from '../../../base/errors.js';
import { backoffMs } from '../../../base/time/backoff.js';
import { Poller } from '../../../base/time/poll.js';
import { addressOf, isWildcard } from '../../../cluster/rpc/address.js';
import type { JoinCall } from '../../../cluster/rpc/messages/admin.js';
import type { Call, Failure, Request, Result, RpcResponse } from '../../../cluster/rpc/messages/calls.js';
import { ClientRecord, type RecordHolder } from '../../../cluster/rpc/messages/cluster-record.js';
import type { NodeStatus, StoreAddress } from '../../../cluster/rpc/messages/status.js';
import type { CallerIdentity } from '../../../cluster/rpc/net/caller.js';
import type { ClientConnection } from '../../../cluster/rpc/net/client-connection.js';
import { isPdStore, PD_REGION } from '../../../cluster/rpc/pd-region.js';
import { type Credentials, proofsOf } from '../credentials.js';
import { ConnectionPool, type Endpoint, type ExpectedNode } from '../routing/connection-pool.js';
import { ClusterStatus, type ObservedReplica } from './cluster-status.js';

const REQUEST_TIMEOUT_MS = 3000;
const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 500;
const STATUS = { kind: 'status' } as const;

export interface AdminCredentials extends Credentials {
  /** The cluster secret, as a node holds it. Ignored if `secret` is set. */
  readonly sharedSecret?: SharedSecret | undefined;
  /** Refuses the nodes of other clusters. By default, each operation is bound to the first cluster that answers. */
  readonly records?: RecordHolder | undefined;
  /** Lets several sessions share what they learn about port mappings. */
  readonly published?: PublishedAddresses | undefined;
}

export interface RequestOptions {
  /** The region that the request is about. Default: none. */
  readonly regionId?: number;
  /** The region refuses the request with NOKV_EPOCH if its epoch has another version. Default: any version. */
  readonly rangeVersion?: number;
  /** The node answers only after a quorum has confirmed that it leads the region in this term. */
  readonly term?: number;
  /** Default: any node may answer. */
  readonly expected?: ExpectedNode | undefined;
  /** Counted from the end of the handshake. Default 3 s. */
  readonly timeoutMs?: number | undefined;
}

export type ResultOf<K extends Result['kind']> = Extract<Result, { readonly kind: K }>;

export class AdminSession {
  readonly env: Env;
  /** The nodes from which the session discovers the rest of the cluster. */
  readonly addresses: readonly string[];
  readonly identity: CallerIdentity;
  readonly #pool: ConnectionPool;
  readonly #published: PublishedAddresses;
  /** The status requests that find out which node is behind each of `addresses`. A session sends them at most once. */
  #identified: Promise<unknown> | undefined = undefined;

  /**
   * The session connects as a client (store id 0) and demands no cluster id or store id. `records` binds it to one
   * cluster. With the `identity` of another client, the session connects as that client does.
   */
  constructor(env: Env, addresses: readonly string[], credentials: AdminCredentials, identity?: CallerIdentity) {
    this.env = env;
    this.addresses = addresses;
    const { tls, records = new ClientRecord(), sharedSecret } = credentials;
    const { secret = sharedSecret, login } = proofsOf(credentials);
    this.identity = identity ?? {
      clusterId: '',
      storeId: 0,
      wantedStoreId: 0,
      tls,
      secret,
      login,
      records,
    };
    this.#pool = new ConnectionPool(env, { identity: () => this.identity });
    this.#published = credentials.published ?? new PublishedAddresses();
  }

  /** The local addresses of the open connections. */
  get localAddresses(): string[] {
    return this.#pool.localAddresses;
  }

  /** Starts the time limit of an operation that polls every `delayMs`. */
  poll(timeoutMs: number, delayMs: number, signal?: AbortSignal): Poller {
    return new Poller(this.env.clock, { timeoutMs, delayMs, signal });
  }

  /**
   * Starts the time limit of an operation that repeats a refused request. The delays grow, to spare a node that is
   * busy.
   */
  backOff(timeoutMs: number): Poller {
    const delayMs = (attempts: number): number => backoffMs(attempts, RETRY_MS_MIN, RETRY_MS_MAX);
    return new Poller(this.env.clock, { timeoutMs, delayMs });
  }

  /**
   * Sends a request to one node and returns its response, which may be a refusal.
   * @throws IoError if the node is unreachable; NokvError NOKV_TIMEOUT; NOKV_REFUSED if it is the wrong node or too old
   */
  async send(address: string, call: Call, options: RequestOptions = {}): Promise<RpcResponse> {
    const { regionId = 0, rangeVersion = 0, term = 0, timeoutMs = REQUEST_TIMEOUT_MS } = options;
    const request = { leftMs: timeoutMs, regionId, rangeVersion, term, requestId: undefined, call };
    const endpoint = this.#endpointOf(address, options.expected);
    const isReused = endpoint.connection !== undefined;
    let connection: ClientConnection;
    try {
      connection = await this.#pool.connect(endpoint);
    } catch (error) {
      // A given address may be a load balancer, which leads to another node each time. The advertised address is then
      // tried next.
      if (endpoint.address !== address) this.#published.forget(address);
      else if (!this.#published.isBehindMapping || !(await this.#findPublished(address))) throw error;
      return this.send(address, call, options);
    }
    const sentMs = this.env.clock.monotonicMs();
    try {
      return await this.#roundTrip(address, connection, request);
    } catch (error) {
      if (!isReused || connection.caller.channel.receivedMs > sentMs) throw error;
      // The node has restarted or frozen since the connection was last used. A new dial reaches it or reports why it
      // cannot.
      connection.caller.close();
      if (!isPoll(call)) throw error;
      return this.send(address, call, options);
    }
  }

  #endpointOf(address: string, expected: ExpectedNode | undefined): Endpoint {
    const published = this.#published.of(address);
    if (published === undefined) return this.#pool.endpoint(address, expected);
    const { storeId } = published;
    return this.#pool.endpoint(published.address, expected ?? { clusterId: '', storeId });
  }

  /** Resolves to true if one of the given addresses leads to the node that advertises the unreachable `address`. */
  async #findPublished(address: string): Promise<boolean> {
    // A given address is excluded, because the requests below would otherwise wait for themselves.
    if (this.addresses.includes(address)) return false;
    this.#identified ??= Promise.allSettled(
      this.addresses.map(async (given) => {
        const { storeId } = await this.nodeStatus(given);
        // A PD member lists itself only in the status of its own region.
        if (isPdStore(storeId)) await this.nodeStatus(given, { regionId: PD_REGION });
      }),
    );
    await this.#identified;
    return this.#published.of(address) !== undefined;
  }

  #roundTrip(address: string, connection: ClientConnection, request: Request): Promise<RpcResponse> {
    return new Promise((resolve, reject) => {
      const timer = this.env.clock.setTimer(request.leftMs, () => {
        connection.cancel(id);
        reject(new NokvError('NOKV_TIMEOUT', `Cannot reach ${address}: it does not answer`));
      });
      const id = connection.send({
        request: () => request,
        onResponse: (response) => {
          timer.cancel();
          resolve(response);
        },
        onConnectionLost: (reason) => {
          timer.cancel();
          reject(reason);
        },
      });
    });
  }

  /** Sends a request and returns its result, which must be of the given kind. @throws the node's refusal; as `send` */
  async call<K extends Result['kind']>(
    kind: K,
    address: string,
    call: Call,
    options?: RequestOptions,
  ): Promise<ResultOf<K>> {
    const { result, failure } = await this.send(address, call, options);
    if (result?.kind === kind) return result as ResultOf<K>;
    throw errorOf(failure);
  }

  /** Sends an admin command. A node acknowledges every admin command with its status. @throws as `call` */
  async command(address: string, call: Call, options?: RequestOptions): Promise<NodeStatus> {
    const { status } = await this.call('status', address, call, options);
    if (this.addresses.includes(address)) this.#published.learn(address, status);
    return status;
  }

  /** @throws as `call` */
  nodeStatus(address: string, options?: RequestOptions): Promise<NodeStatus> {
    return this.command(address, STATUS, options);
  }

  /**
   * Discovers all nodes and fetches their statuses. Each status lists more stores, which are followed in turn, because
   * in a cluster with several regions no store has to know all others. An unreachable node has the status undefined. If
   * `regionId` is PD_REGION, the result has PD's members instead of the stores.
   * @throws NokvError NOKV_INVALID for a malformed address; the last failure if none of the addresses answers
   */
  async clusterStatus(regionId = 0, addresses = this.addresses): Promise<ClusterStatus> {
    const first = await this.#firstStatus(addresses, regionId);
    const nodes: { readonly store: StoreAddress; readonly status: NodeStatus | undefined }[] = [];
    const dialTimeouts = new Map<string, Error>();
    const isNew = ({ storeId }: StoreAddress): boolean => nodes.every(({ store }) => store.storeId !== storeId);
    for (let next = first.stores; next.length > 0;) {
      const requests = next.map(async (store) => {
        const status = await this.nodeStatus(store.address, { regionId }).catch((error: unknown) => {
          if (error instanceof IoError && error.errno === 'ETIMEDOUT') dialTimeouts.set(store.address, error);
          return undefined;
        });
        return { store, status };
      });
      nodes.push(...(await Promise.all(requests)));
      const listed = nodes.flatMap(({ status }) => status?.stores ?? []).filter(isNew);
      next = [...new Map(listed.map((store) => [store.storeId, store])).values()];
    }
    nodes.sort((a, b) => a.store.storeId - b.store.storeId);
    return new ClusterStatus(new Map(nodes.map(({ store, status }) => [store.address, status])), dialTimeouts);
  }

  /**
   * Returns the status of the first address that holds a replica, or else of the first one that answers. All addresses
   * are parsed first, so that a malformed one throws even if an earlier one answers.
   */
  async #firstStatus(addresses: readonly string[], regionId: number): Promise<NodeStatus> {
    addresses.forEach(addressOf);
    let fallback: NodeStatus | undefined;
    let failure: unknown;
    for (const address of addresses) {
      try {
        const status = await this.nodeStatus(address, { regionId });
        if (holdsReplica(status)) return status;
        fallback ??= status;
      } catch (error) {
        failure = error;
      }
    }
    if (fallback === undefined) throw failure;
    return fallback;
  }

  /**
   * Returns the region's leader with a status that a quorum has confirmed, or undefined. A deposed leader may still
   * believe that it leads, and would report an outdated configuration.
   */
  async confirmLeader(cluster: ClusterStatus, regionId: number): Promise<ObservedReplica | undefined> {
    const leader = cluster.leader(regionId);
    if (leader === undefined) return undefined;
    const options = {
      regionId,
      term: leader.status.term,
      expected: cluster.nodes.get(leader.node),
    };
    const confirmed = await this.nodeStatus(leader.node, options).catch(() => undefined);
    const status = confirmed?.regions.find((one) => one.regionId === regionId);
    return status && { ...leader, status };
  }

  /**
   * The join handshake, which precedes every addition of a replica and every split. The store creates an uninitialized
   * peer for the region and chooses its id, so that an id is never used twice. Returns that id, or 0 if the store
   * reports no such peer. Repeating the request is harmless. @throws as `call`
   */
  async createPeer(
    address: string,
    join: Omit<JoinCall, 'kind'>,
    options: RequestOptions & { readonly regionId: number },
  ): Promise<number> {
    const { regions } = await this.command(address, { kind: 'join', ...join }, options);
    return regions.find(({ regionId }) => regionId === options.regionId)?.peerId ?? 0;
  }

  close(): void {
    this.#pool.close();
  }
}

/**
 * True if a request has failed because a region's leader or epoch has changed since the statuses were fetched. Both
 * errors are refusals, so the request had no effect and may be repeated.
 */
export function isStaleRoute(error: unknown): boolean {
  return hasCode(error, 'NOKV_EPOCH') || hasCode(error, 'NOKV_NOT_LEADER');
}

/** True for a refusal that usually ends by itself. The request had no effect, so every operation may repeat it. */
export function isTemporaryRefusal(error: unknown): boolean {
  return isStaleRoute(error) || hasCode(error, 'NOKV_BUSY');
}

/** True for the read-only requests that operations send repeatedly while they wait. */
const isPoll = (call: Call): boolean => call.kind === 'status' || (call.kind === 'stores' && call.step === 'look');

/**
 * True if the node is a store with an initialized replica (the role `waiting` is an uninitialized peer). Discovery
 * prefers to start at such a node, because a store without replicas may know no other store.
 */
const holdsReplica = ({ storeId, regions }: NodeStatus): boolean =>
  !isPdStore(storeId) && regions.some(({ role }) => role !== 'waiting' && role !== 'removed');

/** The error gets the default hint of its code if the node sent none. */
export function errorOf(failure: Failure | undefined): NokvError {
  if (failure === undefined) {
    const message = 'The node sent a response of an unexpected kind';
    return new NokvError('NOKV_REFUSED', message, { retryable: false });
  }
  const { code, message, hint, isRetryable: retryable } = failure;
  return new NokvError(code, message, { retryable, ...(hint === '' ? {} : { hint }) });
}

/**
 * The addresses at which a client reaches nodes from outside their network, such as the published ports of containers
 * or the ends of tunnels. Statuses name each node by its advertised address, which such a client cannot dial.
 * Administrative operations keep using those names, and only the connection goes to the published address, so a
 * published address never ends up in the cluster.
 */
export class PublishedAddresses {
  /** True once a node has answered at another address than the one that it advertises. */
  isBehindMapping = false;
  readonly #byAdvertised = new Map<string, StoreAddress>();

  /** Records that the node with this status has answered at an address that the user gave. */
  learn(given: string, { storeId, stores }: NodeStatus): void {
    const advertised = stores.find((store) => store.storeId === storeId)?.address;
    if (advertised === undefined || advertised === given || isWildcard(advertised)) return;
    this.isBehindMapping = true;
    this.#byAdvertised.set(advertised, { storeId, address: given });
  }

  of(advertised: string): StoreAddress | undefined {
    return this.#byAdvertised.get(advertised);
  }

  /** Drops a published address that has failed, so that requests go to the advertised one again. */
  forget(advertised: string): void {
    this.#byAdvertised.delete(advertised);
  }
}
