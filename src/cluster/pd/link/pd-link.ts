/**
 * A store's client of PD, which is on the path of every write. It keeps a connection to each member and sends requests
 * to the leader. It tries another member when the leader is silent or reports that it no longer leads.
 *
 * The timestamps that callers need in one turn of the event loop are fetched with one request. Timestamps are never
 * prefetched: a timestamp must be later than everything that was allocated before the call, so the request must be sent
 * after the call. A distant leader is confirmed through a witness (witness.ts).
 */

import type { Env } from '../../../base/env.js';
import { ClosedError, NokvError, TimeoutError } from '../../../base/errors.js';
import type { Call, Failure, Result, RpcResponse } from '../../rpc/messages/calls.js';
import type { ClusterRecord, RecordHolder } from '../../rpc/messages/cluster-record.js';
import type { Pd, SafePoints, StoresCall, StoresReport, UnconfirmedResult } from '../../rpc/messages/pd.js';
import type { NodeStatus, StoreLoad } from '../../rpc/messages/status.js';
import type { CallerIdentity } from '../../rpc/net/caller.js';
import { TurnOutbox } from '../../rpc/net/turn-outbox.js';
import { TIMESTAMPS_MAX } from '../tso/timestamps.js';
import { PdConnection } from './pd-connection.js';
import { type MemberMemory, PdMembers } from './pd-members.js';
import { type PdRequest, type PdRequestHost, SingleRequest, TimestampRequest } from './pd-request.js';
import { Witnesses } from './witness.js';

export interface PdLinkOptions {
  /** The addresses of all PD members, or of some of them if the caller uses `discoverMembers`. */
  readonly addresses: readonly string[];
  /**
   * Returns the identity and credentials of this store. It is a function because the cluster id can change after the
   * start.
   */
  readonly identity: () => Omit<CallerIdentity, 'wantedStoreId' | 'address' | 'records'>;
  /**
   * The holder of this store's cluster record, against which each member's record is checked. No connection opens
   * before it resolves.
   */
  readonly records?: Promise<RecordHolder>;
  /** Receives the cluster record of the PD leader whenever it has accepted a report. */
  readonly onReported?: (record: ClusterRecord) => void;
  /** The timeout of a timestamp request in milliseconds. Default: 500. */
  readonly timestampMs?: number;
}

/**
 * The default timeout of a timestamp request. After it, a region assigns the timestamp of a write without PD. With a
 * shorter timeout, a busy machine would count as a PD outage.
 */
const TIMESTAMP_MS = 500;
/**
 * After this long without a response, a request moves to another member. If no member is reachable, the request fails
 * at that point.
 */
const SILENT_MS = 100;
/** The timeout of reports and of all other requests except those for timestamps. */
const REPORT_MS = 1_000;
/** The pause before a retry while PD elects a leader or is busy. */
const RETRY_MS = 10;
/** A request moves to another member at once up to this many times in a row. Then it pauses for RETRY_MS. */
const HOPS_MAX = 3;
/** The interval at which the list of members is refreshed. Each new connection also starts with a request for it. */
const MEMBERS_MS = 5_000;

export class PdLink implements Pd, PdRequestHost {
  readonly #env: Env;
  readonly #timestampMs: number;
  readonly #members: PdMembers;
  readonly #witnesses: Witnesses;
  /** When a member is next asked for the members, in monotonic milliseconds. */
  #membersDueMs = 0;
  readonly #onReported: PdLinkOptions['onReported'];
  /**
   * The message of PD's last NOKV_REFUSED response to any request. A refusal that repeats this message is not logged.
   */
  #refusal = '';
  #leader: PdConnection | undefined = undefined;
  /** The index of the member to try next while the leader is unknown. */
  #next = 0;
  /** The timestamp request that later callers can join until it is sent. */
  #openBatch: TimestampRequest | undefined = undefined;
  /** Requests that wait for a connection or for the retry timer. */
  #idle: PdRequest[] = [];
  #isRetryDue = false;
  #isClosed = false;
  #readLoad: (() => StoreLoad) | undefined = undefined;

