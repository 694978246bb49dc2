/**
 * Gathers what is written to sockets while input is being read, and hands it to the system when all input of this turn
 * of the event loop has been read. The clients then wake up once, and not between any two of them: with 50 clients
 * that write 16 commands at a time a write costs a sixth, because it need not wake the receiver.
 *
 * Small pieces are copied into one buffer, so that writers may reuse theirs at once. What is written outside of the
 * reading of input (the answers of a commit come together anyway) goes out as it comes, behind what is gathered.
 *
 * A socket whose descriptor is known, and in which nothing waits, is written to past its stream, whose layers cost a
 * fifth as much as the system call. What the system does not take at once, and every error, is left to the stream.
 */
import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';

/** Gathered at most; then it goes out. */
const BYTES_MAX = 512 * 1024;
/** Longer pieces are not copied. */
const PIECE_BYTES_MAX = 16 * 1024;

export type OutboxSocket = Pick<
  Socket,
  'write' | 'writable' | 'writableLength' | 'writableNeedDrain'
>;

/** Of a socket that has to be written to as a stream. */
export const NO_DESCRIPTOR = -1;

/** Writes bytes[start, start + length); returns how many the system has taken. */
export type WriteNow = (
  descriptor: number,
  bytes: Uint8Array,
  start: number,
  length: number,
) => number;

export class NetOutbox {
  readonly #later: (callback: () => void) => void;
  readonly #writeNow: WriteNow;
  #buffer: Buffer;
  #end: number;
  /** Pieces in order: of sockets[i], up to ends[i]. */
  readonly #sockets: OutboxSocket[];
  readonly #ends: number[];
  readonly #descriptors: number[];
  /** Input is being read: what is written is gathered. */
  isReading: boolean;
  #isScheduled: boolean;
  readonly #flushLater: () => void;

  /** `later` calls back when the input of this turn has been read. `writeNow`: another one than the system's, for tests. */
  constructor(later: (callback: () => void) => void, writeNow: WriteNow = writeSync) {
    this.#later = later;
    this.#writeNow = writeNow;
    this.#buffer = Buffer.allocUnsafeSlow(0);
    this.#end = 0;
    this.#sockets = [];
    this.#ends = [];
    this.#descriptors = [];
    this.isReading = false;
    this.#isScheduled = false;
    this.#flushLater = () => {
      this.#isScheduled = false;
      this.flush();
    };
  }

  /**
   * False when the socket has enough to do; its 'drain' tells when it has not any more. The bytes may be reused.
   * `descriptor`: of the socket, while it may be written to past its stream.
   */
  write(socket: OutboxSocket, bytes: Uint8Array, descriptor = NO_DESCRIPTOR): boolean {
    const isGathered =
      this.isReading && bytes.length <= PIECE_BYTES_MAX && socket.writableLength === 0;
    if (!isGathered) {
      this.flush();
      return this.#hand(socket, descriptor, bytes, 0, bytes.length);
    }
    if (this.#end + bytes.length > BYTES_MAX) this.flush();
    if (this.#buffer.length === 0) this.#buffer = Buffer.allocUnsafeSlow(BYTES_MAX);
    this.#buffer.set(bytes, this.#end);
    this.#end += bytes.length;
    this.#sockets.push(socket);
    this.#ends.push(this.#end);
    this.#descriptors.push(descriptor);
    if (!this.#isScheduled) {
      this.#isScheduled = true;
      this.#later(this.#flushLater);
    }
    return !socket.writableNeedDrain;
  }

  /** Hands over everything gathered. Before a socket is ended or corked. */
  flush(): void {
    const sockets = this.#sockets;
    if (sockets.length === 0) return;
    const buffer = this.#buffer;
    let start = 0;
    let isKept = false;
    for (let i = 0; i < sockets.length; i++) {
      const socket = sockets[i] as OutboxSocket;
      const end = this.#ends[i] as number;
      if (socket.writable) this.#hand(socket, this.#descriptors[i] as number, buffer, start, end);
      if (socket.writableLength > 0) isKept = true;
      start = end;
    }
    sockets.length = 0;
    this.#ends.length = 0;
    this.#descriptors.length = 0;
    this.#end = 0;
    // A slow socket keeps its part of the buffer until it is gone.
    if (isKept) this.#buffer = Buffer.allocUnsafeSlow(0);
  }

  /** Writes bytes[start, end) to a socket that is writable. */
  #hand(
    socket: OutboxSocket,
    descriptor: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): boolean {
    let at = start;
    if (descriptor !== NO_DESCRIPTOR && socket.writableLength === 0) {
      try {
        at += this.#writeNow(descriptor, bytes, start, end - start);
      } catch {
        // No room, or the client is gone: the stream meets the same, and knows what to do.
      }
      if (at === end) return true;
    }
    return socket.write(bytes.subarray(at, end));
  }
}
