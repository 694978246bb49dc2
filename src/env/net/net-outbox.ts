/**
 * Batches the socket writes made while input is being read, and flushes them after all input of this event loop turn.
 * Clients then wake up once per turn. With 50 clients that pipeline 16 commands, this cuts the cost of a write to a
 * sixth.
 *
 * Small writes are copied into one buffer, so callers may reuse theirs at once. Writes made at other times, such as the
 * responses to a group commit, go out immediately after any batched data.
 *
 * If a socket's descriptor is known and its stream has nothing queued, the write bypasses the stream, whose overhead is
 * a fifth of the system call. Partial writes and all errors are left to the stream.
 */

import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';

/** The batch is flushed when it reaches this size. */
const BYTES_MAX = 512 * 1024;
/** Longer pieces are not copied. */
const PIECE_BYTES_MAX = 16 * 1024;

export type OutboxSocket = Pick<Socket, 'write' | 'writable' | 'writableLength' | 'writableNeedDrain'>;

/** The descriptor value of a socket that must be written through its stream. */
export const NO_DESCRIPTOR = -1;

/** Writes bytes[start, start + length); returns how many the system has taken. */
export type WriteNow = (descriptor: number, bytes: Uint8Array, start: number, length: number) => number;

export class NetOutbox {
  readonly #later: (callback: () => void) => void;
  readonly #writeNow: WriteNow;
  #buffer: Buffer = Buffer.allocUnsafeSlow(0);
  #end = 0;
  /** The batched writes in order: write i goes to sockets[i] and ends at ends[i] in the buffer. */
  readonly #sockets: OutboxSocket[] = [];
  readonly #ends: number[] = [];
  readonly #descriptors: number[] = [];
  /** Input is being read: what is written is gathered. */
  isReading = false;
  #isScheduled = false;
  readonly #flushLater: () => void;

  /** `later` schedules a callback for after this turn's input has been read. Tests may replace `writeNow`. */
  constructor(later: (callback: () => void) => void, writeNow: WriteNow = writeSync) {
    this.#later = later;
    this.#writeNow = writeNow;
    this.#flushLater = () => {
      this.#isScheduled = false;
      this.flush();
    };
  }

  /**
   * Writes to a socket; the caller may reuse `bytes`. Returns false if the caller should wait for 'drain'. Pass
   * `descriptor` only while the socket's stream may be bypassed.
   */
  write(socket: OutboxSocket, bytes: Uint8Array, descriptor = NO_DESCRIPTOR): boolean {
    const isGathered = this.isReading && bytes.length <= PIECE_BYTES_MAX && socket.writableLength === 0;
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

  /** Sends all batched writes. Call it before ending or corking a socket. */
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
    // A slow socket still references the buffer, so the buffer cannot be reused.
    if (isKept) this.#buffer = Buffer.allocUnsafeSlow(0);
  }

  /** Writes bytes[start, end) to a socket that is writable. */
  #hand(socket: OutboxSocket, descriptor: number, bytes: Uint8Array, start: number, end: number): boolean {
    let at = start;
    if (descriptor !== NO_DESCRIPTOR && socket.writableLength === 0) {
      try {
        at += this.#writeNow(descriptor, bytes, start, end - start);
      } catch {
        // The socket is full or closed. The stream will hit the same condition and handle it.
      }
      if (at === end) return true;
    }
    return socket.write(bytes.subarray(at, end));
  }
}
