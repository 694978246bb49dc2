/**
 * A request to PD, which is retried until a member responds or the timeout passes. Every such request is safe to
 * repeat: a lost response at most wastes some timestamps or ids.
 */

import type { Timer } from '../../../base/env.js';
import type { Call, Request, Result, RpcResponse } from '../../rpc/messages/calls.js';
import type { PendingRequest } from '../../rpc/net/client-connection.js';
import type { PdConnection } from './pd-connection.js';
import type { WitnessQuestion } from './witness.js';

/** Receives the outcome of each attempt, and decides whether and where to retry. */
export interface PdRequestHost {
  answered(request: PdRequest, answer: RpcResponse): void;
  unanswered(request: PdRequest, reason: Error): void;
}

export abstract class PdRequest implements PendingRequest {
  readonly #host: PdRequestHost;
  /** The connection of the current attempt. `askedMs` is when that attempt was sent, in monotonic milliseconds. */
  connection: PdConnection | undefined = undefined;
  askedMs = 0;
  attempts = 0;
  /** The number of redirects that were followed without a pause. */
  hops = 0;
  timer: Timer | undefined = undefined;
  isSettled = false;
  lastFailure: Error | undefined = undefined;

  constructor(host: PdRequestHost) {
    this.#host = host;
  }

  /** Builds the call for an attempt, at the time when it is sent. */
  protected abstract call(): Call;
  abstract resolve(result: Result): void;
  abstract reject(reason: Error): void;

  request(): Request {
    const call = this.call();
    return { leftMs: 1000, regionId: 0, rangeVersion: 0, term: 0, requestId: undefined, call };
  }

  onResponse(response: RpcResponse): void {
    this.#host.answered(this, response);
  }

  onConnectionLost(reason: Error): void {
    this.#host.unanswered(this, reason);
  }
}

/** A request with a single caller. */
export class SingleRequest extends PdRequest {
  /** Builds the call for each attempt. */
  readonly #call: () => Call;
  readonly resolve: (result: Result) => void;
  readonly reject: (reason: Error) => void;

  constructor(
    host: PdRequestHost,
    call: () => Call,
    resolve: (result: Result) => void,
    reject: (reason: Error) => void,
  ) {
    super(host);
    this.#call = call;
    this.resolve = resolve;
    this.reject = reject;
  }

  protected override call(): Call {
    return this.#call();
  }
}

interface Waiter {
  readonly count: number;
  readonly above: number;
  readonly resolve: (first: number) => void;
  readonly reject: (reason: Error) => void;
}

/** A timestamp request that combines all callers who arrive before it is sent. */
export class TimestampRequest extends PdRequest {
  readonly waiters: Waiter[] = [];
  count = 0;
  #above = 0;
  /**
   * True once the request or the question to its witness has been sent. Later callers need a new request, because PD
   * may have served or confirmed this one before they arrived.
   */
  isSent = false;
  /** Only the first attempt has a witness. */
  witness: WitnessQuestion | undefined = undefined;

  add(waiter: Waiter): void {
    this.waiters.push(waiter);
    this.count += waiter.count;
    this.#above = Math.max(this.#above, waiter.above);
  }

  protected override call(): Call {
    this.isSent = true;
    const witness = this.attempts === 1 ? this.witness?.storeId : undefined;
    return { kind: 'timestamp', count: this.count, above: this.#above, oldest: 0, witness };
  }

  override resolve(result: Result): void {
    let next = result.kind === 'numbers' ? result.first : 0;
    for (const { count, resolve } of this.waiters) {
      resolve(next);
      next += count;
    }
  }

  override reject(reason: Error): void {
    for (const { reject } of this.waiters) reject(reason);
  }
}
