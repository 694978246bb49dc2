/** The state of an unsettled call: its request, the request id of a write, and the results of its earlier attempts. */
import { NokvError, TimeoutError } from '../../base/errors.js';
import { oneStatement } from '../../base/text/one-statement.js';
import {
  type Call,
  type Failure,
  OUT_OF_ORDER,
  type Request,
  type Result,
  type RpcResponse,
} from '../../rpc/messages/calls.js';
import { type Caller, WORST_DRIFT } from '../../rpc/net/caller.js';
import type { PendingRequest, ClientConnection } from '../../rpc/net/client-connection.js';
import { costOf, sizeOfOperations } from '../../rpc/request-cost.js';
import type { EvaluationTime } from './evaluation-time.js';

/** The queue that owns a call and decides what happens after each attempt. */
export interface CallOwner {
  readonly clientId: number;
  nowMs(): number;
  onResponse(pending: PendingCall, answer: RpcResponse): void;
  onConnectionLost(pending: PendingCall, reason: Error): void;
}

export const isOutOfOrderFailure = ({ details }: Pick<Failure | NokvError, 'details'>): boolean =>
  details['reason'] === OUT_OF_ORDER.details['reason'];

/** True if a write has had no effect because one of its predecessors must go first. write-order.ts then sends it again. */
export const isOutOfOrder = (error: unknown): boolean =>
  error instanceof NokvError && isOutOfOrderFailure(error);

/** The state that all attempts of one write share, whichever nodes and regions they are sent to. */
export class WriteAttempts {
  /** The sequence number that forms the request id together with the client id. It is 0 until the write is first started. */
  number = 0;
  /** The monotonic time of the earliest attempt that may still take effect. */
  firstSentMs = 0;
  /** True if an earlier attempt may have been applied, or may still be applied. */
  isInDoubt = false;
  /** A timestamp from PD that no two-phase commit has used as its startTs yet, or 0. */
  unusedTs = 0;
  /** The age of the time from which the relative TTLs of the write count, unless the leader chooses that time. */
  evaluation: EvaluationTime | undefined = undefined;
  /** The sequence numbers of the unfinished writes that must take effect before this one, if there are any (write-order.ts). */
  predecessors: readonly number[] | undefined = undefined;
  /** Called whenever the write has entered the call queue as a single request. */
  onQueued: (() => void) | undefined = undefined;

  /** Only a single request can name its predecessors. @throws the refusal that `isOutOfOrder` recognizes, if the write has any */
  checkNoPredecessors(): void {
    const { message, details } = OUT_OF_ORDER;
    if (this.predecessors !== undefined) throw new NokvError('NOKV_REFUSED', message, { details });
  }

  /**
   * Returns the error to report to the caller. Once an attempt is in doubt, no later failure proves that nothing was written. The
   * error is then always a timeout with outcome `unknown`. The refusal is not attached as its cause, because `hasCode` could find
   * a conflict there, and callers respond to a conflict by running the write again.
   */
  failure(error: unknown): unknown {
    if (!this.isInDoubt || !(error instanceof NokvError) || isOutOfOrder(error)) return error;
    if (error.outcome === 'unknown' && error.code === 'NOKV_TIMEOUT') return error;
    const message = `${oneStatement(error.message)}; the write may or may not have been applied`;
    return new TimeoutError(message, { outcome: 'unknown' });
  }
}

/** The fields that the caller provides to start a call. */
export type CallPlan = Pick<
  PendingCall,
  'call' | 'name' | 'write' | 'bytes' | 'regionId' | 'deadlineMs'
> &
  Partial<Pick<PendingCall, 'clocks' | 'rangeVersion'>>;

const ignore = (): void => undefined;
const NO_CALL: Call = { kind: 'status' };
const NO_WRITE = new WriteAttempts();

