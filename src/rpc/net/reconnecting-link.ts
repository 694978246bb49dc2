/** A connection that a node keeps open to another node. It reconnects with exponential backoff and jitter, and logs its state. */
import type { Env, Random } from '../../base/env.js';
import { Backoff } from '../../base/time/backoff.js';
import type { RecordHolder } from '../messages/cluster-record.js';
import type { Caller } from './caller.js';
import type { LinkLog } from './link-log.js';

/** Returns the backoff between the attempts to connect to one node. */
export const reconnectBackoff = (random?: Random): Backoff => new Backoff(50, 1_000, random);

export interface LinkOptions<Connection> {
  readonly log: LinkLog;
  /** The link waits for it, so that a node never calls another one before it has read its own cluster record. */
  readonly records: Promise<RecordHolder> | undefined;
  /** Opens a connection, which must call `onLost` of the link when it closes. The first call may come from the link's constructor. */
  dial(records: RecordHolder | undefined): Promise<Connection>;
  callerOf(connection: Connection): Caller;
  onOpen(connection: Connection): void;
  /** Called when a dial has failed or the connection has broken, unless the link is closed. */
  onFailure(reason: string, wasOpen: boolean): void;
}

export class ReconnectingLink<Connection> {
  /** The open connection, if there is one. */
  connection: Connection | undefined = undefined;
  readonly backoff: Backoff;
  readonly #env: Env;
  readonly #options: LinkOptions<Connection>;
  #isClosed = false;

  /** Starts to connect, and reconnects until `close`. */
  constructor(env: Env, options: LinkOptions<Connection>) {
    this.backoff = reconnectBackoff(env.random);
    this.#env = env;
    this.#options = options;
    void this.#connect();
  }

  async #connect(): Promise<void> {
    const options = this.#options;
    const records = options.records && (await options.records);
    if (this.#isClosed) return;
    try {
      const connection = await options.dial(records);
      const caller = options.callerOf(connection);
      if (this.#isClosed || caller.channel.isClosed) {
        caller.close();
        return;
      }
      this.connection = connection;
      this.backoff.reset();
      options.log.connected();
      options.onOpen(connection);
    } catch (error) {
      this.#fail(error, false);
    }
  }

  onLost(reason: Error): void {
    this.#fail(reason, true);
  }

  #fail(error: unknown, wasOpen: boolean): void {
    this.connection = undefined;
    if (this.#isClosed) return;
    const reason = error instanceof Error ? error.message : String(error);
    this.#options.log.failed(reason);
    this.#options.onFailure(reason, wasOpen);
    this.#env.clock.setTimer(this.backoff.nextMs(), () => {
      if (!this.#isClosed) void this.#connect();
    });
  }

  /** Closes the connection, and stops reconnecting. Idempotent. */
  close(): void {
    this.#isClosed = true;
    if (this.connection !== undefined) this.#options.callerOf(this.connection).close();
  }
}
