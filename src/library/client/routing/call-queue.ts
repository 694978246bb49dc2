/**
 * The lower layer of routing and retries: sends each call to the leader of one region, and repeats it until it gets a
 * final response or its deadline passes. region-calls.ts, the layer above, chooses the region.
 *
 * A request first waits for room in the queue of its region (send-queues.ts). One that keeps something alive
 * (`isKeepAlive`) is sent at once instead, and is never refused. call-context.ts lists the states of a call.
 *
 * A response that names another leader is followed at once. Other retryable failures and lost connections lead to an
 * exponential backoff with jitter. One polling loop handles the deadlines and backoffs of all calls, so a call needs no
 * timer of its own.
 *
 * All attempts of a write carry the same request id, by which the stores deduplicate it. The outcome of a failed write
 * depends on all its attempts: it is `none` only if every attempt that was sent is known to have had no effect, and
 * `unknown` otherwise.
 */

import { assert, checksInvariants } from '../../../base/assert.js';
import type { Env } from '../../../base/env.js';
import type { NokvError } from '../../../base/errors.js';
import {
  BusyError,
  ClosedError,
  errorFromPlain,
  refineHint,
  type Outcome,
  TimeoutError,
} from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import { MIB } from '../../../base/limits.js';
import { causeClause } from '../../../base/text/one-statement.js';
import { backoffMs, withJitter } from '../../../base/time/backoff.js';
import type { Call, Failure, Result, RpcResponse } from '../../../cluster/rpc/messages/calls.js';
import type { Witness } from '../../../cluster/rpc/messages/kv.js';
import type { ClientConnection } from '../../../cluster/rpc/net/client-connection.js';
import { isKeepAlive } from '../../../cluster/rpc/request-cost.js';
import { Refusals } from './backlog.js';
import { CallContext, CANCELLED, isOutOfOrder } from './call-context.js';
import type { IsStuck, Nodes } from './nodes.js';
import { type CallPlan, PendingCall, type PendingCallHost } from './pending-call.js';
import { isStaleEpoch } from './results.js';
import { noRoute } from './routes.js';
import { type SendHost, SendQueues } from './send-queues.js';

export const RUNNING_MAX = 1024;
/** The limit on unsettled calls, running or waiting. Further calls are rejected with BusyError. */
export const CALLS_MAX = 100_000;
export const CALLS_BYTES_MAX = 256 * MIB;

/** The interval at which deadlines and backoffs are checked. */
const POLL_MS = 20;
const BACKOFF_MS_MIN = 20;
const BACKOFF_MS_MAX = 200;
/**
 * The limit on redirects without a backoff. It ends the loop between two nodes that each name the other as the leader.
 */
const HOPS_MAX = 3;

export class CallQueue implements PendingCallHost {
  readonly clientId: number;
  readonly #env: Env;
  readonly #refusals: Refusals;
  readonly timeoutMs: number;
  /**
   * A clock that advances by one interval with each poll. It runs while calls are pending, but not while the event loop
   * is blocked.
   */
  polledMs = 0;
  #nodes: Nodes | undefined = undefined;
  /**
   * All unsettled calls in the order of their start. That is also the order of their deadlines, except for the calls in
   * `#shortDeadlines`, which have less time than the usual timeout.
   */
  readonly #calls = new Set<PendingCall>();
  readonly #shortDeadlines = new Set<PendingCall>();
  #bytes = 0;
  readonly #queues: SendQueues;
  /** The requests in the state `backoff`, which wait for a connection or for the time of their next attempt. */
  #idle: PendingCall[] = [];
  /** The sequence number of the latest write. Together with `clientId`, it forms that write's request id. */
  #lastNumber = 0;
  /** The value of `Routes.rangeChanges` for which the queued requests were last checked. */
  #rangeChanges = 0;
  #isPolling = false;
  #closing: Promise<void> | undefined = undefined;
  #onDrained: () => void = () => undefined;