  /** Starts to connect at once, and reconnects until `close`. The addresses must be valid for `addressOf`. */
  constructor(env: Env, options: PdLinkOptions) {
    const { addresses, identity, records, timestampMs = TIMESTAMP_MS } = options;
    this.#onReported = options.onReported;
    this.#env = env;
    this.#timestampMs = timestampMs;
    this.#witnesses = new Witnesses(env.clock);
    const outbox = new TurnOutbox(env.clock);
    const onOpen = (connection: PdConnection): void => {
      this.#members.requestFrom(connection);
      this.#resendIdle();
    };
    this.#members = new PdMembers(addresses, (address, wantedStoreId) => {
      const caller = (): CallerIdentity => ({ ...identity(), wantedStoreId });
      return new PdConnection(env, outbox, address, caller, onOpen, records);
    });
  }

  /** Connects also to the members that `memory` holds, and to those that the members name from now on. */
  discoverMembers(memory: MemberMemory): void {
    this.#members.discover(memory);
  }

  get roundTripMs(): number {
    return this.#leader?.roundTripMs ?? Infinity;
  }

  get #connections(): readonly PdConnection[] {
    return this.#members.connections;
  }

  /** Asks a member that has just answered for the list of members, if that is due. */
  #refreshMembers(connection: PdConnection | undefined): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (connection === undefined || nowMs < this.#membersDueMs) return;
    this.#membersDueMs = nowMs + MEMBERS_MS;
    this.#members.requestFrom(connection);
  }

  timestamps(count: number, above: number): Promise<number> {
    return new Promise((resolve, reject) => {
      const waiter = { count, above, resolve, reject };
      const batch = this.#openBatch;
      const hasRoom = batch !== undefined && batch.count + count <= TIMESTAMPS_MAX;
      if (hasRoom && !batch.isSent && !batch.isSettled) {
        batch.add(waiter);
        return;
      }
      const request = new TimestampRequest(this);
      request.add(waiter);
      this.#openBatch = request;
      this.#begin(request, this.#timestampMs);
    });
  }

  /** Allocates `count` new ids and returns the first. @throws (rejects) if PD refuses or does not respond in time */
  async ids(count: number): Promise<number> {
    const result = await this.#call(() => ({ kind: 'ids', count }));
    return result.kind === 'numbers' ? result.first : 0;
  }

  /** Sends the store's heartbeat. `oldest` is the oldest timestamp at which the store's clients still read, or 0. */
  async report(status: NodeStatus, oldest: number): Promise<SafePoints> {
    const { clock } = this.#env;
    const takenMs = clock.monotonicMs();
    const result = await this.#call(() => {
      const waitedMs = Math.floor(clock.monotonicMs() - takenMs);
      const load = this.#readLoad?.();
      return { kind: 'report', status: { load, ...withClockAdvanced(status, waitedMs) }, oldest };
    });
    return result.kind === 'report' ? result : { safePoint: 0, released: 0 };
  }

  /** Adds the result of `read` to every later report. */
  reportLoad(read: () => StoreLoad): void {
    this.#readLoad = read;
  }

  async stores(call: StoresCall): Promise<StoresReport> {
    const result = await this.#call(() => call);
    return result.kind === 'stores' ? result : { stores: [], operators: [] };
  }

  /** Returns a dashboard view as JSON text. @throws (rejects) as `ids` */
  async view(name: string): Promise<string> {
    const result = await this.#call(() => ({ kind: 'view', name }));
    return result.kind === 'view' ? result.json : '';
  }

  #call(call: () => Call): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#begin(new SingleRequest(this, call, resolve, reject), REPORT_MS);
    });
  }

  #begin(request: PdRequest, timeoutMs: number): void {
    if (this.#isClosed) {
      request.reject(new ClosedError('ask the control plane', 'node'));
      return;
    }
    const firstMs = Math.min(timeoutMs, SILENT_MS);
    this.#waitFor(request, firstMs, () => {
      if (request.isSettled) return;
      if (timeoutMs > firstMs && this.#mayBeAnswered(request)) {
        this.#waitFor(request, timeoutMs - firstMs, () => {
          this.#expire(request);
        });
      } else {
        this.#expire(request);
      }
    });
    this.#send(request);
  }

  /**
   * Runs `onEnd` one turn after the timer. After a pause of the process, timers fire before pending input is read, and
   * that input may hold the response.
   */
  #waitFor(request: PdRequest, ms: number, onEnd: () => void): void {
    const { clock } = this.#env;
    request.timer = clock.setTimer(ms, () => {
      void clock.nextTurn().then(onEnd);
    });
  }

  /**
   * True if a member may still respond to the request. If its current member is silent, the request is sent to another
   * one.
   */
  #mayBeAnswered(request: PdRequest): boolean {
    const { connection, askedMs } = request;
    const isOther = (one: PdConnection): boolean => one !== connection && one.isResponsive;
    if (connection === undefined || !this.#connections.some(isOther)) {
      return this.#choose() !== undefined;
    }
    if (connection.markIfSilent(askedMs)) {
      this.#updateLeader(connection, 0);
      this.#send(request);
    }
    return true;
  }

  #send(request: PdRequest): void {
    const connection = this.#choose();
    request.connection = connection;
    request.attempts++;
    request.askedMs = this.#env.clock.monotonicMs();
    if (connection === undefined) {
      this.#idle.push(request);
      return;
    }
    if (request instanceof TimestampRequest && request.attempts === 1 && connection === this.#leader) {
      request.witness = this.#witnesses.ask(connection, this.#members, () => (request.isSent = true));
    }
    connection.send(request);
  }

  /** Releases the timestamps if the witness confirms the leader. Otherwise the leader has to ask a quorum. */
  #awaitWitness(request: TimestampRequest, claim: UnconfirmedResult): void {
    if (request.attempts === 1) request.connection?.recordRoundTrip(request.askedMs);
    const onConfirmed = (): void => {
      if (this.#finish(request)) request.resolve({ kind: 'numbers', first: claim.first });
    };
    const onDoubt = (): void => {
      // A later attempt is under way if the leader was silent for too long.
      if (request.isSettled || request.attempts > 1) return;
      if (this.#isClosed) return this.#retry(request);
      const { connection, askedMs } = request;
      this.#send(request);
      // The timer for silence still runs from the first attempt, which this leader has answered.
      if (request.connection === connection) request.askedMs = askedMs;
    };
    request.witness?.check(claim, onConfirmed, onDoubt);
  }

  #choose(): PdConnection | undefined {
    if (this.#leader?.isResponsive === true) return this.#leader;
    const count = this.#connections.length;
    for (let i = 0; i < count; i++) {
      const connection = this.#connections[(this.#next + i) % count];
      if (connection?.isResponsive === true) return connection;
    }
    return undefined;
  }

  /** Resends the requests that waited for a connection or an election. */
  #resendIdle(): void {
    const idle = this.#idle;
    this.#idle = [];
    for (const request of idle) if (!request.isSettled) this.#send(request);
  }

  #retryLater(request: PdRequest): void {
    request.hops = 0;
    this.#idle.push(request);
    if (this.#isRetryDue) return;
    this.#isRetryDue = true;
    this.#env.clock.setTimer(RETRY_MS, () => {
      this.#isRetryDue = false;
      this.#resendIdle();
    });
  }

  answered(request: PdRequest, { result, failure }: RpcResponse): void {
    if (result?.kind === 'unconfirmed') {
      if (request instanceof TimestampRequest) this.#awaitWitness(request, result);
      return;
    }
    const { connection } = request;
    if (result?.kind !== 'numbers') this.#refreshMembers(connection);
    if (result !== undefined) {
      this.#leader = connection;
      if (request.attempts === 1) connection?.recordRoundTrip(request.askedMs);
      if (result.kind === 'report' && connection !== undefined) {
        this.#onReported?.(connection.record);
      }
      if (this.#finish(request)) request.resolve(result);
      return;
    }
    if (request.isSettled || failure === undefined) return;
    const error = errorOf(failure);
    request.lastFailure = error;
    if (failure.code === 'NOKV_REFUSED' && failure.message !== this.#refusal) {
      this.#refusal = failure.message;
      this.#env.log.write('error', 'refused by the control plane', { reason: failure.message });
    }
    if (failure.code === 'NOKV_BUSY') {
      this.#retryLater(request);
    } else if (failure.isRetryable) {
      this.#updateLeader(connection, Number(failure.details['leaderStore'] ?? 0));
      this.#retry(request);
    } else if (request instanceof TimestampRequest && request.waiters.length > 1) {
      this.#sendSeparately(request);
    } else if (this.#finish(request)) {
      request.reject(error);
    }
  }

  unanswered(request: PdRequest, reason: Error): void {
    if (request.isSettled) return;
    request.lastFailure = reason;
    this.#updateLeader(request.connection, 0);
    this.#retry(request);
  }

  /** Updates the presumed leader after `asked` turned out not to lead. `leaderStore` is that member's hint, or 0. */
  #updateLeader(asked: PdConnection | undefined, leaderStore: number): void {
    const leader = this.#connections.find(({ storeId }) => leaderStore > 0 && storeId === leaderStore);
    if (leader?.isResponsive === true) {
      this.#leader = leader;
    } else if (this.#leader === asked || this.#leader === undefined) {
      this.#leader = undefined;
      this.#next = asked === undefined ? 0 : this.#connections.indexOf(asked) + 1;
    }
  }

  #retry(request: PdRequest): void {
    if (this.#isClosed) {
      if (this.#finish(request)) request.reject(new ClosedError('ask the control plane', 'node'));
      return;
    }
    const isNext = this.#choose() !== request.connection;
    if (!isNext || ++request.hops > HOPS_MAX) this.#retryLater(request);
    else this.#send(request);
  }

  /**
   * PD refused a combined request because of one invalid part. Sends the parts separately, so that only that caller
   * fails.
   */
  #sendSeparately(request: TimestampRequest): void {
    if (!this.#finish(request)) return;
    for (const waiter of request.waiters) {
      const own = new TimestampRequest(this);
      own.add(waiter);
      this.#begin(own, this.#timestampMs);
    }
  }

  #expire(request: PdRequest): void {
    if (!this.#finish(request)) return;
    const { connection, askedMs, lastFailure } = request;
    if (connection?.markIfSilent(askedMs) === true) this.#updateLeader(connection, 0);
    const unreached = this.#connections.every(({ failure }) => failure !== '');
    const why = lastFailure?.message ?? (unreached ? this.#connections[0]?.failure : undefined) ?? 'no answer in time';
    const hint = 'Check that "nokv pd" runs, and read its log. Requests that need no timestamp still work';
    const init = { hint, outcome: 'none', retryable: true, cause: lastFailure } as const;
    request.reject(new TimeoutError(`Cannot ask the control plane: ${why}`, init));
  }

  /** Marks a request as finished. Returns false if it had already finished. */
  #finish(request: PdRequest): boolean {
    if (request.isSettled) return false;
    request.isSettled = true;
    request.timer?.cancel();
    return true;
  }

  /** Closes the connections and rejects all pending requests. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#members.close();
    for (const request of this.#idle) this.#retry(request);
  }
}

/**
 * Adds the time that a report has waited to its wall clock reading. A report can wait a second for a PD election, but
 * PD takes the reading as current. A new PD leader that cannot trust its own clock would otherwise start that much in
 * the past, and reads at its timestamps would return expired rows.
 */
function withClockAdvanced(status: NodeStatus, ms: number): NodeStatus {
  const { clock } = status;
  if (clock === undefined) return status;
  return { ...status, clock: { ...clock, wallMs: clock.wallMs + ms } };
}

function errorOf({ code, message, hint, isRetryable: retryable, details }: Failure): NokvError {
  return new NokvError(code, message, { hint, retryable, details });
}
