/** A store's connection to one PD member. It reconnects with exponential backoff whenever it breaks. */

import type { Env } from '../../../base/env.js';
import { addressOf } from '../../rpc/address.js';
import { BLANK_RECORD, type ClusterRecord, type RecordHolder } from '../../rpc/messages/cluster-record.js';
import type { CallerIdentity } from '../../rpc/net/caller.js';
import { type PendingRequest, ClientConnection } from '../../rpc/net/client-connection.js';
import { LinkLog } from '../../rpc/net/link-log.js';
import { ReconnectingLink } from '../../rpc/net/reconnecting-link.js';
import type { TurnOutbox } from '../../rpc/net/turn-outbox.js';

export class PdConnection {
  readonly address: string;
  readonly #env: Env;
  readonly #link: ReconnectingLink<ClientConnection>;
  /**
   * When a request last timed out on this connection, in monotonic milliseconds, or -1. The connection is not used
   * until data arrives.
   */
  #silentMs = -1;
  #failure = '';

  constructor(
    env: Env,
    outbox: TurnOutbox,
    address: string,
    identity: () => CallerIdentity,
    onOpen: (connection: PdConnection) => void,
    records: Promise<RecordHolder> | undefined,
  ) {
    this.address = address;
    this.#env = env;
    this.#link = new ReconnectingLink(env, {
      log: new LinkLog(env, 'the control plane', { address }),
      records,
      dial: (holder) =>
        ClientConnection.open(env, outbox, addressOf(address), { ...identity(), records: holder }, (_, reason) =>
          this.#link.onLost(reason),
        ),
      callerOf: ({ caller }) => caller,
      onOpen: () => {
        this.#silentMs = -1;
        this.#failure = '';
        onOpen(this);
      },
      onFailure: (reason) => (this.#failure = reason),
    });
  }

  /** True if the connection is open and the member has not been silent since a request timed out. */
  get isResponsive(): boolean {
    const { connection } = this.#link;
    return connection !== undefined && connection.caller.channel.receivedMs > this.#silentMs;
  }

  /** The store id of the member, or 0 while there is no connection. */
  get storeId(): number {
    return this.#link.connection?.caller.node.storeId ?? 0;
  }

  /** The last cluster record that the member sent. */
  get record(): ClusterRecord {
    return this.#link.connection?.caller.record ?? BLANK_RECORD;
  }

  /** Why the last connection failed; '' while one is open. */
  get failure(): string {
    return this.#failure;
  }

  /** See `Caller.roundTripMs`. */
  get roundTripMs(): number {
    return this.#link.connection?.caller.roundTripMs ?? Infinity;
  }

  recordRoundTrip(sentMs: number): void {
    this.#link.connection?.caller.recordRoundTrip(sentMs);
  }

  /** Sends a request. Requires `isResponsive`. */
  send(request: PendingRequest): void {
    this.#link.connection?.send(request);
  }

  /**
   * Returns true if the member has sent nothing since `sinceMs`. In that case it gets no more requests until it sends
   * something.
   */
  markIfSilent(sinceMs: number): boolean {
    const heardMs = this.#link.connection?.caller.channel.receivedMs ?? sinceMs;
    if (heardMs <= sinceMs) this.#silentMs = this.#env.clock.monotonicMs();
    return heardMs <= sinceMs;
  }

  /** Closes the connection and fails the pending requests. Idempotent. */
  close(): void {
    this.#link.close();
  }
}