  /** `runningMax` limits the calls that run concurrently. Further calls wait in a queue. */
  constructor(env: Env, timeoutMs: number, runningMax = RUNNING_MAX) {
    // The client id is a random safe integer and is never 0.
    this.clientId = (env.random.u32() % 2 ** 21) * 2 ** 32 + env.random.u32() + 1;
    this.#env = env;
    this.#refusals = new Refusals(env.clock);
    this.timeoutMs = timeoutMs;
    const host: SendHost = {
      connectionFor: (pending) => this.#connectionFor(pending),
      send: (pending, connection) => {
        this.#send(pending, connection);
      },
      refuse: (pending, error) => {
        this.#refuse(pending, error);
      },
      expire: (pending) => {
        this.#expire(pending);
      },
    };
    this.#queues = new SendQueues(env, host, runningMax, timeoutMs);
  }

  /**
   * Must be called before the first call is started. It is separate from the constructor because `Nodes` is created
   * with a callback into this queue.
   */
  attach(nodes: Nodes): void {
    this.#nodes = nodes;
  }

  nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  witnessOf(regionId: number): Witness | undefined {
    return this.#nodes?.witnessOf?.(regionId);
  }

  get isClosed(): boolean {
    return this.#closing !== undefined;
  }

  /** Returns the context of a call that begins now. `name` is the operation's name in error messages. */
  begin(name: string): CallContext {
    return CallContext.begin(this.#env, name, this.timeoutMs);
  }

  /** True if any request waits for room. */
  get hasBacklog(): boolean {
    return !this.#queues.isEmpty;
  }

  /** False if a call to this region that begins now would have to wait too long for room. */
  admits(regionId: number): boolean {
    return this.#queues.admits(regionId, this.timeoutMs);
  }

  /**
   * Runs a request of a call and resolves to its result. It ends at the deadline of the context, or after the queue's
   * timeout.
   *
   * @param bytes The size of the payload, for the limits of the queue.
   * @param regionId The region whose leader gets the call. With 0, the store finds the region of the call's first key.
   * @param rangeVersion The epoch version that the region must have, or 0 for any.
   * @throws (rejects) the store's error, TimeoutError, BusyError or ClosedError
   */
  run(context: CallContext, call: Call, bytes = 0, regionId = 0, rangeVersion = 0): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.start({ context, call, bytes, regionId, rangeVersion }, resolve, reject);
    });
  }

  /** Like `run`, with callbacks. Returns a handle for `drop`, or undefined if the call was not accepted. */
  start(what: CallPlan, resolve: (result: Result) => void, reject: (error: Error) => void): PendingCall | undefined {
    const { context, call, bytes } = what;
    if (checksInvariants(this.#env)) {
      assert(context.state === 'running', 'call queue: a context has one request at a time');
      assert(context.number === 0 || hasRequestId(call), 'call queue: only a write has its id');
    }
    if (this.#closing !== undefined) {
      reject(new ClosedError(context.name, 'client'));
      return undefined;
    }
    const { cancellation } = context;
    if (cancellation?.isCancelled === true) {
      reject(CANCELLED);
      return undefined;
    }
    const isExempt = isKeepAlive(call);
    const isFull = this.#calls.size >= CALLS_MAX || (this.#bytes > 0 && this.#bytes + bytes > CALLS_BYTES_MAX);
    if (isFull && !isExempt) {
      this.#refusals.report(tooMany(this.#calls.size), reject);
      return undefined;
    }
    if (hasRequestId(call) && context.number === 0) context.number = ++this.#lastNumber;
    if (context.hasWaited && context.followsNewRequest) context.hasWaited = false;
    const latestMs = this.nowMs() + this.timeoutMs;
    const pending = new PendingCall(this, what, resolve, reject);
    pending.deadlineMs = Math.min(context.deadlineMs, latestMs);
    this.#calls.add(pending);
    // The caller has read the clock a moment earlier. That alone delays the expiry by one poll at most.
    if (pending.deadlineMs < latestMs - 1) this.#shortDeadlines.add(pending);
    this.#bytes += bytes;
    if (cancellation !== undefined) cancellation.onCancel = () => this.#cancel(pending);
    this.#dispatch(pending);
    if (!this.#isPolling) void this.#poll();
    if (!pending.isSettled) context.onQueued?.();
    return pending;
  }

  /**
   * Abandons a call without invoking either of its callbacks. Only for calls whose outcome does not matter, such as
   * reads.
   */
  drop(pending: PendingCall): void {
    if (pending.isSettled) return;
    if (pending.connection !== undefined) this.#cancelAttempt(pending, pending.connection);
    this.#settle(pending);
  }

  /**
   * Rejects a request of a cancelled read. It may be a step of a lock resolution, which any later reader can complete.
   */
  #cancel(pending: PendingCall): void {
    if (pending.isSettled) return;
    this.drop(pending);
    pending.reject(CANCELLED);
  }

  /** Starts the next attempt of a request, as soon as there is room for it. */
  #dispatch(pending: PendingCall): void {
    if (isKeepAlive(pending.call)) this.#send(pending, this.#connectionFor(pending));
    else this.#queues.submit(pending);
  }

  #connectionFor({ regionId, allowsAnyReplica }: PendingCall): ClientConnection | undefined {
    return this.#nodes?.connection(regionId, allowsAnyReplica);
  }

  /**
   * Starts an attempt, or makes the call idle if no connection is ready. The connection buffers the attempt, and
   * `isSent` becomes true only when it encodes the request (`PendingCall.request`). An attempt that ends before then
   * has had no effect.
   */
  #send(pending: PendingCall, connection: ClientConnection | undefined): void {
    const refusal = connection === undefined ? this.#replaced(pending.call) : undefined;
    if (refusal !== undefined) {
      this.#refuse(pending, refusal);
    } else if (connection === undefined) {
      this.#makeIdle(pending);
    } else {
      pending.context.enter('sent');
      pending.isSent = false;
      pending.connection = connection;
      pending.attemptId = connection.send(pending);
    }
  }

  #makeIdle(pending: PendingCall): void {
    pending.context.enter('backoff');
    this.#idle.push(pending);
  }

  /**
   * A watch outlasts every timeout, so it has to end when no node is connected and its login fails or another cluster
   * answers.
   */
  #replaced({ kind }: Call): NokvError | undefined {
    return kind === 'changes' ? this.#nodes?.lastingRefusal : undefined;
  }

  /**
   * Rejects a request that is not in flight. If an earlier attempt is in doubt, `CallContext.failure` corrects the
   * outcome.
   */
  #refuse(pending: PendingCall, error: Error): void {
    const { context } = pending;
    const hasWaited = isOutOfOrder(error) || (context.hasWaited && isStaleEpoch(error));
    this.#settle(pending);
    context.hasWaited = hasWaited;
    // The successors of an admitted write must learn of its failure at once.
    if (error instanceof BusyError && !context.isAdmitted) this.#refusals.report(error, pending.reject);
    else pending.reject(error);
  }

  /** Sends the idle calls whose backoff has ended. It is also called when a connection opens. */
  resumeIdle(): void {
    const idle = this.#idle;
    this.#idle = [];
    const nowMs = this.nowMs();
    for (const pending of idle) {
      if (pending.isSettled) continue;
      if (pending.retryMs > nowMs) this.#idle.push(pending);
      else this.#retry(pending);
    }
  }

  /**
   * Sends an idle call again. If a split or merge has removed its region from the routes, the call goes back to its
   * caller for a new route, because the stores remember only a limited number of merged regions.
   */
  #retry(pending: PendingCall): void {
    const { regionId, context } = pending;
    if (regionId === 0 || this.#nodes?.routes.byId(regionId) !== undefined) this.#dispatch(pending);
    else this.#refuse(pending, noRoute(context.name));
  }

  onResponse(pending: PendingCall, response: RpcResponse): void {
    const { connection } = pending;
    pending.connection = undefined;
    if (connection === undefined) return;
    this.#queues.recordResponse(pending, response.failure);
    this.#endAttempt(pending, response, connection);
    if (!pending.isSettled) this.#queues.resume(pending);
  }

  /**
   * Settles the call, follows a redirect, or schedules a retry. The retry prefers another node, except after NOKV_BUSY,
   * which reports overload and not a wrong route.
   */
  #endAttempt(pending: PendingCall, response: RpcResponse, connection: ClientConnection): void {
    const isElsewhere = this.#nodes?.recordLeaderHint(response, connection, pending.regionId) ?? false;
    if (response.result !== undefined) {
      this.#settle(pending);
      pending.succeed(response.result);
      return;
    }
    if (response.outcome === 'unknown') pending.context.isInDoubt = true;
    const failure = response.failure as Failure;
    const error = errorOf(failure, outcomeOf(pending));
    if (!failure.isRetryable) {
      this.#refuse(pending, error);
      return;
    }
    pending.lastFailure = error;
    if (isElsewhere && pending.hops < HOPS_MAX) {
      pending.hops++;
      this.#dispatch(pending);
      return;
    }
    if (failure.code !== 'NOKV_BUSY') this.#nodes?.skipNode(connection, pending.regionId);
    this.#retryLater(pending);
  }

  onConnectionLost(pending: PendingCall, reason: Error): void {
    pending.connection = undefined;
    pending.leaveWindow();
    if (pending.isSent) pending.context.isInDoubt = true;
    pending.lastFailure = reason;
    this.#retryLater(pending);
  }

  /** Schedules a retry with exponential backoff and jitter. */
  #retryLater(pending: PendingCall): void {
    if (this.#env.simulation?.buggify('deadline at retry') === true) {
      // The next poll expires the call. Doing so here could start a waiting call on a connection that is being closed.
      pending.deadlineMs = this.nowMs();
      this.#shortDeadlines.add(pending);
      return;
    }
    pending.hops = 0;
    const delayMs = backoffMs(++pending.failures, BACKOFF_MS_MIN, BACKOFF_MS_MAX);
    pending.retryMs = this.nowMs() + withJitter(delayMs, this.#env.random);
    this.#makeIdle(pending);
  }

  /**
   * Expires and retries calls for as long as there are any. Its sleep keeps the process alive, because a caller is
   * waiting.
   */
  async #poll(): Promise<void> {
    this.#isPolling = true;
    while (this.#calls.size > 0) {
      await this.#env.clock.sleep(POLL_MS);
      this.polledMs += POLL_MS;
      const nowMs = this.nowMs();
      for (const pending of this.#calls) {
        if (pending.deadlineMs <= nowMs) this.#expire(pending);
        else if (!this.#shortDeadlines.has(pending)) break;
      }
      for (const pending of this.#shortDeadlines) if (pending.deadlineMs <= nowMs) this.#expire(pending);
      const isStuck = this.#nodes?.detectUnresponsive(nowMs);
      if (isStuck !== undefined) this.#resendStuck(isStuck);
      this.resumeIdle();
      this.#rerouteQueued();
      this.#queues.poll(nowMs);
      if (checksInvariants(this.#env)) this.#queues.checkInvariants(this.#calls);
    }
    this.#isPolling = false;
  }

  /**
   * After a split or merge, returns the queued requests whose keys have left their region to their callers for a new
   * route. Each of them would otherwise be sent only to be refused. Until then, the admission control of its new region
   * would not see it, and the later writes of its key would overtake it.
   */
  #rerouteQueued(): void {
    const routes = this.#nodes?.routes;
    if (routes === undefined || routes.rangeChanges === this.#rangeChanges) return;
    this.#rangeChanges = routes.rangeChanges;
    for (const pending of this.#calls) {
      const { isQueued, regionId, call, context } = pending;
      const key = isQueued && regionId !== 0 ? firstKeyOf(call) : undefined;
      if (key === undefined) continue;
      const route = routes.byId(regionId);
      if (route === undefined || !containsKey(route, key)) this.#refuse(pending, noRoute(context.name));
    }
  }

  /**
   * Resends, without a backoff, the calls that wait on an unresponsive node which is not the known leader of their
   * region. Calls to an unresponsive leader keep waiting until another leader is known or the connection breaks.
   */
  #resendStuck(isStuck: IsStuck): void {
    for (const pending of [...this.#calls]) {
      const { connection, regionId } = pending;
      if (connection === undefined || !isStuck(connection, regionId)) continue;
      this.#cancelAttempt(pending, connection);
      this.#dispatch(pending);
    }
  }

  /** Cancels the current attempt. If its request has been sent, the attempt may still take effect. */
  #cancelAttempt(pending: PendingCall, connection: ClientConnection): void {
    connection.cancel(pending.attemptId);
    pending.leaveWindow();
    pending.connection = undefined;
    if (pending.isSent) pending.context.isInDoubt = true;
  }

  /**
   * Rejects a call with TimeoutError. If the nodes refuse this client's handshake, that refusal is the cause, because
   * it explains more than the call's own last failure.
   */
  #expire(pending: PendingCall): void {
    const { connection, lastFailure } = pending;
    const { name } = pending.context;
    if (connection !== undefined) {
      this.#queues.recordTimeout(pending);
      this.#cancelAttempt(pending, connection);
    }
    this.#settle(pending);
    const cause = this.#nodes?.refusal ?? lastFailure ?? this.#nodes?.lastFailure;
    const why = cause === undefined ? 'no answer' : causeClause(cause.message);
    const message = `Cannot ${name} within ${this.timeoutMs} ms: ${why}`;
    const details = { call: name, timeoutMs: this.timeoutMs };
    pending.reject(new TimeoutError(message, { outcome: outcomeOf(pending), cause, details }));
  }

  #settle(pending: PendingCall): void {
    assert(!pending.isSettled, 'call queue: a request settles once');
    pending.isSettled = true;
    pending.context.enter('running');
    this.#calls.delete(pending);
    this.#shortDeadlines.delete(pending);
    this.#bytes -= pending.bytes;
    this.#queues.release(pending);
    pending.context.hasWaited = false;
    if (this.#calls.size === 0) this.#onDrained();
  }

  /** Rejects new calls, and resolves when the pending ones have settled. It may be called repeatedly. */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#onDrained = resolve;
      if (this.#calls.size === 0) resolve();
    });
    return this.#closing;
  }
}

