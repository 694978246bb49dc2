/**
 * Replies on their way to one client. What the socket has no room for waits here and follows as the client reads, so that
 * a client may send all its commands before it reads the first reply, as many libraries do with a pipeline.
 *
 * All clients of a gateway share the memory for it (OutputBudget). When it is used up, those that hold more than their
 * free part must read before they are served again; the others notice nothing. Who has not said who he is gets the free part.
 */
import type { Connection } from '../../base/env.js';
import { GIB, KIB, MIB } from '../../base/limits.js';
import type { ByteSink } from '../protocol/resp-writer.js';

/** For all clients, bytes, where the machine has plenty. */
export const OUTPUT_BYTES_MAX = GIB;
/** Not taken by the client: it is cut off. */
export const UNREAD_BYTES_MAX = 2 * GIB;
/** A client that must read before it is served again, and reads nothing for so long, is cut off. */
export const UNREAD_MS_MAX = 60_000;
/** A client may always hold so much. */
const OUTPUT_BYTES_FREE = 64 * KIB;
/** Handed to the socket at once. It takes all of it before it takes more: this is how progress is seen. */
const HANDED_BYTES = MIB;
/** What a piece takes beside its bytes, about. */
const PIECE_BYTES = 128;

const NOTHING = new Uint8Array(0);

/** Memory that the replies of all clients take while nobody reads them. */
export class OutputBudget {
  readonly bytesMax: number;
  bytes: number;

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
    this.bytes = 0;
  }
}

export class ClientOutput implements ByteSink {
  readonly #connection: Connection;
  readonly #budget: OutputBudget;
  /** Those before #first were handed on. */
  #pieces: Uint8Array[];
  #first: number;
  /** Of the pieces, with what they take beside. */
  #waitingBytes: number;
  /** With the socket, which has said that it is enough; 0: it has not. */
  #handedBytes: number;

  constructor(connection: Connection, budget: OutputBudget) {
    this.#connection = connection;
    this.#budget = budget;
    this.#pieces = [];
    this.#first = 0;
    this.#waitingBytes = 0;
    this.#handedBytes = 0;
  }

  /** Not taken by the system yet. */
  get bufferedBytes(): number {
    return this.#connection.bufferedBytes + this.#waitingBytes;
  }

  /** Everything is with the socket, which sends it before it ends. */
  get isHandedOver(): boolean {
    return this.#waitingBytes === 0;
  }

  /** Must the client read before it is served again? `isStranger`: it has not said who it is. */
  isTooMuch(isStranger: boolean): boolean {
    const own = this.#waitingBytes + this.#handedBytes;
    return own > OUTPUT_BYTES_FREE && (isStranger || this.#budget.bytes > this.#budget.bytesMax);
  }

  /** False: it waits, or the socket has enough. */
  write(bytes: Uint8Array): boolean {
    if (this.#waitingBytes === 0 && this.#handedBytes === 0) {
      if (bytes.length <= HANDED_BYTES) return this.#hand(bytes);
      let at = 0;
      while (at < bytes.length && this.#hand(bytes.subarray(at, at + HANDED_BYTES))) {
        at += HANDED_BYTES;
      }
      // The part that found no room is with the socket.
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

  /** The socket has taken what it had: more follows. */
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

  /** The client is gone. */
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
    this.#pieces[this.#first++] = NOTHING;
    this.#count(-piece.length - PIECE_BYTES);
    this.#hand(piece);
  }

  /** False when the socket has enough: then it tells when it has taken it. */
  #hand(bytes: Uint8Array): boolean {
    const connection = this.#connection;
    const hasRoom = connection.write(bytes);
    if (this.#handedBytes === 0) {
      // A long piece may be gone at once all the same.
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
