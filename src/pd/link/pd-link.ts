/**
 * How a store reaches the control plane, on the path of every write. It has a connection to each member, asks the one that leads, and finds
 * the next one when that is silent, or says that it leads no more.
 *
 * Timestamps that are wanted in one turn travel as one question. No stock is kept: a timestamp is later than everything that was given out
 * before the call, so the question has to leave after it.
 */
import type { Env } from '../../base/env.js';
import { ClosedError, NokvError, TimeoutError } from '../../base/errors.js';
import type {
  Answer,
  Call,
  Failure,
  NodeStatus,
  Pd,
  Result,
  SafePoints,
} from '../../rpc/messages/calls.js';
import type { StoresCall, StoresReport } from '../../rpc/messages/stores-report.js';
import type { CallerIdentity } from '../../rpc/net/caller.js';
import type { ClusterRecord, RecordHolder } from '../../rpc/messages/cluster-record.js';
import { TurnOutbox } from '../../rpc/net/turn-outbox.js';
import { PdConnection } from './pd-connection.js';
import {
  type Question,
  type QuestionOwner,
  SingleQuestion,
  TimestampQuestion,
} from './pd-request.js';
import { TIMESTAMPS_MAX } from '../tso/timestamps.js';

export interface PdLinkOptions {
  /** Of all members. */
  readonly addresses: readonly string[];
  /** Who asks: of which cluster may change. */
  readonly identity: () => Omit<CallerIdentity, 'wantedStoreId' | 'address' | 'records'>;
  /** Checks the cluster record of each member. Connections wait for it. */
  readonly records?: Promise<RecordHolder>;
  /** Receives the cluster record of the PD leader whenever it has accepted a report. */
  readonly onReported?: (record: ClusterRecord) => void;
  /** How long timestamps are waited for; default 500. */
  readonly timestampMs?: number;
}

/** Writes to single rows wait for it when nobody answers. Less, and a busy machine counts as a dead control plane. */
const TIMESTAMP_MS = 500;
/** After so long without a word another member is asked, if there is one; and nobody is waited for when none is connected. */
const SILENT_MS = 100;
const REPORT_MS = 1_000;
/** An election is under way, or a member has too much to do. */
const RETRY_MS = 10;
const HOPS_MAX = 3;

export class PdLink implements Pd, QuestionOwner {
  readonly #env: Env;
  readonly #timestampMs: number;
  readonly #connections: readonly PdConnection[];
  readonly #onReported: PdLinkOptions['onReported'];
  /** Why PD refused the last report. Each reason is logged once. */
  #refusal: string;
  #leader: PdConnection | undefined;
  /** Who is asked next while nobody is known to lead. */
  #next: number;
  /** It takes more until it leaves. */
  #gathering: TimestampQuestion | undefined;
  /** To be asked again when there is a connection, or later. */
  #idle: Question[];
  #isRetryDue: boolean;
  #isClosed: boolean;