function hasRequestId(call: Call): boolean {
  if (call.kind === 'execute') return !call.isReadOnly;
  return call.kind === 'write' || call.kind === 'ingest' || call.kind === 'assemble';
}

function firstKeyOf(call: Call): Uint8Array | undefined {
  if (call.kind === 'get') return call.keys[0];
  return call.kind === 'write' || call.kind === 'prewrite' ? call.operations[0]?.key : undefined;
}

function outcomeOf({ context }: PendingCall): Outcome {
  return context.number > 0 && context.isInDoubt ? 'unknown' : 'none';
}

export function tooMany(limit: number): BusyError {
  const details = { queue: 'calls', limit, backoffMs: POLL_MS };
  return new BusyError('Cannot accept more calls: too many calls are pending', details);
}

/** The error classes for the codes that a store may respond with. */
const CLASSES: Readonly<Record<string, string>> = {
  NOKV_IO: 'IoError',
  NOKV_NO_SPACE: 'IoError',
  NOKV_CORRUPTION: 'CorruptionError',
  NOKV_CONFLICT: 'ConflictError',
  NOKV_BUSY: 'BusyError',
  NOKV_READ_ONLY: 'ReadOnlyError',
  NOKV_TIMEOUT: 'TimeoutError',
};

/** The general hint for corruption names `nokv repair`, which refuses the workdir of a store. */
const CORRUPT_REPLICAS_HINT =
  'No healthy replica has answered. Run "nokv doctor" on the cluster, and see docs/operations/self-healing.md#corruption';

/** Rebuilds the error that a node has sent, with its original class. */
function errorOf(failure: Failure, outcome: Outcome): Error {
  const { code, message, hint, details, isRetryable: retryable } = failure;
  const nokv = { code, hint, outcome, retryable, details };
  const error = errorFromPlain({ name: CLASSES[code] ?? 'NokvError', message, stack: '', nokv });
  return refineHint(error, 'NOKV_CORRUPTION', CORRUPT_REPLICAS_HINT) as Error;
}
