/**
 * Accounts for the time of a request. The request always waits for exactly one thing, and the code that hands it to
 * the next stage says for what. Every request has a trace, so a step only adds integers, and the requests of one batch
 * share one reading of the clock. All times are those of a ThreadClock, and exclude the blocks of the thread.
 */

import type { SlowCaller, Wait } from '../../../base/slow/slow-record.js';
import type { ThreadClock } from '../../../base/slow/thread-clock.js';

type Stage = Exclude<Wait, 'thread'>;

/** What the traces of one node share. */
export interface TraceHost {
  readonly thread: ThreadClock;
  /** Returns the connection behind the holder id of a reservation (raftstore/execute/reservations.ts). */
  holderOf(holder: number): SlowCaller | undefined;
}

/**
 * The progress of a Raft entry, which all requests that wait for it share. They wait for the disk until the entry is
 * durable on this store, then for replication until it is committed, and then in the queue of the applier.
 */
export class EntryProgress {
  readonly proposedMs: number;
  /** These times are -1 until the step has happened. */
  durableMs = -1;
  committedMs = -1;

  constructor(readonly thread: ThreadClock) {
    this.proposedMs = thread.runningMs();
  }
}

/** Counts for how many consecutive samples one holder has blocked a request, and remembers the longest such run. */
interface Blockers {
  holder: number;
  samples: number;
  longest: number;
  caller: SlowCaller | undefined;
}

export class RequestTrace {
  readonly #host: TraceHost;
  #stage: Stage | EntryProgress;
  #sinceMs: number;
  #queueMs = 0;
  #lockMs = 0;
  #timestampMs = 0;
  #replicationMs = 0;
  #diskMs = 0;
  #blockers: Blockers | undefined = undefined;

  /** `arrivedMs` is a time of the monotonic clock. */
  constructor(host: TraceHost, arrivedMs: number, stage: Stage) {
    this.#host = host;
    this.#stage = stage;
    this.#sinceMs = host.thread.watch(arrivedMs);
  }

  /** Moves the traces of a batch to a stage. With `from`, it moves only those that are in that stage. */
  static enterAll(
    batch: readonly { readonly request: { readonly trace?: RequestTrace | undefined } }[],
    stage: Stage | EntryProgress,
    from?: Stage,
  ): void {
    let nowMs: number | undefined;
    for (const { request } of batch) {
      const { trace } = request;
      if (trace === undefined || (from !== undefined && trace.#stage !== from)) continue;
      trace.enter(stage, (nowMs ??= trace.#host.thread.runningMs()));
    }
  }

  enter(stage: Stage | EntryProgress, nowMs = this.#host.thread.runningMs()): void {
    const left = this.#stage;
    this.#stage = stage;
    if (typeof left === 'string') {
      this.#spend(left, nowMs);
      return;
    }
    this.#spend('disk', left.durableMs < 0 ? nowMs : left.durableMs);
    this.#spend('replication', left.committedMs < 0 ? nowMs : left.committedMs);
    this.#spend('queue', nowMs);
  }

  /** Makes a write wait for the entry of a draft, and returns its progress. The first write of a draft creates that. */
  enterEntry(progress = new EntryProgress(this.#host.thread)): EntryProgress {
    this.enter(progress, progress.proposedMs);
    return progress;
  }

  #spend(stage: Stage, untilMs: number): void {
    const ms = untilMs - this.#sinceMs;
    if (ms <= 0) return;
    this.#sinceMs = untilMs;
    if (stage === 'queue') this.#queueMs += ms;
    else if (stage === 'timestamp') this.#timestampMs += ms;
    else if (stage === 'replication') this.#replicationMs += ms;
    else if (stage === 'disk') this.#diskMs += ms;
    else this.#lockMs += ms;
  }

  /** Takes one sample of the holder that blocks the request. A request in a long line waits for many in turn. */
  sampleBlocker(holder: number): void {
    const blockers = (this.#blockers ??= { holder, samples: 0, longest: 0, caller: undefined });
    blockers.samples = blockers.holder === holder ? blockers.samples + 1 : 1;
    blockers.holder = holder;
    if (blockers.samples <= blockers.longest) return;
    blockers.longest = blockers.samples;
    blockers.caller = this.#host.holderOf(holder);
  }

  /** The connection that has blocked the request for the longest time. */
  get blocker(): SlowCaller | undefined {
    return this.#blockers?.caller;
  }

  /** Ends the trace of a request that has taken `ms` by the ordinary clock, and returns its waits. */
  finish(ms: number): Record<Wait, number> {
    this.enter('queue');
    const [queue, lock, disk] = [this.#queueMs, this.#lockMs, this.#diskMs];
    const [timestamp, replication] = [this.#timestampMs, this.#replicationMs];
    const thread = Math.floor(ms - queue - lock - timestamp - replication - disk);
    return { queue, lock, timestamp, replication, disk, thread };
  }
}
