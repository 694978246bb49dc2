/** A call of a client that is not settled: what is asked, by which name, and what became of earlier attempts. */
import { NokvError, TimeoutError } from '../../base/errors.js';
import type { Answer, Call, Request, Result } from '../../rpc/messages/calls.js';
import type { Caller } from '../../rpc/net/caller.js';
import type { Asker, ClientConnection } from '../../rpc/net/client-connection.js';

/** Who decides what follows an attempt. */
export interface CallOwner {
  readonly clientId: number;
  nowMs(): number;
  answered(pending: PendingCall, answer: Answer): void;
  unanswered(pending: PendingCall, reason: Error): void;
}

/** A write among those of its client, however often and wherever it is sent. */
export class WriteName {
  /** 0: it was not sent yet. */
  number = 0;
  /** When it was first sent, of the attempts that may still have an effect. */
  firstSentMs = 0;
  /** An earlier attempt may have been done, or may be done yet. */
  isInDoubt = false;
  /** A two-phase commit has used the timestamp of the write's reads as its startTs. */
  isNamed = false;

  /**
   * The error that the caller gets. Once an attempt is in doubt, no later failure proves that nothing was written. The error is then
   * always a timeout, and the refusal is not its cause: `hasCode` would find a conflict there, which callers answer with a retry.
   */
  failure(error: unknown): unknown {
    if (!this.isInDoubt || !(error instanceof NokvError)) return error;
    if (error.outcome === 'unknown' && error.code === 'NOKV_TIMEOUT') return error;
    return new TimeoutError(`Cannot say whether it is written: ${error.message}`, {
      outcome: 'unknown',
    });
  }
}

/** What a call is made of. */
export type CallPlan = Pick<
  PendingCall,
  'call' | 'name' | 'write' | 'bytes' | 'regionId' | 'deadlineMs'
> &
  Partial<Pick<PendingCall, 'clocks' | 'rangeVersion'>>;

export class PendingCall implements Asker {
  readonly call: Call;
  /** As errors name it: "put". */
  readonly name: string;
  /** Of a write; one that is no write has the number 0. */
  readonly write: WriteName;
  readonly bytes: number;
  /** 0: of none, or whichever has its first row. */
  readonly regionId: number;
  /** The epoch version that the region must have; 0: any. */
  readonly rangeVersion: number;
  /** Monotonic, as all times here. */
  deadlineMs: number;
  /** Of the nodes, at the moment that the call speaks of. */
  readonly clocks: ReadonlyMap<Caller, number> | undefined;
  readonly resolve: (result: Result) => void;
  readonly reject: (error: Error) => void;
  readonly #owner: CallOwner;
  /** Where it is asked now, and how to take it back. */
  connection: ClientConnection | undefined;
  askId: number;
  /** The present attempt has gone out. */
  isSent: boolean;
  /** Attempts that failed. */
  failures: number;
  /** Times that it was sent on to another leader at once. */
  hops: number;
  /** Not before; 0: now. */
  retryMs: number;
  lastFailure: Error | undefined;
  /** It has had its turn. */
  hasRun: boolean;
  isSettled: boolean;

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
    this.regionId = what.regionId;
    this.rangeVersion = what.rangeVersion ?? 0;
    this.deadlineMs = what.deadlineMs;
    this.clocks = what.clocks;
    this.resolve = resolve;
    this.reject = reject;
    this.#owner = owner;
    this.connection = undefined;
    this.askId = 0;
    this.isSent = false;
    this.failures = 0;
    this.hops = 0;
    this.retryMs = 0;
    this.lastFailure = undefined;
    this.hasRun = false;
    this.isSettled = false;
  }

  /** Who has been asked once and could not tell sends it to the leader. */
  get isForAnybody(): boolean {
    const { call } = this;
    const isPast = (call.kind === 'get' || call.kind === 'scan') && call.at?.version === 0;
    return isPast && this.hops + this.failures === 0;
  }

  request(caller: Caller): Request {
    const nowMs = this.#owner.nowMs();
    this.isSent = true;
    // Attempts that surely did nothing leave nothing behind that could be met.
    const { write } = this;
    if (!write.isInDoubt) write.firstSentMs = nowMs;
    const command = {
      client: this.#owner.clientId,
      number: write.number,
      sentMs: caller.nodeClockAt(write.firstSentMs),
      isRepeated: write.isInDoubt,
    };
    return {
      leftMs: this.deadlineMs - nowMs,
      regionId: this.regionId,
      rangeVersion: this.rangeVersion,
      term: 0,
      command: write.number > 0 ? command : undefined,
      call: this.#callFor(caller),
    };
  }

  /** What it says of time is in the clock of the node. */
  #callFor(caller: Caller): Call {
    const { call } = this;
    if (call.kind !== 'changes' || call.after !== undefined) return call;
    return { ...call, sinceMs: this.clocks?.get(caller) ?? caller.nodeClockAt(call.sinceMs) };
  }

  answered(answer: Answer): void {
    this.#owner.answered(this, answer);
  }

  unanswered(reason: Error): void {
    this.#owner.unanswered(this, reason);
  }
}
