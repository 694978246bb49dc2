/**
 * A connected member, as the owner sees it: the requests that it has open, and the responses to them. The owner stops
 * reading from a member whose requests take too much memory, or that does not read its responses.
 */

import type { ByteWriter } from '../../../base/bytes/byte-writer.js';
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { Connection } from '../../../base/env.js';
import { Fifo } from '../../../base/fifo.js';
import { MIB } from '../../../base/limits.js';
import type { BatchOperation } from '../../../engine/batch.js';
import type { Channel } from '../channel.js';
import {
  type Conflict,
  KIND_FAILURE,
  KIND_RESULT,
  REQUEST_BYTES_MAX,
  REQUEST_ITEMS_MAX,
  violation,
  writeConflict,
  writeFailure,
} from '../protocol.js';
import { receiptPrefixOf } from '../receipts.js';

/** The estimated memory of a request beside its bytes, and of each decoded operation, key or range in it. */
const REQUEST_BYTES = 512;
const ITEM_BYTES = 384;
const PAUSE_BYTES = 32 * MIB;
/** The limit that also holds during a grant. It leaves room for one request of the largest size. */
const OPEN_BYTES_MAX = 2 * PAUSE_BYTES + REQUEST_BYTES_MAX + ITEM_BYTES * REQUEST_ITEMS_MAX;

/** An open request. */
export interface OpenRequest {
  readonly id: number;
  /** Its estimated memory. */
  readonly bytes: number;
}

/** A request that waits for its place in the member's order. */
export interface Step {
  /** Returns false if the step has to wait for a reservation. */
  run(): boolean;
}

export class ConnectedMember {
  readonly channel: Channel;
  readonly memberId: string;
  readonly sinceMs: number;
  /** The protocol version of this connection. */
  readonly version: number;
  readonly ordered = new Fifo<Step>();
  urgent: Step[] = [];
  /** The id of the last ordered write that was evaluated. */
  lastOrdered = 0;
  /** The receipts of refused writes, by slot. The next write stores them. */
  readonly refusals = new Map<number, BatchOperation>();
  readonly #connection: Connection;
  readonly #receiptKeys: Uint8Array[] = [];
  #openBytes = 0;
  /** The member's grants that have begun and not ended. */
  #grants = 0;
  #isPaused = false;

  constructor(channel: Channel, connection: Connection, memberId: string, sinceMs: number, version: number) {
    this.version = version;
    this.channel = channel;
    this.#connection = connection;
    this.memberId = memberId;
    this.sinceMs = sinceMs;
  }

  get isClosed(): boolean {
    return this.channel.isClosed;
  }

  receiptKey(slot: number): Uint8Array {
    return (this.#receiptKeys[slot] ??= Buffer.from(receiptPrefixOf(this.memberId) + slot.toString(36)));
  }

  /** Accounts for a request until it is answered. @throws NokvError NOKV_REFUSED if the member exceeds its limits */
  open(id: number, messageBytes: number, items: number): OpenRequest {
    const openRequest = { id, bytes: REQUEST_BYTES + messageBytes + ITEM_BYTES * items };
    this.#charge(openRequest.bytes);
    if (this.#openBytes > OPEN_BYTES_MAX) throw violation('too many open requests');
    return openRequest;
  }

  /** Accounts for a grant, which takes `bytes` of memory, until `endGrant`. */
  beginGrant(bytes: number): void {
    this.#grants++;
    this.#charge(bytes);
  }

  endGrant(bytes: number): void {
    this.#grants--;
    this.#charge(-bytes);
  }

  /** Adds to the memory that the member takes, or subtracts from it. */
  #charge(bytes: number): void {
    this.#openBytes += bytes;
    this.regulate();
  }

  regulate(): void {
    // The commit that ends a grant must get through, or the grant would stall other writes for its whole lease and
    // protect nothing.
    const isFull = this.#openBytes > PAUSE_BYTES && this.#grants === 0;
    const mustPause = isFull || this.channel.isCongested;
    if (mustPause === this.#isPaused) return;
    this.#isPaused = mustPause;
    if (mustPause) this.#connection.pause();
    else this.#connection.resume();
  }

  succeed({ id, bytes }: OpenRequest, seq = 0, value: Uint8Array = EMPTY_BYTES): void {
    const writer = this.channel.begin(KIND_RESULT);
    writer.varint(id);
    writer.varint(seq);
    writer.sized(value);
    this.#charge(-bytes);
  }

  fail(openRequest: OpenRequest, error: unknown): void {
    writeFailure(this.#beginFailure(openRequest, false), error);
  }

  /** With `hasGrant`, the member now holds a reservation that has the id of the request. */
  failWithConflict(openRequest: OpenRequest, conflict: Conflict, hasGrant: boolean): void {
    writeConflict(this.#beginFailure(openRequest, hasGrant), conflict);
  }

  #beginFailure({ id, bytes }: OpenRequest, hasGrant: boolean): ByteWriter {
    this.#charge(-bytes);
    const writer = this.channel.begin(KIND_FAILURE);
    writer.varint(id);
    writer.bool(hasGrant);
    return writer;
  }
}