  /** Connects at once, and until `close`. Requires addresses that `addressOf` reads. */
  constructor(env: Env, options: PdLinkOptions) {
    const { addresses, identity, records, timestampMs = TIMESTAMP_MS } = options;
    this.#onReported = options.onReported;
    this.#refusal = '';
    this.#env = env;
    this.#timestampMs = timestampMs;
    this.#leader = undefined;
    this.#next = 0;
    this.#gathering = undefined;
    this.#idle = [];
    this.#isRetryDue = false;
    this.#isClosed = false;
    const outbox = new TurnOutbox(env.clock);
    const caller = (): CallerIdentity => ({ ...identity(), wantedStoreId: 0 });
    const onOpen = (): void => {
      this.#goOn();
    };
    this.#connections = addresses.map(
      (address) => new PdConnection(env, outbox, address, caller, onOpen, records),
    );
  }

  timestamps(count: number, above: number): Promise<number> {
    return new Promise((resolve, reject) => {
      const waiter = { count, above, resolve, reject };
      const gathering = this.#gathering;
      const hasRoom = gathering !== undefined && gathering.count + count <= TIMESTAMPS_MAX;
      if (hasRoom && !gathering.hasLeft && !gathering.isSettled) {
        gathering.add(waiter);
        return;
      }
      const question = new TimestampQuestion(this);
      question.add(waiter);
      this.#gathering = question;
      this.#begin(question, this.#timestampMs);
    });
  }

  /** The first of `count` numbers that were never given out before. @throws (rejects) as `report` */
  async ids(count: number): Promise<number> {
    const result = await this.#askFor(() => ({ kind: 'ids', count }));
    return result.kind === 'numbers' ? result.first : 0;
  }

  async report(status: NodeStatus, oldest: number): Promise<SafePoints> {
    const { clock } = this.#env;
    const takenMs = clock.monotonicMs();
    const result = await this.#askFor(() => {
      const waitedMs = Math.floor(clock.monotonicMs() - takenMs);
      return { kind: 'report', status: withClockAdvanced(status, waitedMs), oldest };
    });
    return result.kind === 'report' ? result : { safePoint: 0, released: 0 };
  }

  async stores(call: StoresCall): Promise<StoresReport> {
    const result = await this.#askFor(() => call);
    return result.kind === 'stores' ? result : { stores: [], operators: [] };
  }

  /** The text of a view. @throws (rejects) likewise */
  async view(name: string): Promise<string> {
    const result = await this.#askFor(() => ({ kind: 'view', name }));
    return result.kind === 'view' ? result.json : '';
  }

  #askFor(call: () => Call): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.#begin(new SingleQuestion(this, call, resolve, reject), REPORT_MS);
    });
  }

  #begin(question: Question, patienceMs: number): void {
    if (this.#isClosed) {
      question.reject(new ClosedError('ask the control plane', 'node'));
      return;
    }
    const firstMs = Math.min(patienceMs, SILENT_MS);
    this.#waitFor(question, firstMs, () => {
      if (question.isSettled) return;
      if (patienceMs > firstMs && this.#hasHope(question)) {
        this.#waitFor(question, patienceMs - firstMs, () => {
          this.#expire(question);
        });
      } else this.#expire(question);
    });
    this.#ask(question);
  }

  /** In a process that stood still timers come first, and then what has arrived: the answer may be there. */
  #waitFor(question: Question, ms: number, onEnd: () => void): void {
    const { clock } = this.#env;
    question.timer = clock.setTimer(ms, () => {
      void clock.nextTurn().then(onEnd);
    });
  }

  /** May somebody still answer it? From one that is silent it goes on to another one. */
  #hasHope(question: Question): boolean {
    const { connection, askedMs } = question;
    const isOther = (one: PdConnection): boolean => one !== connection && one.isTalking;
    if (connection === undefined || !this.#connections.some(isOther)) {
      return this.#choose() !== undefined;
    }
    if (connection.doubt(askedMs)) {
      this.#follow(connection, 0);
      this.#ask(question);
    }
    return true;
  }

  #ask(question: Question): void {
    const connection = this.#choose();
    question.connection = connection;
    question.askedMs = this.#env.clock.monotonicMs();
    if (connection === undefined) this.#idle.push(question);
    else connection.ask(question);
  }

  #choose(): PdConnection | undefined {
    if (this.#leader?.isTalking === true) return this.#leader;
    const count = this.#connections.length;
    for (let i = 0; i < count; i++) {
      const connection = this.#connections[(this.#next + i) % count];
      if (connection?.isTalking === true) return connection;
    }
    return undefined;
  }

  /** Those that have waited for a connection, or for an election, go on. */
  #goOn(): void {
    const idle = this.#idle;
    this.#idle = [];
    for (const question of idle) if (!question.isSettled) this.#ask(question);
  }

  #askLater(question: Question): void {
    question.hops = 0;
    this.#idle.push(question);
    if (this.#isRetryDue) return;
    this.#isRetryDue = true;
    this.#env.clock.setTimer(RETRY_MS, () => {
      this.#isRetryDue = false;
      this.#goOn();
    });
  }

  answered(question: Question, { result, failure }: Answer): void {
    const { connection } = question;
    if (result !== undefined) {
      this.#leader = connection;
      if (result.kind === 'report' && connection !== undefined) {
        this.#onReported?.(connection.record);
      }
      if (this.#settle(question)) question.resolve(result);
      return;
    }
    if (question.isSettled || failure === undefined) return;
    const error = errorOf(failure);
    question.lastFailure = error;
    if (failure.code === 'NOKV_REFUSED' && failure.message !== this.#refusal) {
      this.#refusal = failure.message;
      this.#env.log.write('error', 'refused by the control plane', { reason: failure.message });
    }
    if (failure.code === 'NOKV_BUSY') {
      this.#askLater(question);
    } else if (failure.isRetryable) {
      this.#follow(connection, Number(failure.details['leaderStore'] ?? 0));
      this.#askAgain(question);
    } else if (question instanceof TimestampQuestion && question.waiters.length > 1) {
      this.#askOneByOne(question);
    } else if (this.#settle(question)) {
      question.reject(error);
    }
  }

  unanswered(question: Question, reason: Error): void {
    if (question.isSettled) return;
    question.lastFailure = reason;
    this.#follow(question.connection, 0);
    this.#askAgain(question);
  }

  /** `asked` does not lead; `leaderStore` does, or nobody. */
  #follow(asked: PdConnection | undefined, leaderStore: number): void {
    const leader = this.#connections.find(
      ({ storeId }) => leaderStore > 0 && storeId === leaderStore,
    );
    if (leader?.isTalking === true) {
      this.#leader = leader;
    } else if (this.#leader === asked || this.#leader === undefined) {
      this.#leader = undefined;
      this.#next = asked === undefined ? 0 : this.#connections.indexOf(asked) + 1;
    }
  }

  #askAgain(question: Question): void {
    if (this.#isClosed) {
      if (this.#settle(question)) question.reject(new ClosedError('ask the control plane', 'node'));
      return;
    }
    const isNext = this.#choose() !== question.connection;
    if (!isNext || ++question.hops > HOPS_MAX) this.#askLater(question);
    else this.#ask(question);
  }

  /** One of them wants what cannot be: the others need not suffer. */
  #askOneByOne(question: TimestampQuestion): void {
    if (!this.#settle(question)) return;
    for (const waiter of question.waiters) {
      const own = new TimestampQuestion(this);
      own.add(waiter);
      this.#begin(own, this.#timestampMs);
    }
  }

  #expire(question: Question): void {
    if (!this.#settle(question)) return;
    const { connection, askedMs, lastFailure } = question;
    if (connection?.doubt(askedMs) === true) this.#follow(connection, 0);
    const unreached = this.#connections.every(({ failure }) => failure !== '');
    const why =
      lastFailure?.message ??
      (unreached ? this.#connections[0]?.failure : undefined) ??
      'no answer in time';
    const hint =
      'What needs no order between regions goes on; see that "nokv pd" runs, and its log';
    const init = { hint, outcome: 'none', retryable: true, cause: lastFailure } as const;
    question.reject(new TimeoutError(`Cannot ask the control plane: ${why}`, init));
  }

  /** False: it was before. */
  #settle(question: Question): boolean {
    if (question.isSettled) return false;
    question.isSettled = true;
    question.timer?.cancel();
    return true;
  }

  /** Who waits is told so. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const connection of this.#connections) connection.close();
    for (const question of this.#idle) this.#askAgain(question);
  }
}

/**
 * A report can wait a second for a PD election, but PD takes its clock reading as current. A new PD leader that cannot trust its own clock
 * would start that much in the past, and reads at its timestamps would return expired rows.
 */
function withClockAdvanced(status: NodeStatus, ms: number): NodeStatus {
  const { clock } = status;
  if (clock === undefined) return status;
  return { ...status, clock: { ...clock, wallMs: clock.wallMs + ms } };
}

function errorOf({ code, message, hint, isRetryable: retryable, details }: Failure): NokvError {
  return new NokvError(code, message, { hint, retryable, details });
}
