/**
 * The context of one call of a client. Every layer passes it on, from the order of writes down to the connection, so a
 * call has one deadline, one age, one request id and one record of whether it may have taken effect.
 *
 *   State       The call waits for                     In                         Next state
 *   ordered     earlier writes of its keys             write/write-order.ts       running, settled
 *   running     routes, a timestamp or its own steps   any layer                  any state
 *   queued      room to send to its region             send-queues.ts             sent, backoff, running
 *   sent        the response to a request              call-queue.ts              sent, queued, backoff, running
 *   backoff     the time of a retry, or a connection   call-queue.ts, `wait`      sent, queued, backoff, running
 *   contending  a grant in the leaders' queues         write/contended-writes.ts  running
 *   settled     nothing: its caller has the result     write/write-order.ts
 *
 * A context has at most one request at a time. Whatever else a call sends, such as a prewrite or the status check of a
 * lock, runs in a `step`. A step shares the call's deadline and age, but neither its request id nor its doubt. The call
 * stays `running` meanwhile. Only the plain writes of an application reach `ordered` and `settled`. Other calls end in
 * `running`.
 */

import { assert, checksInvariants } from '../../../base/assert.js';
import type { Env } from '../../../base/env.js';
import { NokvError, TimeoutError } from '../../../base/errors.js';
import { settleLayout } from '../../../base/object-layout.js';
import { causeClause, oneStatement } from '../../../base/text/one-statement.js';
import { backoffMs } from '../../../base/time/backoff.js';
import { type Failure, OUT_OF_ORDER } from '../../../cluster/rpc/messages/calls.js';
import type { EvaluationTime } from './evaluation-time.js';
import type { Frontier } from './frontier.js';

export type CallState = 'ordered' | 'running' | 'queued' | 'sent' | 'backoff' | 'contending' | 'settled';

const NEXT_STATES: Readonly<Record<CallState, readonly CallState[]>> = {
  ordered: ['running', 'settled'],
  running: ['ordered', 'running', 'queued', 'sent', 'backoff', 'contending', 'settled'],
  queued: ['sent', 'backoff', 'running'],
  sent: ['sent', 'queued', 'backoff', 'running'],
  backoff: ['sent', 'queued', 'backoff', 'running'],
  contending: ['running'],
  settled: [],
};

/**
 * The priority of a write in its client.
 *
 * - `ordinary`: admission control may refuse the write.
 * - `exempt`: the write is never refused, because other calls wait for it. It keeps its order, since the release of a
 *   lock must follow the acquisition that it undoes.
 * - `renewal`: the write is exempt, and also passes the earlier writes of its key, because it changes only the expiry
 *   of a lock.
 *
 * A single request bypasses flow control by the rule that the nodes apply too, which is `isKeepAlive` in
 * rpc/request-cost.ts.
 */
export type Priority = 'ordinary' | 'exempt' | 'renewal';

export type ContextEnv = Pick<Env, 'clock' | 'simulation'>;

/** The pauses between the attempts of a call double within these bounds. */
const PAUSE_MS_MIN = 2;
const PAUSE_MS_MAX = 50;

/**
 * The refusal of a write that has had no effect, because one of its predecessors must go first. write-order.ts sends it
 * again.
 */
export const OVERTAKING = new NokvError('NOKV_REFUSED', OUT_OF_ORDER.message, {
  details: OUT_OF_ORDER.details,
});

export const isOutOfOrderFailure = ({ details }: Pick<Failure | NokvError, 'details'>): boolean =>
  details['reason'] === OUT_OF_ORDER.details['reason'];

/** True for `OVERTAKING`, and for the same refusal by a leader. */
export const isOutOfOrder = (error: unknown): boolean => error instanceof NokvError && isOutOfOrderFailure(error);

/**
 * The error of a cancelled request. It is a timeout, so a call that shares a lock resolution with the cancelled one
 * goes on by itself.
 */
export const CANCELLED = new TimeoutError('Cannot finish a request: it was cancelled', {
  outcome: 'none',
});

/**
 * Ends a read whose result is no longer needed. The read shares this object with its steps, which run one after
 * another.
 */
export class Cancellation {
  isCancelled = false;
  /** Ends the latest request, unless it has settled. */
  onCancel: (() => void) | undefined = undefined;

  cancel(): void {
    this.isCancelled = true;
    this.onCancel?.();
  }
}

export class CallContext {
  /** The operation's name in error messages, such as "put". */
  readonly name: string;
  /** When the call began. Like all times in this class, it is on the monotonic clock. */
  readonly sinceMs: number;
  deadlineMs: number;
  priority: Priority = 'ordinary';
  /**
   * True if admission control has accepted the call, so that no queue refuses it on arrival. The call's steps do not
   * inherit this.
   */
  isAdmitted = false;
  /**
   * The sequence number that forms the request id together with the client id. It is 0 until a write is first queued,
   * and then fixed.
   */
  number = 0;
  /** The time of the earliest attempt that may still take effect. */
  firstSentMs = 0;
  /** True if an earlier attempt may have been applied, or may still be applied. It never becomes false again. */
  isInDoubt = false;
  /** A timestamp from PD that no two-phase commit has used as its startTs yet, or 0. */
  unusedTs = 0;
  /** The age of the time from which the relative TTLs of a write count, unless the leader chooses that time. */
  evaluation: EvaluationTime | undefined = undefined;
  /** The unfinished writes that must take effect before this one, if there are any (write/write-order.ts). */
  predecessors: readonly CallContext[] | undefined = undefined;
  /**
   * True from the time at which an ordered write enters the call queue as a single request, until that fails or is
   * bound to.
   */
  isAhead = false;
  /**
   * True once the call has reached the head of its region's queue. If its request is then repeated, is out of order or
   * has a stale route, the next attempt goes ahead of the calls that have not waited yet. Any other end of the request
   * resets this flag. A call that polls for a lock thus queues again, and does not use up the share of other keys.
   */
  hasWaited = false;
  /** Called whenever the call has entered the call queue. */
  onQueued: (() => void) | undefined = undefined;
  /** Set if the call may be cancelled. Its steps inherit this. */
  cancellation: Cancellation | undefined = undefined;
  /** For a write with range deletes: how far the scans of all its attempts have come in each range. */
  frontiers: Frontier[] | undefined = undefined;
  readonly #env: ContextEnv;
  #state: CallState = 'running';
  #pauses = 0;
  /** The values at the last change of the state. They are recorded only if invariants are checked. */
  #checked: Pick<CallContext, 'number' | 'isInDoubt'> | undefined = undefined;

