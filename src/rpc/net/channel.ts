/**
 * One end of a connection that speaks messages (docs/internals/formats/rpc.md): what arrives goes to a host as kind and fields, what
 * the host has to say goes out with the turn. Bytes that make no sense end the connection, and nothing else.
 */
import type { Clock, Connection, ConnectionHandler, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { readU32 } from '../../base/codec.js';
import { FieldReader } from '../messages/field-reader.js';
import {
  FRAME_BYTES_MAX_OPENING,
  MESSAGE_HEADER_BYTES,
  nonsense,
  OPENING_MS_MAX,
} from '../format.js';
import { FrameReader } from './frame-reader.js';
import type { FrameWriter } from './frame-writer.js';
import type { Speaker, TurnOutbox } from './turn-outbox.js';

export interface ChannelHost {
  /** `fields.finish()` comes before anything is done. @throws NokvError to end the connection */
  receive(kind: number, fields: FieldReader): void;
  /** All messages of a piece of input have been received. */
  received(): void;
  /** Writes what waits to be said. */
  compose(writer: FrameWriter): void;
  onDrain(): void;
  /** The last call; once. */
  onClosed(reason: Error | undefined): void;
}

const NOTHING = new Uint8Array(0);

export class Channel implements ConnectionHandler, Speaker {
  readonly connection: Connection;
  isSlow: boolean;
  /** When something came last, monotonic milliseconds. */
  heardMs: number;
  readonly #clock: Clock;
  readonly #outbox: TurnOutbox;
  readonly #host: ChannelHost;
  readonly #frames: FrameReader;
  readonly #fields: FieldReader;
  #isSpeaking: boolean;
  #isClosed: boolean;
  #lingering: Timer | undefined;

  constructor(connection: Connection, clock: Clock, outbox: TurnOutbox, host: ChannelHost) {
    this.connection = connection;
    this.isSlow = false;
    this.heardMs = clock.monotonicMs();
    this.#clock = clock;
    this.#outbox = outbox;
    this.#host = host;
    this.#frames = new FrameReader(FRAME_BYTES_MAX_OPENING);
    this.#fields = new FieldReader(NOTHING, 0, 0);
    this.#isSpeaking = false;
    this.#isClosed = false;
    this.#lingering = undefined;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** The other side is known now: it may send more at once. */
  allow(frameBytesMax: number): void {
    this.#frames.bytesMax = frameBytesMax;
  }

  /** The host has something to say: it is asked for it when the turn ends. */
  speak(): void {
    if (this.#isSpeaking || this.#isClosed) return;
    this.#isSpeaking = true;
    this.#outbox.add(this);
  }

  compose(writer: FrameWriter): void {
    this.#isSpeaking = false;
    if (!this.#isClosed) this.#host.compose(writer);
  }

  onData(bytes: Buffer): void {
    if (this.#isClosed) return;
    this.heardMs = this.#clock.monotonicMs();
    try {
      this.#frames.add(bytes);
      while (!this.#isClosed && this.#frames.next()) this.#readMessages();
      if (!this.#isClosed) this.#host.received();
    } catch (error) {
      // Anything else is a defect of ours.
      if (!(error instanceof NokvError)) throw error;
      this.close(error);
    }
  }

  #readMessages(): void {
    const { bytes, start, end } = this.#frames;
    for (let at = start; at < end && !this.#isClosed;) {
      if (end - at < MESSAGE_HEADER_BYTES) throw nonsense('a message without a kind');
      const next = at + 4 + readU32(bytes, at);
      if (next > end || next < at + MESSAGE_HEADER_BYTES) throw nonsense('a message of no length');
      this.#fields.reset(bytes, at + MESSAGE_HEADER_BYTES, next);
      this.#host.receive(bytes[at + 4] as number, this.#fields);
      at = next;
    }
  }

  onDrain(): void {
    if (!this.#isClosed) this.#host.onDrain();
  }

  /** Nobody has anything to say to who does not listen, and who says nothing more wants no answers. */
  onEnd(): void {
    this.close(undefined);
  }

  onClose(reason: Error | undefined): void {
    this.#lingering?.cancel();
    this.#end(reason);
  }

  /** At once; what waits is lost. */
  close(reason: Error | undefined): void {
    this.connection.destroy();
    this.#end(reason);
  }

  /** Says a last thing first, and leaves the other side some time to hear it. */
  closeWith(bytes: Uint8Array, reason: Error): void {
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