export class PendingCall implements PendingRequest {
  call: Call;
  /** The operation's name in error messages, such as "put". */
  readonly name: string;
  /** The request id and state of a write. For other calls its number is 0. */
  write: WriteAttempts;
  readonly bytes: number;
  /** The work that the call means for a store. */
  readonly cost: number;
  /** The target region. It is 0 if the call concerns no region, or if the store finds the region of the first key. */
  readonly regionId: number;
  /** The epoch version that the region must have, or 0 for any. */
  readonly rangeVersion: number;
  /** The deadline. Like all times in this class, it is on the monotonic clock. */
  deadlineMs: number;
  /** For the start of a watch: the time of each node's clock when the watch began. */
  readonly clocks: ReadonlyMap<Caller, number> | undefined;
  resolve: (result: Result) => void;
  reject: (error: Error) => void;
  readonly #owner: CallOwner;
  /** The connection of the attempt in flight. `attemptId` identifies the attempt on that connection, so that it can be cancelled. */
  connection: ClientConnection | undefined = undefined;
  attemptId = 0;
  /** True once the request of the current attempt has been sent. */
  isSent = false;
  /** When the current attempt entered the congestion window of its connection, or undefined if it takes no room there. */
  enteredWindowMs: number | undefined = undefined;
  /** The number of failed attempts, which determines the backoff. */
  failures = 0;
  /** The number of redirects to another leader since the last backoff. */
  hops = 0;
  /** The earliest time of the next attempt, or 0 if there has been no backoff. */
  retryMs = 0;
  lastFailure: Error | undefined = undefined;
  /** True once the call has left the waiting queue and holds a running slot. */
  hasRun = false;
  isSettled = false;

  constructor(
    owner: CallOwner,
    what: CallPlan,
    resolve: (result: Result) => void,
    reject: (error: Error) => void,
  ) {
    this.call = what.call;
    this.name = what.name;
    this.write = what.write;
    this.bytes = what.bytes;
    this.cost = costOf(
      what.call,
      what.call.kind === 'lock' ? sizeOfOperations(what.call.operations) : what.bytes,
    );
    this.regionId = what.regionId;
    this.rangeVersion = what.rangeVersion ?? 0;
    this.deadlineMs = what.deadlineMs;
    this.clocks = what.clocks;
    this.resolve = resolve;
    this.reject = reject;
    this.#owner = owner;
  }

  /**
   * Delivers the result of a settled call, and lets go of its payload. V8 keeps the outgrown tables of a Set or Map linked to each other
   * until the next full collection, so all that a former member refers to would be promoted to the old generation.
   */
  succeed(result: Result): void {
    this.resolve(result);
    this.call = NO_CALL;
    this.write = NO_WRITE;
    this.resolve = this.reject = ignore;
  }

  /** True if the call continues work that has begun: it is a retry, or the commit of a transaction that has read. */
  get isUrgent(): boolean {
    const { call } = this;
    return (
      this.failures > 0 ||
      this.write.isInDoubt ||
      ('unchanged' in call && (call.unchanged?.length ?? 0) > 0)
    );
  }

  /** True if any replica may serve this attempt. That holds for the first attempt of a read of the past; retries go to the leader. */
  get allowsAnyReplica(): boolean {
    const { call } = this;
    const isPast = (call.kind === 'get' || call.kind === 'scan') && call.at?.version === 0;
    return isPast && this.hops + this.failures === 0;
  }

  request(caller: Caller): Request {
    const nowMs = this.#owner.nowMs();
    this.isSent = true;
    // Attempts that certainly had no effect need no deduplication, so the write counts as new unless one is in doubt.
    const { write } = this;
    if (!write.isInDoubt) write.firstSentMs = nowMs;
    const command = {
      client: this.#owner.clientId,
      number: write.number,
      // If this time were too late, a store that has evicted the id would apply the write a second time.
      sentMs: caller.nodeClockAt(write.firstSentMs, WORST_DRIFT),
      isRepeated: write.isInDoubt,
      predecessors: write.predecessors,
    };
    return {
      leftMs: this.deadlineMs - nowMs,
      regionId: this.regionId,
      rangeVersion: this.rangeVersion,
      term: 0,
      requestId: write.number > 0 ? command : undefined,
      call: this.#callFor(caller),
    };
  }

  /** Returns the call with the start time of a watch converted to the clock of the receiving node. */
  #callFor(caller: Caller): Call {
    const { call } = this;
    if (call.kind !== 'changes' || call.after !== undefined) return call;
    return { ...call, sinceMs: this.clocks?.get(caller) ?? caller.nodeClockAt(call.sinceMs) };
  }

  onResponse(response: RpcResponse): void {
    this.#owner.onResponse(this, response);
  }

  onConnectionLost(reason: Error): void {
    this.#owner.onConnectionLost(this, reason);
  }
}
