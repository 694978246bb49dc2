/** A client's connection to one node. It multiplexes requests by id, and responses may arrive in any order. */

import type { Clock, Env, ListenAddress } from '../../../base/env.js';
import { KIND_RESPONSE, KIND_CANCEL, protocolViolation } from '../format.js';
import type { Request, RpcResponse } from '../messages/calls.js';
import type { FieldReader } from '../messages/field-reader.js';
import { writeRequest } from '../messages/request-codec.js';
import { readResponse } from '../messages/response-codec.js';
import { type Caller, type CallerHost, type CallerIdentity, openCaller } from './caller.js';
import type { FrameWriter } from './frame-writer.js';
import type { TurnOutbox } from './turn-outbox.js';

/** A pending request. Unless it is cancelled, exactly one of the two callbacks is called, once. */
export interface PendingRequest {
  /** Builds the request at the time when it is sent, so that its timeout and clock fields are current. */
  request(caller: Caller): Request;
  onResponse(answer: RpcResponse): void;
  /** The connection was lost. The node may have executed the request, or may still execute it. */
  onConnectionLost(reason: Error): void;
}

export class ClientConnection implements CallerHost {
  #caller: Caller | undefined = undefined;
  /**
   * The pending requests by id. A cancelled request keeps its id, with the value undefined, until its response arrives.
   */
  readonly #pending = new Map<number, PendingRequest | undefined>();
  #unsent: number[] = [];
  #cancelled: number[] = [];
  #lastId = 0;
  readonly #clock: Clock;
  #waitingSinceMs = 0;
  readonly #onGone: (connection: ClientConnection, reason: Error) => void;

  private constructor(clock: Clock, onGone: (connection: ClientConnection, reason: Error) => void) {
    this.#clock = clock;
    this.#onGone = onGone;
  }

  /**
   * Opens a connection. `onGone` is called once when it closes, after the pending requests have failed. @throws as
   * openCaller
   */
  static async open(
    env: Env,
    outbox: TurnOutbox,
    address: ListenAddress,
    identity: CallerIdentity,
    onGone: (connection: ClientConnection, reason: Error) => void,
  ): Promise<ClientConnection> {
    const connection = new ClientConnection(env.clock, onGone);
    connection.#caller = await openCaller(env, outbox, address, identity, connection);
    return connection;
  }

  get caller(): Caller {
    return this.#caller as Caller;
  }

  get isOpen(): boolean {
    return !this.caller.channel.isClosed;
  }

  get isWaiting(): boolean {
    return this.#pending.size > 0;
  }

  /** Returns how long requests have been pending without any data from the node, or 0 if none is pending. */
  silenceMs(nowMs: number): number {
    if (!this.isWaiting) return 0;
    return nowMs - Math.max(this.caller.channel.receivedMs, this.#waitingSinceMs);
  }

  /** Queues a request, and returns its id for `cancel`. Requires an open connection. */
  send(pending: PendingRequest): number {
    if (this.#pending.size === 0) this.#waitingSinceMs = this.#clock.monotonicMs();
    const id = ++this.#lastId;
    this.#pending.set(id, pending);
    this.#unsent.push(id);
    this.caller.scheduleFlush();
    return id;
  }

  /** Tells the node that the caller has stopped waiting. The node may execute the request anyway. */
  cancel(id: number): void {
    if (this.#pending.get(id) === undefined || !this.isOpen) return;
    this.#pending.set(id, undefined);
    this.#cancelled.push(id);
    this.caller.scheduleFlush();
  }

  compose(writer: FrameWriter): void {
    const unsent = this.#unsent;
    this.#unsent = [];
    for (const id of unsent) {
      const pending = this.#pending.get(id);
      if (pending === undefined) this.#pending.delete(id);
      else writeRequest(writer, id, this.#requestOf(pending), this.caller.node.version);
    }
    for (const id of this.#cancelled.splice(0)) {
      if (!this.#pending.has(id)) continue;
      writer.begin(KIND_CANCEL);
      writer.varint(id);
      writer.end();
    }
  }

  #requestOf(pending: PendingRequest): Request {
    const request = pending.request(this.caller);
    const { restoreRun } = this.caller;
    return restoreRun === undefined ? request : { ...request, restoreRun };
  }

  receive(kind: number, fields: FieldReader): void {
    if (kind !== KIND_RESPONSE) throw protocolViolation('a message of an unknown kind');
    const id = fields.read();
    const response = readResponse(fields);
    fields.finish();
    if (!this.#pending.has(id)) throw protocolViolation('a response to an unknown request');
    this.caller.recordClock(response.clockMs);
    const pending = this.#pending.get(id);
    this.#pending.delete(id);
    pending?.onResponse(response);
  }

  onClosed(reason: Error): void {
    const requests = [...this.#pending.values()];
    this.#pending.clear();
    for (const pending of requests) pending?.onConnectionLost(reason);
    this.#onGone(this, reason);
  }
}