  constructor(env: ContextEnv, name: string, deadlineMs: number, sinceMs = env.clock.monotonicMs()) {
    this.#env = env;
    this.name = name;
    this.deadlineMs = deadlineMs;
    this.sinceMs = sinceMs;
    settleLayout(CallContext, env, name, deadlineMs, sinceMs);
  }

  /** Returns the context of a call that begins now. */
  static begin(env: ContextEnv, name: string, timeoutMs: number): CallContext {
    const nowMs = env.clock.monotonicMs();
    return new CallContext(env, name, nowMs + timeoutMs, nowMs);
  }

  /** Returns the context of another request that this call needs. */
  step(name = this.name, deadlineMs = this.deadlineMs): CallContext {
    const step = new CallContext(this.#env, name, deadlineMs, this.sinceMs);
    step.cancellation = this.cancellation;
    return step;
  }

  get state(): CallState {
    return this.#state;
  }

  enter(state: CallState): void {
    if (checksInvariants(this.#env)) this.#checkInvariants(state);
    this.#state = state;
  }

  #checkInvariants(next: CallState): void {
    const { number, isInDoubt } = this;
    const before = this.#checked ?? this;
    assert(NEXT_STATES[this.#state].includes(next), 'call context: the table allows the state');
    assert(isInDoubt || !before.isInDoubt, 'call context: a call stays in doubt');
    assert(before.number === 0 || before.number === number, 'call context: a write keeps its id');
    this.#checked = { number, isInDoubt };
  }

  get leftMs(): number {
    return this.deadlineMs - this.#env.clock.monotonicMs();
  }

  /** Gives the call `timeoutMs` from now. docs/internals/waiting.md lists the few cases in which that happens. */
  restartTimeout(timeoutMs: number): void {
    this.deadlineMs = this.#env.clock.monotonicMs() + timeoutMs;
  }

  /** True if no further attempt may start. */
  get isOver(): boolean {
    if (this.cancellation?.isCancelled === true) return true;
    return this.leftMs <= 0 || this.#env.simulation?.buggify('deadline at retry') === true;
  }

  /** True if a predecessor waits in a queue, and has not been at its head yet. */
  get followsNewRequest(): boolean {
    return this.predecessors?.some(isNewInQueue) === true;
  }

  /** True if a request that leaves its queue now would reach the leader before that of a predecessor. */
  get wouldOvertake(): boolean {
    return this.predecessors?.some(isBehind) === true;
  }

  /**
   * Allows a retry without a pause. `cause` is the error of the last attempt. @throws the error of `timeout` at the
   * deadline
   */
  mustHaveTime(cause: Error): void {
    if (this.isOver) throw this.timeout(cause);
  }

  /** Returns a TimeoutError with the outcome `none`. For a write in doubt, `failure` corrects that outcome. */
  timeout(cause: Error): TimeoutError {
    const message = `Cannot ${this.name} in time: ${causeClause(cause.message)}`;
    return new TimeoutError(message, { outcome: 'none', cause });
  }

  /**
   * Pauses before a retry, and then checks the deadline. Every retry loop does so. @throws (rejects) the error of
   * `mustHaveTime`
   */
  async wait(cause: Error): Promise<void> {
    this.enter('backoff');
    await this.#env.clock.sleep(backoffMs(++this.#pauses, PAUSE_MS_MIN, PAUSE_MS_MAX));
    this.enter('running');
    this.mustHaveTime(cause);
  }

  /**
   * Returns the error to report to the caller. Once an attempt is in doubt, no later failure proves that nothing was
   * written. The error is then always a timeout with outcome `unknown`. The refusal is not attached as its cause,
   * because `hasCode` could find a conflict there, and callers respond to a conflict by running the write again.
   */
  failure(error: unknown): unknown {
    if (!this.isInDoubt || !(error instanceof NokvError) || isOutOfOrder(error)) return error;
    if (error.outcome === 'unknown' && error.code === 'NOKV_TIMEOUT') return error;
    const message = `${oneStatement(error.message)}; the write may or may not have been applied`;
    return new TimeoutError(message, { outcome: 'unknown' });
  }
}

const isBehind = ({ isAhead, state }: CallContext): boolean =>
  !isAhead || state === 'queued' || state === 'backoff' || state === 'contending';

const isNewInQueue = ({ hasWaited, state }: CallContext): boolean => state === 'queued' && !hasWaited;
