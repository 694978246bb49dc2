/**
 * Carries the calls of a client out: each goes to the leader, again when that is sure to do no harm, until it is answered or
 * its time is over.
 *
 * A write has one name in all attempts, by which the stores do it once. What its end says follows from all attempts:
 * "nothing was done" only when none of them stayed without an answer.
 */
import type { Env } from '../../base/env.js';
import {
  BusyError,
  ClosedError,
  errorFromPlain,
  NokvError,
  type Outcome,
  TimeoutError,
} from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { Answer, Call, Failure, Result } from '../../rpc/messages/calls.js';
import type { ClientConnection } from '../../rpc/net/client-connection.js';
import { VERSION_OF_CHANGES, VERSION_OF_ESTIMATES } from '../../rpc/format.js';
import type { IsStuck, Nodes } from './nodes.js';
import { type CallOwner, type CallPlan, PendingCall, WriteName } from './pending-call.js';

export const RUNNING_MAX = 1024;
const RUNNING_BYTES_MAX = 64 * MIB;
/** Calls that are not settled, running and waiting; more are refused. */
const CALLS_MAX = 100_000;
const CALLS_BYTES_MAX = 256 * MIB;

/** Between two looks at deadlines and at what is to be tried again. */
const LOOK_MS = 20;
const BACKOFF_MS_MIN = 20;
const BACKOFF_MS_MAX = 200;
/** Two nodes that each take the other for the leader are not asked in a circle. */
const HOPS_MAX = 3;

export class CallQueue implements CallOwner {
  readonly clientId: number;
  readonly #env: Env;
  readonly timeoutMs: number;
  readonly #runningMax: number;
  #nodes: Nodes | undefined;
  /** All that are not settled, in the order of their deadlines, but for those that have less time than usual: */
  readonly #calls: Set<PendingCall>;
  readonly #hurried: Set<PendingCall>;
  #bytes: number;
  /** Those that wait for their turn, from #firstWaiting on. */
  #waiting: PendingCall[];
  #firstWaiting: number;
  #running: number;
  #runningBytes: number;
  /** Running, and to be asked when there is a connection, or later. */
  #idle: PendingCall[];
  #lastNumber: number;
  #isLooking: boolean;
  #closing: Promise<void> | undefined;
  #onDrained: () => void;

  /** `runningMax`: calls that may be under way at once; more wait for their turn. */
  constructor(env: Env, timeoutMs: number, runningMax = RUNNING_MAX) {
    // Below 2^53, and never 0.
    this.clientId = (env.random.u32() % 2 ** 21) * 2 ** 32 + env.random.u32() + 1;
    this.#env = env;
    this.timeoutMs = timeoutMs;
    this.#runningMax = runningMax;
    this.#nodes = undefined;
    this.#calls = new Set();
    this.#hurried = new Set();
    this.#bytes = 0;
    this.#waiting = [];
    this.#firstWaiting = 0;
    this.#running = 0;
    this.#runningBytes = 0;
    this.#idle = [];
    this.#lastNumber = 0;
    this.#isLooking = false;
    this.#closing = undefined;
    this.#onDrained = () => undefined;
  }

  /** Before the first call. */
  attach(nodes: Nodes): void {
    this.#nodes = nodes;
  }

  nowMs(): number {
    return this.#env.clock.monotonicMs();
  }

  get isClosed(): boolean {
    return this.#closing !== undefined;
  }

