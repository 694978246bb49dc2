/**
 * One end of a framed connection (docs/internals/formats/rpc.md). It passes each incoming message to its host, and
 * sends the host's outgoing messages once per turn of the event loop. Malformed input closes the connection and has no
 * other effect.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { readU32 } from '../../../base/bytes/codec.js';
import type { Clock, Connection, ConnectionHandler, Timer } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { FRAME_BYTES_MAX_OPENING, MESSAGE_HEADER_BYTES, protocolViolation, OPENING_MS_MAX } from '../format.js';
import { FieldReader } from '../messages/field-reader.js';
import { FrameReader } from './frame-reader.js';
import type { FrameWriter } from './frame-writer.js';
import type { Sender, TurnOutbox } from './turn-outbox.js';

export interface ChannelHost {
  /**
   * Handles one message. The host calls `fields.finish()` before it acts on the fields. @throws NokvError to close the
   * connection
   */
  receive(kind: number, fields: FieldReader): void;
  /** Called after the last message of each chunk of input. */
  received(): void;
  /** Writes the host's pending messages. */
  compose(writer: FrameWriter): void;
  onDrain(): void;
  /** Called exactly once, when the connection has closed. */
  onClosed(reason: Error | undefined): void;
}

export class Channel implements ConnectionHandler, Sender {
  readonly connection: Connection;
  isSlow = false;
  /** When data last arrived, in monotonic milliseconds. */
  receivedMs: number;
  /** The bytes that have arrived, and those that the host has composed. */
  receivedBytes = 0;
  sentBytes = 0;
  readonly #clock: Clock;
  readonly #outbox: TurnOutbox;
  readonly #host: ChannelHost;
  readonly #frames = new FrameReader(FRAME_BYTES_MAX_OPENING);
  readonly #fields = new FieldReader(EMPTY_BYTES, 0, 0);
  #isFlushScheduled = false;
  #isClosed = false;
  #lingering: Timer | undefined = undefined;

  constructor(connection: Connection, clock: Clock, outbox: TurnOutbox, host: ChannelHost) {
    this.connection = connection;
    this.receivedMs = clock.monotonicMs();
    this.#clock = clock;
    this.#outbox = outbox;
    this.#host = host;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The memory that an incomplete frame takes. */
  get heldBytes(): number {
    return this.#frames.heldBytes;
  }

  /** Raises the frame size limit after the handshake. */
  allow(frameBytesMax: number): void {
    this.#frames.bytesMax = frameBytesMax;
  }

  /** Schedules a call of the host's `compose` for the end of this turn. */
  scheduleFlush(): void {
    if (this.#isFlushScheduled || this.#isClosed) return;
    this.#isFlushScheduled = true;
    this.#outbox.add(this);
  }

  compose(writer: FrameWriter): void {
    this.#isFlushScheduled = false;
    if (!this.#isClosed) this.#host.compose(writer);
    this.sentBytes += writer.pendingBytes;
  }

  onData(bytes: Buffer): void {
    if (this.#isClosed) return;
    this.receivedMs = this.#clock.monotonicMs();
    this.receivedBytes += bytes.length;
    try {
      this.#frames.add(bytes);
      while (!this.#isClosed && this.#frames.next()) this.#readMessages();
      if (!this.#isClosed) this.#host.received();
    } catch (error) {
      // Any other error is a bug in this process, and must not be blamed on the other side.
      if (!(error instanceof NokvError)) throw error;
      this.close(error);
    }
  }

  onlyCopies(buffer: Uint8Array, length: number): boolean {
    return this.#frames.onlyCopies(buffer, length);
  }

  #readMessages(): void {
    const { bytes, start, end } = this.#frames;
    for (let at = start; at < end && !this.#isClosed;) {
      if (end - at < MESSAGE_HEADER_BYTES) throw protocolViolation('a truncated message header');
      const next = at + 4 + readU32(bytes, at);
      if (next > end || next < at + MESSAGE_HEADER_BYTES) throw protocolViolation('a message with an invalid length');
      this.#fields.reset(bytes, at + MESSAGE_HEADER_BYTES, next);
      this.#host.receive(bytes[at + 4] as number, this.#fields);
      at = next;
    }
    this.#fields.reset(EMPTY_BYTES, 0, 0);
  }

  onDrain(): void {
    if (!this.#isClosed) this.#host.onDrain();
  }

  /** The protocol has no half-closed state: a side that has stopped sending expects no more responses. */
  onEnd(): void {
    this.close(undefined);
  }

  onClose(reason: Error | undefined): void {
    this.#lingering?.cancel();
    this.#end(reason);
  }

  /** Closes the connection at once, and discards unsent data. */
  close(reason: Error | undefined): void {
    this.connection.destroy();
    this.#end(reason);
  }

  /** Sends a last frame, and gives the other side some time to read it before the connection is destroyed. */
  closeWith(bytes: Uint8Array, reason: Error | undefined): void {
    this.connection.write(bytes);
    this.connection.end();
    this.#lingering = this.#clock.setTimer(OPENING_MS_MAX, () => this.connection.destroy());
    this.#end(reason);
  }

  #end(reason: Error | undefined): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#host.onClosed(reason);
  }
}
