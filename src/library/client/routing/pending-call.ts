/**
 * One request of a call, from its start in the call queue to its final response, through all redirects and failovers.
 */

import type { Call, Request, Result, RpcResponse } from '../../../cluster/rpc/messages/calls.js';
import type { Witness } from '../../../cluster/rpc/messages/kv.js';
import { type Caller, WORST_DRIFT } from '../../../cluster/rpc/net/caller.js';
import type { PendingRequest, ClientConnection } from '../../../cluster/rpc/net/client-connection.js';
import { costOf, isReadWork, sizeOfOperations } from '../../../cluster/rpc/request-cost.js';
import type { CallContext } from './call-context.js';
import type { CongestionWindow, WindowEntry } from './congestion-window.js';

/** The queue that owns a call and decides what happens after each attempt. */
export interface PendingCallHost {
  readonly clientId: number;
  nowMs(): number;
  /** See `Nodes.witnessOf`. */
  witnessOf(regionId: number): Witness | undefined;
  onResponse(pending: PendingCall, answer: RpcResponse): void;
  onConnectionLost(pending: PendingCall, reason: Error): void;
}

/** The fields that the caller provides to start a call. */
export type CallPlan = Pick<PendingCall, 'context' | 'call' | 'bytes' | 'regionId'> &
  Partial<Pick<PendingCall, 'clocks' | 'rangeVersion'>>;

const ignore = (): void => undefined;
const NO_CALL: Call = { kind: 'status' };

export class PendingCall implements PendingRequest, WindowEntry {
  call: Call;
  readonly context: CallContext;
  readonly bytes: number;
  /** The work that the call means for a store. */
  readonly cost: number;
  /** The target region. It is 0 if the call concerns no region, or if the store finds the region of the first key. */
  readonly regionId: number;
  /** The epoch version that the region must have, or 0 for any. */
  readonly rangeVersion: number;
  /**
   * The deadline of the context, or the queue's timeout if that ends earlier. Like all times here, it is on the
   * monotonic clock.
   */
  deadlineMs: number;
  /** For the start of a watch: the time of each node's clock when the watch began. */
  readonly clocks: ReadonlyMap<Caller, number> | undefined;
  resolve: (result: Result) => void;
  reject: (error: Error) => void;
  readonly #host: PendingCallHost;
  /**
   * The connection of the attempt in flight. `attemptId` identifies the attempt on that connection, so that it can be
   * cancelled.
   */
  connection: ClientConnection | undefined = undefined;
  attemptId = 0;
  /** True once the request of the current attempt has been sent. */
  isSent = false;
  /** The congestion window in which the current attempt takes room. */
  window: CongestionWindow | undefined = undefined;
  enteredWindowMs: number | undefined = undefined;
  /** The number of failed attempts, which determines the backoff. */
  failures = 0;
  /** The number of redirects to another leader since the last backoff. */
  hops = 0;
  /** The earliest time of the next attempt, or 0 if there has been no backoff. */
  retryMs = 0;
  lastFailure: Error | undefined = undefined;
  /** True while the request waits in the queue of its region. */
  isQueued = false;
  /** True while the request holds a running slot. */
  hasSlot = false;
  isSettled = false;

  constructor(
    host: PendingCallHost,
    what: CallPlan,
    resolve: (result: Result) => void,
    reject: (error: Error) => void,
  ) {
    this.call = what.call;
    this.context = what.context;
    this.bytes = what.bytes;
    this.cost = costOf(what.call, what.call.kind === 'prewrite' ? sizeOfOperations(what.call.operations) : what.bytes);
    this.regionId = what.regionId;
    this.rangeVersion = what.rangeVersion ?? 0;
    this.deadlineMs = what.context.deadlineMs;
    this.clocks = what.clocks;
    this.resolve = resolve;
    this.reject = reject;
    this.#host = host;
  }

  get isRead(): boolean {
    return isReadWork(this.call);
  }

  /**
   * Delivers the result of a settled call, and lets go of its payload. V8 keeps the outgrown tables of a Set or Map
   * linked to each other until the next full collection, so all that a former member refers to would be promoted to the
   * old generation.
   */
  succeed(result: Result): void {
    this.resolve(result);
    this.call = NO_CALL;
    this.resolve = this.reject = ignore;
  }

  leaveWindow(): void {
    this.window?.release(this);
    this.window = undefined;
  }

  /**
   * True if the request continues work that has begun: it is a retry, or the commit of a transaction that has read. The
   * value does not change while the request is queued.
   */
  get isUrgent(): boolean {
    const { call } = this;
    return (
      this.context.hasWaited || this.context.isInDoubt || ('unchanged' in call && (call.unchanged?.length ?? 0) > 0)
    );
  }

  /**
   * True if any replica may serve this attempt. That holds for the first attempt of a read of the past; retries go to
   * the leader.
   */
  get allowsAnyReplica(): boolean {
    const { call } = this;
    const isPast = (call.kind === 'get' || call.kind === 'scan') && call.at?.version === 0;
    return isPast && this.hops + this.failures === 0;
  }

  request(caller: Caller): Request {
    const nowMs = this.#host.nowMs();
    this.isSent = true;
    // Attempts that certainly had no effect need no deduplication, so the write counts as new unless one is in doubt.
    const { context } = this;
    if (!context.isInDoubt) context.firstSentMs = nowMs;
    const command = {
      client: this.#host.clientId,
      number: context.number,
      // If this time were too late, a store that has evicted the id would apply the write a second time.
      sentMs: caller.nodeClockAt(context.firstSentMs, WORST_DRIFT),
      isRepeated: context.isInDoubt,
      predecessors: context.predecessors?.map(({ number }) => number),
    };
    return {
      leftMs: this.deadlineMs - nowMs,
      regionId: this.regionId,
      rangeVersion: this.rangeVersion,
      term: 0,
      requestId: context.number > 0 ? command : undefined,
      call: this.#callFor(caller),
    };
  }

  /**
   * Returns the call of this attempt. A get has the current report of the local witness, which is thus later than the
   * start of the get and than its timestamp. The start time of a watch is converted to the clock of the receiving node.
   */
  #callFor(caller: Caller): Call {
    const { call } = this;
    const witness = call.kind === 'get' ? this.#host.witnessOf(this.regionId) : undefined;
    if (call.kind === 'get' && witness !== undefined) return { witness, ...call };
    if (call.kind !== 'changes' || call.after !== undefined) return call;
    return { ...call, sinceMs: this.clocks?.get(caller) ?? caller.nodeClockAt(call.sinceMs) };
  }

  onResponse(response: RpcResponse): void {
    this.#host.onResponse(this, response);
  }

  onConnectionLost(reason: Error): void {
    this.#host.onConnectionLost(this, reason);
  }
}
