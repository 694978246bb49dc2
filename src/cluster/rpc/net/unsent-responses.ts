/**
 * Counts the responses that a connection has not sent yet. A small request can have a large response, so the store asks
 * for room before it reads rows. Otherwise a client that reads slowly, or not at all, would fill the memory of the
 * node.
 */

import type { Connection } from '../../../base/env.js';
import { KIB, MIB } from '../../../base/limits.js';
import type { ResponseRoom, Result } from '../messages/calls.js';
import { sizeOfResult } from '../request-cost.js';

const CONNECTION_BYTES_MAX = 64 * MIB;
/**
 * A connection with at most this many unsent bytes is served even when the others have used up the budget of the node.
 */
const FREE_BYTES = 64 * KIB;
/** The heap that the objects of a row take until the response is encoded. */
const ROW_BYTES = 256;

/** The unsent responses of all connections of a node. */
export interface ResponseBudget {
  readonly bytesMax: number;
  bytes: number;
}

export class UnsentResponses implements ResponseRoom {
  readonly #connection: Pick<Connection, 'bufferedBytes'>;
  readonly #budget: ResponseBudget;
  readonly #bytesMax: number;
  /** The size of the results that have not been handed to the socket yet. */
  #resultBytes = 0;
  /** This connection's part of `#budget.bytes`. */
  #countedBytes = 0;
  #isClosed = false;

  constructor(connection: Pick<Connection, 'bufferedBytes'>, budget: ResponseBudget) {
    this.#connection = connection;
    this.#budget = budget;
    this.#bytesMax = Math.min(CONNECTION_BYTES_MAX, budget.bytesMax / 4);
  }

  get isFull(): boolean {
    const bytes = this.recount();
    return bytes > FREE_BYTES && (bytes > this.#bytesMax || this.#budget.bytes > this.#budget.bytesMax);
  }

  add(result: Result): void {
    this.#resultBytes += sizeOfResult(result, ROW_BYTES);
    this.recount();
  }

  /** All results so far are being handed to the socket, which counts them from now on. */
  onEncoded(): void {
    this.#resultBytes = 0;
  }

  /** Brings the budget up to date with what the socket has sent, and returns the unsent bytes. */
  recount(): number {
    const bytes = this.#isClosed ? 0 : this.#resultBytes + this.#connection.bufferedBytes;
    this.#budget.bytes += bytes - this.#countedBytes;
    this.#countedBytes = bytes;
    return bytes;
  }

  close(): void {
    this.#isClosed = true;
    this.recount();
  }
}
