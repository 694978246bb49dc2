/** A store's connection to one PD member. It reconnects with exponential backoff whenever it breaks. */
import type { Env } from '../../base/env.js';
import { addressOf } from '../../rpc/address.js';
import type { CallerIdentity } from '../../rpc/net/caller.js';
import { type PendingRequest, ClientConnection } from '../../rpc/net/client-connection.js';
import {
  BLANK_RECORD,
  type ClusterRecord,
  type RecordHolder,
} from '../../rpc/messages/cluster-record.js';
import { LinkLog } from '../../rpc/net/link-log.js';
import type { TurnOutbox } from '../../rpc/net/turn-outbox.js';

/** The pause between connection attempts starts here and doubles up to the maximum. */
const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 1_000;

export class PdConnection {
  readonly address: string;
  readonly #env: Env;
  readonly #outbox: TurnOutbox;
  readonly #identity: () => CallerIdentity;
  readonly #onOpen: (connection: PdConnection) => void;
  readonly #records: Promise<RecordHolder> | undefined;
  #connection: ClientConnection | undefined = undefined;
  /**
   * When a request last timed out on this connection, in monotonic milliseconds, or -1. The connection is not used until data
   * arrives.
   */
  #silentMs = -1;
  #backoffMs: number = BACKOFF_MS_MIN;
  #failure = '';
  readonly #log: LinkLog;
  #isClosed = false;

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
    this.#outbox = outbox;
    this.#identity = identity;
    this.#onOpen = onOpen;
    this.#records = records;
    this.#log = new LinkLog(env, 'the control plane', { address });
    void this.#connect();
  }

  /** True if the connection is open and the member has not been silent since a request timed out. */
  get isResponsive(): boolean {
    const connection = this.#connection;
    return connection !== undefined && connection.caller.channel.receivedMs > this.#silentMs;
  }

  /** The store id of the member, or 0 while there is no connection. */
  get storeId(): number {
    return this.#connection?.caller.node.storeId ?? 0;
  }

  /** The last cluster record that the member sent. */
  get record(): ClusterRecord {
    return this.#connection?.caller.record ?? BLANK_RECORD;
  }

  /** Why the last connection failed; '' while one is open. */
  get failure(): string {
    return this.#failure;
  }

  /** Sends a request. Requires `isResponsive`. */
  ask(asker: PendingRequest): void {
    this.#connection?.send(asker);
  }

  /** Returns true if the member has sent nothing since `sinceMs`. In that case it gets no more requests until it sends something. */
  markIfSilent(sinceMs: number): boolean {
    const heardMs = this.#connection?.caller.channel.receivedMs ?? sinceMs;
    if (heardMs <= sinceMs) this.#silentMs = this.#env.clock.monotonicMs();
    return heardMs <= sinceMs;
  }

  async #connect(): Promise<void> {
    const records = this.#records && (await this.#records);
    if (this.#isClosed) return;
    try {
      const connection = await ClientConnection.open(
        this.#env,
        this.#outbox,
        addressOf(this.address),
        { ...this.#identity(), records },
        (_, reason) => {
          this.#lost(reason);
        },
      );
      if (this.#isClosed || !connection.isOpen) {
        connection.caller.close();
        return;
      }
      this.#connection = connection;
      this.#silentMs = -1;
      this.#backoffMs = BACKOFF_MS_MIN;
      this.#failure = '';
      this.#log.connected();
      this.#onOpen(this);
    } catch (error) {
      this.#lost(error);
    }
  }

  /** Schedules a reconnect. Half of the pause is random, so that the stores do not all reconnect at once. */
  #lost(reason: unknown): void {
    this.#connection = undefined;
    if (this.#isClosed) return;
    this.#failure = reason instanceof Error ? reason.message : String(reason);
    this.#log.failed(this.#failure);
    const half = this.#backoffMs / 2;
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS_MAX);
    this.#env.clock.setTimer(half + (half * this.#env.random.u32()) / 2 ** 32, () => {
      if (!this.#isClosed) void this.#connect();
    });
  }

  /** Closes the connection and fails the pending requests. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#connection?.caller.close();
  }
}
