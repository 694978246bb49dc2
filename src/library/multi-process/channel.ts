/**
 * One end of the connection between a member and the owner. The messages of one microtask run share a frame, and so one
 * system call. A member may also let a message wait until the end of the event loop's turn, to share a frame with those
 * of other callbacks. A malformed frame or message closes the connection. The frames never leave the machine's memory,
 * so they have no checksums.
 */

import { ByteReader } from '../../base/bytes/byte-reader.js';
import { ByteWriter } from '../../base/bytes/byte-writer.js';
import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import { writeU32 } from '../../base/bytes/codec.js';
import { FRAME_HEADER_BYTES, FrameReader } from '../../base/bytes/frame-reader.js';
import type { Clock, Connection, ConnectionHandler } from '../../base/env.js';
import { KIB, MIB } from '../../base/limits.js';
import { runSoon } from '../../base/time/microtask.js';
import { REQUEST_BYTES_MAX, violation } from './protocol.js';

/** Once a frame has reached this size, the next message starts a new frame. */
const FRAME_BYTES_FULL = 256 * KIB;
export const FRAME_BYTES_MAX = REQUEST_BYTES_MAX + MIB;
const BUFFER_BYTES = 4 * KIB;

export interface ChannelUser {
  /** Must consume the message. An error, or a reader that is no longer `ok`, closes the connection. */
  onMessage(kind: number, reader: ByteReader): void;
  /** Called when `isCongested` has become false. */
  onDrain(): void;
  /**
   * Called once, unless the user has closed the channel. `reason` is set if the other side has sent something
   * malformed.
   */
  onClose(reason: unknown): void;
}

export class Channel implements ConnectionHandler {
  /** True while the other side does not take what was sent. */
  isCongested = false;
  isClosed = false;
  /** True if the last turn that has gathered any message has gathered several. */
  isBusy = false;
  readonly frames: FrameReader;
  readonly #connection: Connection;
  readonly #user: ChannelUser;
  readonly #reader = new ByteReader(EMPTY_BYTES, 0, 0);
  #out = newFrame();
  #isScheduled = false;
  /** The number of messages that have waited for the end of this turn. */
  #gathered = 0;

  constructor(connection: Connection, user: ChannelUser, frameBytesMax: number) {
    this.#connection = connection;
    this.#user = user;
    this.frames = new FrameReader(1, frameBytesMax, violation, false);
  }

  /** Begins a message. The caller must write all its fields at once. */
  begin(kind: number): ByteWriter {
    if (this.#out.length >= FRAME_BYTES_FULL) this.flush();
    if (!this.#isScheduled) {
      this.#isScheduled = true;
      runSoon(this.#flushLater);
    }
    this.#out.u8(kind);
    return this.#out;
  }

  /**
   * Like `begin`, but the message waits until the end of this turn of the event loop, unless another message takes it
   * along earlier.
   */
  gather(kind: number, clock: Clock): ByteWriter {
    if (this.#out.length >= FRAME_BYTES_FULL) this.flush();
    if (!this.#isScheduled && this.#gathered++ === 0) void clock.nextTurn().then(this.#flushGathered);
    this.#out.u8(kind);
    return this.#out;
  }

  readonly #flushGathered = (): void => {
    this.isBusy = this.#gathered > 1;
    this.#gathered = 0;
    this.flush();
  };

  readonly #flushLater = (): void => {
    this.#isScheduled = false;
    this.flush();
  };

  flush(): void {
    const { bytes, length } = this.#out;
    if (length === FRAME_HEADER_BYTES) return;
    if (!this.isClosed) {
      writeU32(bytes, 0, length - FRAME_HEADER_BYTES);
      if (!this.#connection.write(bytes.subarray(0, length))) this.isCongested = true;
    }
    const isReusable = this.#connection.bufferedBytes === 0 && bytes.length <= 2 * FRAME_BYTES_FULL;
    if (isReusable) this.#out.reset(FRAME_HEADER_BYTES);
    else this.#out = newFrame();
  }

  /** Closes the connection at once. The other side may not receive the last messages. */
  close(): void {
    this.flush();
    this.isClosed = true;
    this.#connection.destroy();
  }

  /** Sends the last messages, and ignores all further input. The other side then closes the connection. */
  end(): void {
    this.flush();
    this.isClosed = true;
    this.#connection.end();
  }

  onData(bytes: Uint8Array): void {
    if (this.isClosed) return;
    const { frames } = this;
    const reader = this.#reader;
    try {
      frames.add(bytes);
      while (frames.next()) {
        reader.reset(frames.bytes, frames.start, frames.end);
        while (reader.at < reader.end) {
          this.#user.onMessage(reader.u8(), reader);
          if (this.isClosed) return;
          if (!reader.ok) throw violation('a malformed message');
        }
      }
    } catch (error) {
      this.#fail(error);
    } finally {
      reader.reset(EMPTY_BYTES, 0, 0);
    }
  }

  onDrain(): void {
    this.isCongested = false;
    if (!this.isClosed) this.#user.onDrain();
  }

  onEnd(): void {
    this.#fail(undefined);
  }

  onClose(): void {
    this.#fail(undefined);
  }

  #fail(reason: unknown): void {
    const wasOpen = !this.isClosed;
    this.isClosed = true;
    this.#connection.destroy();
    if (wasOpen) this.#user.onClose(reason);
  }
}

function newFrame(): ByteWriter {
  const writer = new ByteWriter(BUFFER_BYTES);
  writer.reset(FRAME_HEADER_BYTES);
  return writer;
}
