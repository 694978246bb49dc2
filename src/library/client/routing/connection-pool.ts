/**
 * The connections of a client to the nodes of a cluster. The key-value client and ClusterAdmin both get their
 * connections here. A connection is opened on first use, is shared by all requests to its endpoint, and is opened again
 * after it has broken.
 */

import type { Env } from '../../../base/env.js';
import { ClosedError } from '../../../base/errors.js';
import type { Backoff } from '../../../base/time/backoff.js';
import { addressOf } from '../../../cluster/rpc/address.js';
import type { CallerIdentity } from '../../../cluster/rpc/net/caller.js';
import { ClientConnection } from '../../../cluster/rpc/net/client-connection.js';
import { reconnectBackoff } from '../../../cluster/rpc/net/reconnecting-link.js';
import { TurnOutbox } from '../../../cluster/rpc/net/turn-outbox.js';

/** The node that must be at an address. The handshake fails with NOKV_REFUSED if another node listens there. */
export interface ExpectedNode {
  /** '' accepts any cluster. */
  readonly clusterId: string;
  readonly storeId: number;
}

/** An address of a node, and the state of the connection to it. */
export class Endpoint {
  readonly address: string;
  readonly expected: ExpectedNode | undefined;
  /** The store at this address, or 0 while that is unknown. */
  storeId = 0;
  connection: ClientConnection | undefined = undefined;
  /** The connection attempt in progress, and its start on the monotonic clock. */
  dial: { readonly done: Promise<ClientConnection>; readonly startMs: number } | undefined = undefined;
  readonly backoff: Backoff = reconnectBackoff();
  /** `connectInBackground` does not dial before this time. */
  retryAtMs = 0;

  constructor(address: string, expected: ExpectedNode | undefined) {
    this.address = address;
    this.expected = expected;
  }
}

export interface PoolHost {
  /** Returns the identity for the next handshake. */
  identity(): CallerIdentity;
  /** Checks a new connection before the pool accepts it, and throws to reject it. */
  admit?(connection: ClientConnection): void;
  /** Called when a new connection is ready for requests. */
  onOpen?(connection: ClientConnection): void;
}

export class ConnectionPool {
  /** In the order in which they were added. */
  readonly endpoints: Endpoint[] = [];
  /** The reason for the most recent failed dial or lost connection. */
  lastFailure: Error | undefined = undefined;
  readonly #env: Env;
  readonly #host: PoolHost;
  readonly #outbox: TurnOutbox;
  #isClosed = false;

  constructor(env: Env, host: PoolHost) {
    this.#env = env;
    this.#host = host;
    this.#outbox = new TurnOutbox(env.clock);
  }

  /** The local addresses of the open connections. */
  get localAddresses(): string[] {
    return this.endpoints.flatMap(({ connection }) => connection?.caller.channel.connection.localAddress ?? []);
  }

  /** See `TurnOutbox.beforeFlush`. */
  beforeFlush(task: () => void): void {
    this.#outbox.beforeFlush(task);
  }

  /**
   * Finds or adds an endpoint. `expected` is checked in the handshake, so each expectation has an endpoint of its own.
   */
  endpoint(address: string, expected?: ExpectedNode): Endpoint {
    const known = this.endpoints.find(
      (one) =>
        one.address === address &&
        one.expected?.storeId === expected?.storeId &&
        one.expected?.clusterId === expected?.clusterId,
    );
    if (known !== undefined) return known;
    const added = new Endpoint(address, expected);
    this.endpoints.push(added);
    return added;
  }

  /**
   * Returns the open connection, joins the dial in progress, or dials at once regardless of the backoff.
   * @throws (rejects) IoError if the node is unreachable; NokvError NOKV_REFUSED if the handshake fails; ClosedError
   */
  connect(endpoint: Endpoint): Promise<ClientConnection> {
    if (this.#isClosed) return Promise.reject(new ClosedError('connect', 'client'));
    if (endpoint.connection !== undefined) return Promise.resolve(endpoint.connection);
    endpoint.dial ??= {
      startMs: this.#env.clock.monotonicMs(),
      done: this.#dial(endpoint).finally(() => (endpoint.dial = undefined)),
    };
    return endpoint.dial.done;
  }

  /** Starts to dial unless the endpoint is backing off. The result arrives through `onOpen` or `lastFailure`. */
  connectInBackground(endpoint: Endpoint, nowMs: number): void {
    if (endpoint.dial !== undefined || endpoint.retryAtMs > nowMs || this.#isClosed) return;
    this.connect(endpoint).catch(() => undefined);
  }

  async #dial(endpoint: Endpoint): Promise<ClientConnection> {
    const { address, expected } = endpoint;
    const wanted = expected && { clusterId: expected.clusterId, wantedStoreId: expected.storeId };
    let connection: ClientConnection | undefined;
    let closeReason: Error | undefined;
    try {
      connection = await ClientConnection.open(
        this.#env,
        this.#outbox,
        addressOf(address),
        { ...this.#host.identity(), ...wanted },
        (_, reason) => this.#onFailure(endpoint, (closeReason = reason)),
      );
      // The node may close the connection in the same turn in which the handshake ends.
      if (closeReason !== undefined) throw closeReason;
      if (this.#isClosed) throw new ClosedError('connect', 'client');
      this.#host.admit?.(connection);
    } catch (error) {
      connection?.caller.close();
      this.#onFailure(endpoint, error);
      throw error;
    }
    endpoint.storeId = connection.caller.node.storeId;
    endpoint.backoff.reset();
    endpoint.connection = connection;
    this.#host.onOpen?.(connection);
    return connection;
  }

  #onFailure(endpoint: Endpoint, reason: unknown): void {
    this.lastFailure = reason instanceof Error ? reason : new Error(String(reason));
    endpoint.connection = undefined;
    endpoint.retryAtMs = this.#env.clock.monotonicMs() + endpoint.backoff.nextMs();
  }

  /**
   * Closes all connections, which fails the requests in flight. A dial in progress closes its connection when it ends.
   */
  close(): void {
    this.#isClosed = true;
    for (const { connection } of this.endpoints) connection?.caller.close();
  }
}
