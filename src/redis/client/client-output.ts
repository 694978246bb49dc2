/**
 * The output buffer of one client. Bytes that do not fit into the socket wait here until the client reads. A client can
 * therefore send all its commands before it reads the first reply, as many libraries do with a pipeline.
 *
 * All clients of a gateway share one memory budget (OutputBudget). When it is used up, clients that hold more than
 * their free allowance must read before they are served again; the others are unaffected. An unauthenticated client
 * gets only the free allowance.
 */

import { EMPTY_BYTES } from '../../base/bytes/bytes.js';
import type { Connection } from '../../base/env.js';
import { GIB, KIB, MIB } from '../../base/limits.js';
import type { ByteSink } from '../protocol/resp-writer.js';

/** The default budget in bytes for all clients together, on a machine with plenty of memory. */
export const OUTPUT_BYTES_MAX = GIB;
/** A client with more unread bytes than this is disconnected. */
export const UNREAD_BYTES_MAX = 2 * GIB;
/** A client that must read before it is served again is disconnected if it reads nothing for this long. */
export const UNREAD_MS_MAX = 60_000;
/** The free allowance: a client may always have this many unread bytes. */
const OUTPUT_BYTES_FREE = 64 * KIB;
/**
 * The number of bytes written to the socket at a time. Each drain event then shows that the client is making progress.
 */
const HANDED_BYTES = MIB;
/** The approximate memory overhead of a buffered piece. */
const PIECE_BYTES = 128;

/** Tracks the memory that the unread replies of all clients occupy. */
export class OutputBudget {
  readonly bytesMax: number;
  bytes = 0;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
  }
}

export class ClientOutput implements ByteSink {
  readonly #connection: Connection;
  readonly #budget: OutputBudget;
  /** The buffered pieces. Those before #first were already written to the socket. */
  #pieces: Uint8Array[] = [];
  #first = 0;
  /** The size of the buffered pieces, including their overhead. */
  #waitingBytes = 0;
  /** The bytes queued in the socket while it signals backpressure, or 0 without backpressure. */
  #handedBytes = 0;

  constructor(connection: Connection, budget: OutputBudget) {
    this.#connection = connection;
    this.#budget = budget;
  }

  /** The bytes that the operating system has not accepted yet. */
  get bufferedBytes(): number {
    return this.#connection.bufferedBytes + this.#waitingBytes;
  }

  /** True if all output was written to the socket, which flushes it before it closes. */
  get isHandedOver(): boolean {
    return this.#waitingBytes === 0;
  }

  /** True if the client must read before it is served again. `isStranger` means that it has not authenticated. */
  isTooMuch(isStranger: boolean): boolean {
    const own = this.#waitingBytes + this.#handedBytes;
    return own > OUTPUT_BYTES_FREE && (isStranger || this.#budget.bytes > this.#budget.bytesMax);
  }

  /** Writes or buffers the bytes. Returns false if they were buffered or the socket signals backpressure. */
  write(bytes: Uint8Array): boolean {
    if (this.#waitingBytes === 0 && this.#handedBytes === 0) {
      if (bytes.length <= HANDED_BYTES) return this.#hand(bytes);
      let at = 0;
      while (at < bytes.length && this.#hand(bytes.subarray(at, at + HANDED_BYTES))) {
        at += HANDED_BYTES;
      }
      // The socket has queued the part that caused the backpressure, so skip that part.
      at += HANDED_BYTES;
      if (at < bytes.length) this.#keep(bytes.subarray(at));
      return this.#handedBytes === 0;
    }
    this.#keep(bytes);
    return false;
  }

  cork(): void {
    this.#connection.cork();
  }

  uncork(): void {
    this.#connection.uncork();
  }

  /** Called when the socket has flushed its queue. Writes the next buffered pieces. */
  onDrain(): void {
    this.#budget.bytes -= this.#handedBytes;
    this.#handedBytes = 0;
    if (this.#waitingBytes === 0) return;
    this.#connection.cork();
    while (this.#first < this.#pieces.length && this.#handedBytes < HANDED_BYTES) this.#handNext();
    this.#connection.uncork();
    if (this.#first < this.#pieces.length) return;
    this.#pieces = [];
    this.#first = 0;
  }

  /** Drops all output after the client has disconnected. */
  clear(): void {
    this.#budget.bytes -= this.#waitingBytes + this.#handedBytes;
    this.#waitingBytes = 0;
    this.#handedBytes = 0;
    this.#pieces = [];
    this.#first = 0;
  }

  #handNext(): void {
    const piece = this.#pieces[this.#first] as Uint8Array;
    if (piece.length > HANDED_BYTES) {
      this.#pieces[this.#first] = piece.subarray(HANDED_BYTES);
      this.#count(-HANDED_BYTES);
      this.#hand(piece.subarray(0, HANDED_BYTES));
      return;
    }
    this.#pieces[this.#first++] = EMPTY_BYTES;
    this.#count(-piece.length - PIECE_BYTES);
    this.#hand(piece);
  }

  /** Writes to the socket. Returns false on backpressure, in which case `onDrain` follows. */
  #hand(bytes: Uint8Array): boolean {
    const connection = this.#connection;
    const hasRoom = connection.write(bytes);
    if (this.#handedBytes === 0) {
      // A large write reports backpressure even if the operating system has accepted all of it.
      if (hasRoom || connection.bufferedBytes === 0) return true;
      this.#handedBytes = connection.bufferedBytes;
      this.#budget.bytes += this.#handedBytes;
    } else {
      this.#handedBytes += bytes.length;
      this.#budget.bytes += bytes.length;
    }
    return false;
  }

  #keep(bytes: Uint8Array): void {
    this.#pieces.push(bytes);
    this.#count(bytes.length + PIECE_BYTES);
  }

  #count(bytes: number): void {
    this.#waitingBytes += bytes;
    this.#budget.bytes += bytes;
  }
}
