/**
 * Batches the output of a group of connections: each connection gets one socket write per turn of the event loop.
 * Messages are encoded only at that point, so all connections share one buffer.
 */

import type { Clock, Connection } from '../../../base/env.js';
import { FrameWriter } from './frame-writer.js';

export interface Sender {
  readonly connection: Connection;
  /**
   * True if the socket did not accept the previous write at once. The next write is then copied out of the shared
   * buffer.
   */
  isSlow: boolean;
  /** Writes the connection's pending messages. */
  compose(writer: FrameWriter): void;
}

export class TurnOutbox {
  readonly #clock: Clock;
  readonly #writer = new FrameWriter();
  #senders: Sender[] = [];
  readonly #tasks: (() => void)[] = [];
  #isScheduled = false;
  readonly #flush = (): void => this.#flushAll();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Schedules a connection for the next flush. Call it at most once per connection and turn. */
  add(sender: Sender): void {
    this.#senders.push(sender);
    this.#schedule();
  }

  /**
   * Runs a task just before the next flush, so that its messages share the writes of that flush. A task should not
   * throw. If it does, the error becomes an unhandled rejection, and the other tasks and the messages follow one turn
   * later.
   */
  beforeFlush(task: () => void): void {
    this.#tasks.push(task);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    void this.#clock.nextTurn().then(this.#flush);
  }

  #flushAll(): void {
    try {
      for (let task = this.#tasks.shift(); task !== undefined; task = this.#tasks.shift()) task();
    } catch (error) {
      void this.#clock.nextTurn().then(this.#flush);
      throw error;
    }
    this.#isScheduled = false;
    const senders = this.#senders;
    this.#senders = [];
    for (const sender of senders) {
      sender.compose(this.#writer);
      if (!this.#writer.isEmpty) this.#send(sender);
    }
    this.#writer.shrink();
  }

  #send(sender: Sender): void {
    const { connection } = sender;
    const own = this.#writer.bytes.buffer;
    const pieces = this.#writer.take();
    const isCopied = sender.isSlow || connection.bufferedBytes > 0;
    if (pieces.length > 1) connection.cork();
    for (const piece of pieces) {
      connection.write(isCopied && piece.buffer === own ? piece.slice() : piece);
    }
    if (pieces.length > 1) connection.uncork();
    sender.isSlow = connection.bufferedBytes > 0;
    // The socket still references the shared buffer, so the writer needs a new one.
    if (sender.isSlow && !isCopied) this.#writer.giveUpBuffer();
  }
}
