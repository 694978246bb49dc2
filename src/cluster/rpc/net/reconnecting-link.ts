/**
 * A connection that a node keeps open to another node. It reconnects with exponential backoff and jitter, and logs its
 * state.
 */

import type { Env, Random, Timer } from '../../../base/env.js';
import { Backoff } from '../../../base/time/backoff.js';
import type { RecordHolder } from '../messages/cluster-record.js';
import type { Caller } from './caller.js';
import type { LinkLog } from './link-log.js';

/** Returns the backoff between the attempts to connect to one node. */
export const reconnectBackoff = (random?: Random): Backoff => new Backoff(50, 1_000, random);

/** `hurry` ends only a pause of at least this length. */
const LONG_PAUSE_MS = 200;

export interface LinkOptions<Connection> {
  readonly log: LinkLog;
  /** The link waits for it, so that a node never calls another one before it has read its own cluster record. */
  readonly records: Promise<RecordHolder> | undefined;
  /**
   * Opens a connection, which must call `onLost` of the link when it closes. The first call may come from the link's
   * constructor.
   */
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
  /** The timer of the next attempt, if the pause before it is long. */
  #longPause: Timer | undefined = undefined;
  #hasHurried = false;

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
      this.#hasHurried = false;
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
    const pauseMs = this.backoff.nextMs();
    const timer = this.#env.clock.setTimer(pauseMs, () => {
      this.#longPause = undefined;
      if (!this.#isClosed) void this.#connect();
    });
    if (pauseMs >= LONG_PAUSE_MS) this.#longPause = timer;
  }

  /**
   * Ends a long pause, because the other node is back. It does so once per outage, so two nodes that refuse each other
   * still back off.
   */
  hurry(): void {
    if (this.#longPause === undefined || this.#hasHurried) return;
    this.#longPause.cancel();
    this.#longPause = undefined;
    this.#hasHurried = true;
    void this.#connect();
  }

  /** Closes the connection, and stops reconnecting. Idempotent. */
  close(): void {
    this.#isClosed = true;
    if (this.connection !== undefined) this.#options.callerOf(this.connection).close();
  }
}