  /**
   * `bytes`: of what is sent. `regionId`: whose leader is asked; 0: whoever has the first row. `endMs`: monotonic; default: as long as a
   * call may take. `write`: of one that was asked before, and was refused for now. `rangeVersion`: the epoch version that the
   * region must have; 0: any.
   * @throws (rejects) as the calls of ClusterClient
   */
  run(
    name: string,
    call: Call,
    bytes: number,
    regionId = 0,
    endMs = Infinity,
    write = new WriteName(),
    rangeVersion = 0,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      const plan = { call, name, write, bytes, regionId, rangeVersion, deadlineMs: endMs };
      this.start(plan, resolve, reject);
    });
  }

  /** As `run`. Returns what `drop` takes; undefined: it is refused. */
  start(
    what: CallPlan,
    resolve: (result: Result) => void,
    reject: (error: Error) => void,
  ): PendingCall | undefined {
    const { name, call, bytes, write } = what;
    if (this.#closing !== undefined) {
      reject(new ClosedError(name, 'client'));
      return undefined;
    }
    if (
      this.#calls.size >= CALLS_MAX ||
      (this.#bytes > 0 && this.#bytes + bytes > CALLS_BYTES_MAX)
    ) {
      reject(tooMany(this.#calls.size));
      return undefined;
    }
    if (call.kind === 'write' && write.number === 0) write.number = ++this.#lastNumber;
    const latestMs = this.nowMs() + this.timeoutMs;
    const deadlineMs = Math.min(what.deadlineMs, latestMs);
    const pending = new PendingCall(this, { ...what, deadlineMs }, resolve, reject);
    this.#calls.add(pending);
    if (deadlineMs < latestMs) this.#hurried.add(pending);
    this.#bytes += bytes;
    // A commit holds locks while it waits for its timestamp, so that request never queues behind other calls.
    if (call.kind === 'timestamp') this.#ask(pending);
    else if (this.#hasRoom(bytes) && this.#waiting.length === 0) this.#start(pending);
    else this.#waiting.push(pending);
    if (!this.#isLooking) void this.#look();
    return pending;
  }

  /** Nobody waits for it any more: neither of its functions is called. Of calls that write nothing. */
  drop(pending: PendingCall): void {
    if (pending.isSettled) return;
    if (pending.connection !== undefined) this.#takeBack(pending, pending.connection);
    this.#settle(pending);
  }

  #hasRoom(bytes: number): boolean {
    if (this.#running === 0) return true;
    return this.#running < this.#runningMax && this.#runningBytes + bytes <= RUNNING_BYTES_MAX;
  }

  #start(pending: PendingCall): void {
    pending.hasRun = true;
    this.#running++;
    this.#runningBytes += pending.bytes;
    this.#ask(pending);
  }

  #startWaiting(): void {
    for (;;) {
      const next = this.#waiting[this.#firstWaiting];
      if (next === undefined || !(next.isSettled || this.#hasRoom(next.bytes))) break;
      this.#firstWaiting++;
      if (!next.isSettled) this.#start(next);
    }
    // Each call is moved at most once for every one that has left.
    if (2 * this.#firstWaiting < this.#waiting.length) return;
    this.#waiting = this.#waiting.slice(this.#firstWaiting);
    this.#firstWaiting = 0;
  }

  #ask(pending: PendingCall): void {
    const connection = this.#nodes?.connection(pending.regionId, pending.isForAnybody);
    if (connection === undefined) {
      this.#idle.push(pending);
      return;
    }
    const refusal = tooOld(connection, pending.call);
    if (refusal !== undefined) {
      this.#settle(pending);
      pending.reject(refusal);
      return;
    }
    pending.isSent = false;
    pending.connection = connection;
    pending.askId = connection.ask(pending);
  }

  /** There is a connection: those that have waited for one go on. */
  goOn(): void {
    const idle = this.#idle;
    this.#idle = [];
    const nowMs = this.nowMs();
    for (const pending of idle) {
      if (pending.isSettled) continue;
      if (pending.retryMs > nowMs) this.#idle.push(pending);
      else this.#ask(pending);
    }
  }

  answered(pending: PendingCall, answer: Answer): void {
    const { connection } = pending;
    pending.connection = undefined;
    if (connection === undefined) return;
    const isElsewhere = this.#nodes?.hear(answer, connection, pending.regionId) ?? false;
    if (answer.result !== undefined) {
      this.#settle(pending);
      pending.resolve(answer.result);
      return;
    }
    if (answer.outcome === 'unknown') pending.write.isInDoubt = true;
    const failure = answer.failure as Failure;
    const error = errorOf(failure, outcomeOf(pending));
    if (!failure.isRetryable) {
      this.#settle(pending);
      pending.reject(error);
      return;
    }
    pending.lastFailure = error;
    if (isElsewhere && pending.hops < HOPS_MAX) {
      pending.hops++;
      this.#ask(pending);
      return;
    }
    if (failure.code !== 'NOKV_BUSY') this.#nodes?.passOver(connection, pending.regionId);
    this.#askLater(pending);
  }

  unanswered(pending: PendingCall, reason: Error): void {
    pending.connection = undefined;
    if (pending.isSent) pending.write.isInDoubt = true;
    pending.lastFailure = reason;
    this.#askLater(pending);
  }

  /** Half of the wait is drawn: clients that failed together do not come back together. */
  #askLater(pending: PendingCall): void {
    if (this.#env.simulation?.buggify('deadline at retry') === true) {
      // The next look expires it. Doing so here could start a waiting call on a connection that is being closed.
      pending.deadlineMs = this.nowMs();
      this.#hurried.add(pending);
      return;
    }
    pending.hops = 0;
    const longest = Math.min(BACKOFF_MS_MAX, BACKOFF_MS_MIN * 2 ** Math.min(pending.failures, 10));
    pending.failures++;
    pending.retryMs = this.nowMs() + longest * (0.5 + this.#env.random.u32() / 2 ** 33);
    this.#idle.push(pending);
  }

  /** Looks after deadlines and repetitions for as long as there are calls. It keeps the process alive: somebody waits. */
  async #look(): Promise<void> {
    this.#isLooking = true;
    while (this.#calls.size > 0) {
      await this.#env.clock.sleep(LOOK_MS);
      const nowMs = this.nowMs();
      for (const pending of this.#calls) {
        if (pending.deadlineMs <= nowMs) this.#expire(pending);
        else if (!this.#hurried.has(pending)) break;
      }
      for (const pending of this.#hurried) if (pending.deadlineMs <= nowMs) this.#expire(pending);
      const isStuck = this.#nodes?.lookAround(nowMs);
      if (isStuck !== undefined) this.#askElsewhere(isStuck);
      this.goOn();
    }
    this.#isLooking = false;
  }

  #askElsewhere(isStuck: IsStuck): void {
    for (const pending of [...this.#calls]) {
      const { connection, regionId } = pending;
      if (connection === undefined || !isStuck(connection, regionId)) continue;
      this.#takeBack(pending, connection);
      this.#ask(pending);
    }
  }

  /** Nobody waits for this attempt any more; it may have an effect all the same. */
  #takeBack(pending: PendingCall, connection: ClientConnection): void {
    connection.cancel(pending.askId);
    pending.connection = undefined;
    if (pending.isSent) pending.write.isInDoubt = true;
  }

  #expire(pending: PendingCall): void {
    const { connection, name, lastFailure } = pending;
    if (connection !== undefined) this.#takeBack(pending, connection);
    this.#settle(pending);
    const cause = this.#nodes?.refusal ?? lastFailure ?? this.#nodes?.lastFailure;
    const why = cause === undefined ? 'no answer' : cause.message;
    const message = `Cannot ${name} within ${this.timeoutMs} ms: ${why}`;
    const details = { call: name, timeoutMs: this.timeoutMs };
    pending.reject(new TimeoutError(message, { outcome: outcomeOf(pending), cause, details }));
  }

  #settle(pending: PendingCall): void {
    pending.isSettled = true;
    this.#calls.delete(pending);
    this.#hurried.delete(pending);
    this.#bytes -= pending.bytes;
    // One that has never run has taken no place.
    if (pending.hasRun) {
      this.#running--;
      this.#runningBytes -= pending.bytes;
    }
    if (this.#waiting.length > 0) this.#startWaiting();
    if (this.#calls.size === 0) this.#onDrained();
  }

  /** Takes no more calls; resolves when those that there are have ended. Idempotent. */
  close(): Promise<void> {
    this.#closing ??= new Promise((resolve) => {
      this.#onDrained = resolve;
      if (this.#calls.size === 0) resolve();
    });
    return this.#closing;
  }
}

function outcomeOf({ write }: PendingCall): Outcome {
  return write.number > 0 && write.isInDoubt ? 'unknown' : 'none';
}

/** Calls that older nodes do not know. */
const LATER_CALLS = {
  changes: { since: VERSION_OF_CHANGES, name: 'watch', ability: 'tell changes' },
  estimate: { since: VERSION_OF_ESTIMATES, name: 'estimate', ability: 'estimate ranges' },
};

/** undefined: the node knows the call. */
function tooOld({ caller }: ClientConnection, { kind }: Call): NokvError | undefined {
  if (kind !== 'changes' && kind !== 'estimate') return undefined;
  const { since, name, ability } = LATER_CALLS[kind];
  const { storeId, version } = caller.node;
  if (version >= since) return undefined;
  const message = `Cannot ${name}: store ${storeId} runs a version of nokv that cannot ${ability}`;
  return new NokvError('NOKV_REFUSED', message, { hint: 'Update the nodes of the cluster' });
}

function tooMany(limit: number): BusyError {
  const details = { queue: 'calls', limit, backoffMs: LOOK_MS };
  return new BusyError('Cannot take more calls: too many are not answered yet', details);
}

/** Classes of errors that a store may answer with, by their codes. */
const CLASSES: Readonly<Record<string, string>> = {
  NOKV_IO: 'IoError',
  NOKV_NO_SPACE: 'IoError',
  NOKV_CORRUPTION: 'CorruptionError',
  NOKV_CONFLICT: 'ConflictError',
  NOKV_BUSY: 'BusyError',
  NOKV_READ_ONLY: 'ReadOnlyError',
  NOKV_TIMEOUT: 'TimeoutError',
};

/** What a node answered, as the error that it was there. */
function errorOf(failure: Failure, outcome: Outcome): Error {
  const { code, message, hint, details, isRetryable: retryable } = failure;
  const nokv = { code, hint, outcome, retryable, details };
  return errorFromPlain({ name: CLASSES[code] ?? 'NokvError', message, stack: '', nokv });
}
