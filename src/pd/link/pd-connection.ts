/** The way to one member of the control plane: a connection that is made again whenever it breaks. */
import type { Env } from '../../base/env.js';
import { addressOf } from '../../rpc/address.js';
import type { CallerIdentity } from '../../rpc/net/caller.js';
import { type Asker, ClientConnection } from '../../rpc/net/client-connection.js';
import {
  BLANK_RECORD,
  type ClusterRecord,
  type RecordHolder,
} from '../../rpc/messages/cluster-record.js';
import type { TurnOutbox } from '../../rpc/net/turn-outbox.js';

/** Between two attempts to connect; each wait is twice as long as the one before. */
const BACKOFF_MS_MIN = 50;
const BACKOFF_MS_MAX = 1_000;

export class PdConnection {
  readonly address: string;
  readonly #env: Env;
  readonly #outbox: TurnOutbox;
  readonly #identity: () => CallerIdentity;
  readonly #onOpen: () => void;
  readonly #records: Promise<RecordHolder> | undefined;
  #connection: ClientConnection | undefined;
  /** Somebody gave up waiting then: until it says something it is as good as gone. Monotonic; -1: nobody did. */
  #silentMs: number;
  #backoffMs: number;
  /** Each reason is told once. */
  #toldReason: string;
  #isClosed: boolean;

  constructor(
    env: Env,
    outbox: TurnOutbox,
    address: string,
    identity: () => CallerIdentity,
    onOpen: () => void,
    records: Promise<RecordHolder> | undefined,
  ) {
    this.address = address;
    this.#env = env;
    this.#outbox = outbox;
    this.#identity = identity;
    this.#onOpen = onOpen;
    this.#records = records;
    this.#connection = undefined;
    this.#silentMs = -1;
    this.#backoffMs = BACKOFF_MS_MIN;
    this.#toldReason = '';
    this.#isClosed = false;
    void this.#connect();
  }

  /** May it be asked, and is it likely to answer? */
  get isTalking(): boolean {
    const connection = this.#connection;
    return connection !== undefined && connection.caller.channel.heardMs > this.#silentMs;
  }

  /** Of the member; 0: not known yet. */
  get storeId(): number {
    return this.#connection?.caller.node.storeId ?? 0;
  }

  /** The last cluster record that the member sent. */
  get record(): ClusterRecord {
    return this.#connection?.caller.record ?? BLANK_RECORD;
  }

  /** Why the last connection failed; '' while one is open. */
  get failure(): string {
    return this.#toldReason;
  }

  /** Requires: isTalking. */
  ask(asker: Asker): void {
    this.#connection?.ask(asker);
  }

  /** Has it said anything since then? If not, it is not asked before it does. */
  doubt(sinceMs: number): boolean {
    const heardMs = this.#connection?.caller.channel.heardMs ?? sinceMs;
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
      this.#tell('info', '');
      this.#onOpen();
    } catch (error) {
      this.#lost(error);
    }
  }

  /** Half of the wait is drawn, so that stores do not call in step. */
  #lost(reason: unknown): void {
    this.#connection = undefined;
    if (this.#isClosed) return;
    this.#tell('warn', reason instanceof Error ? reason.message : String(reason));
    const half = this.#backoffMs / 2;
    this.#backoffMs = Math.min(2 * this.#backoffMs, BACKOFF_MS_MAX);
    this.#env.clock.setTimer(half + (half * this.#env.random.u32()) / 2 ** 32, () => {
      if (!this.#isClosed) void this.#connect();
    });
  }

  #tell(level: 'info' | 'warn', reason: string): void {
    if (reason === this.#toldReason) return;
    this.#toldReason = reason;
    const event = level === 'info' ? 'connected to' : 'no connection to';
    this.#env.log.write(level, `${event} the control plane`, { address: this.address, reason });
  }

  /** Who waits for an answer hears that there will be none. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#connection?.caller.close();
  }
}
