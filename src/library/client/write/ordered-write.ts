/**
 * The place of one plain write in the order of its client (write-order.ts): its predecessors, its successors and its
 * line.
 */

import { rowName } from '../../../base/rows/row-name.js';
import { PREDECESSORS_MAX, type Result } from '../../../cluster/rpc/messages/calls.js';
import type { WriteCall } from '../../../cluster/rpc/messages/kv.js';
import type { CallContext } from '../routing/call-context.js';
import { RUNNING_MAX } from '../routing/call-queue.js';

/** Sends a write, and retries it until the deadline of its context. It must not throw synchronously. */
export type SendWrite = (context: CallContext, call: WriteCall, bytes: number) => Promise<Result>;

const NO_CALL: WriteCall = { kind: 'write', conditions: [], operations: [] };
const NO_ROWS: readonly string[] = [];
const NO_WAITERS: readonly (() => void)[] = [];

/**
 * The writes that follow one first write. A line limits those that are sent early, because one refused request makes
 * the leader refuse all that follow it. Each such refusal lowers the limit by one, and each finished write raises it by
 * one. Without locks, a line therefore wastes at most RUNNING_MAX requests plus one for each of its writes.
 */
class Line {
  limit = RUNNING_MAX;
  /** The number of running writes that were sent early. */
  running = 0;
  /** The writes in the state `ordered` that could be sent early if there were room. */
  readonly stalled = new Set<OrderedWrite>();
  /** True if the line admits no further write. Only a client with a strict timeout sets it. */
  isSlow = false;
  /** The time since which all writes have ended slowly, or Infinity. */
  #slowSinceMs = Number.POSITIVE_INFINITY;

  /**
   * Records the end of a write that was called at `calledMs`. The line is slow once its writes have taken half of the
   * timeout for a tenth of it. The writes that end together after an election or a `clear` therefore cause no refusal.
   */
  recordProgress(calledMs: number, nowMs: number, timeoutMs: number): void {
    const isPrompt = nowMs - calledMs <= timeoutMs / 2;
    this.#slowSinceMs = isPrompt ? Number.POSITIVE_INFINITY : Math.min(this.#slowSinceMs, nowMs);
    this.isSlow = nowMs - this.#slowSinceMs >= timeoutMs / 10;
  }

  get hasRoom(): boolean {
    return this.running < this.limit;
  }

  /** Removes and returns the oldest stalled write, if there is room for it. */
  takeStalled(): OrderedWrite | undefined {
    if (this.stalled.size === 0 || !this.hasRoom) return undefined;
    const [oldest] = this.stalled;
    this.stalled.delete(oldest as OrderedWrite);
    return oldest;
  }
}

/** One call of `put`, `del`, `add`, `min`, `max`, `batch`, `deleteRange` or `clear`. */
export class OrderedWrite {
  readonly context: CallContext;
  call: WriteCall;
  readonly bytes: number;
  /** The `rowName` of each operation. Every condition is on one of these rows. */
  rows: readonly string[];
  readonly send: SendWrite;
  resolve!: (result: Result) => void;
  reject!: (error: unknown) => void;
  /**
   * False for a range delete, which takes several steps, and for an exempt write, which overtakes other calls in the
   * client.
   */
  readonly isPipelined: boolean;
  hasFailed = false;
  /**
   * A write that has settled finishes only after its predecessors, because its successors must still wait for those.
   */
  isFinished = false;
  /**
   * False if nothing has happened to the predecessors since the last attempt began, so that another one would be
   * refused again.
   */
  hasChance = true;
  /** It may still list finished writes while `awaited` exceeds PREDECESSORS_MAX. */
  predecessors: OrderedWrite[] | undefined = undefined;
  /** The number of predecessors. */
  awaited = 0;
  /** The later writes that have this one as a predecessor. */
  successors: OrderedWrite[] | undefined = undefined;
  /** It is undefined until the write has a predecessor or a successor. */
  line: Line | undefined = undefined;
  /** Resolves the promises of `untilFinished`. */
  #waiters: (() => void)[] | undefined = undefined;

  constructor(context: CallContext, call: WriteCall, bytes: number, send: SendWrite) {
    this.context = context;
    this.call = call;
    this.bytes = bytes;
    this.rows = call.operations.map(({ family, key }) => rowName(family, key));
    this.send = send;
    this.isPipelined = context.priority === 'ordinary' && (call.clears?.length ?? 0) === 0;
  }

  get isRunning(): boolean {
    const { state } = this.context;
    return state !== 'ordered' && state !== 'settled';
  }

  /** True for a range delete, for `clear`, and for a batch that has not run as a single request. */
  get hasTakenSteps(): boolean {
    const { clears = [], operations } = this.call;
    return clears.length > 0 || (operations.length > 1 && this.context.number === 0);
  }

  /** Adds a predecessor to this write, which must be the newest. */
  follow(earlier: OrderedWrite | undefined): void {
    if (earlier === undefined || earlier === this || earlier.successors?.at(-1) === this) return;
    this.#link(earlier);
  }

  #link(earlier: OrderedWrite): void {
    earlier.successors = appended(earlier.successors, this);
    this.predecessors = appended(this.predecessors, earlier);
    this.awaited++;
  }

  /** Joins the line of the first predecessor, or begins one. The predecessors that have no line get it too. */
  joinLine(): void {
    const predecessors = this.predecessors as OrderedWrite[];
    const line = (this.line = predecessors[0]?.line ?? new Line());
    for (const earlier of predecessors) earlier.line ??= line;
  }

  /**
   * Replaces each predecessor that has failed by its own predecessors. A leader would refuse every request that names a
   * write which it has not evaluated, so each write that is shed would otherwise empty the pipeline of its key.
   */
  skipFailedPredecessors(): void {
    if (this.awaited > PREDECESSORS_MAX || this.predecessors?.some(hasFailed) !== true) return;
    for (const failed of this.predecessors.filter(hasFailed)) {
      if (this.awaited - 1 + failed.awaited > PREDECESSORS_MAX) continue;
      failed.successors?.splice(failed.successors.lastIndexOf(this), 1);
      this.predecessors = this.predecessors.filter((earlier) => earlier !== failed);
      this.awaited--;
      for (const earlier of failed.predecessors ?? []) {
        if (!earlier.isFinished && !this.predecessors.includes(earlier)) this.#link(earlier);
      }
      this.hasChance = true;
    }
    this.updatePredecessors();
  }

  /** Drops the finished predecessors from the list, and from the requests that have yet to be sent. */
  updatePredecessors(): void {
    if (this.predecessors === undefined || this.awaited > PREDECESSORS_MAX) return;
    if (this.awaited === 0) {
      this.predecessors = undefined;
    } else if (this.awaited < this.predecessors.length) {
      this.predecessors = this.predecessors.filter(({ isFinished }) => !isFinished);
    }
    this.context.predecessors = this.predecessors?.map(({ context }) => context);
  }

  /** Takes over the deadline of a write ahead if it is later, as it is when that write's timeout has started again. */
  inheritDeadline({ context }: OrderedWrite): void {
    this.context.deadlineMs = Math.max(this.context.deadlineMs, context.deadlineMs);
  }

  /**
   * Returns true if the write may be sent although it has predecessors. A write that lacks only room joins the stalled
   * ones.
   */
  mayStartEarly(): boolean {
    if (!this.isPipelined || !this.hasChance || this.awaited > PREDECESSORS_MAX) return false;
    if (this.predecessors?.every(({ context }) => context.isAhead) !== true) return false;
    const { hasRoom, stalled } = this.line as Line;
    if (!hasRoom) stalled.add(this);
    return hasRoom;
  }

  /**
   * Called when this write is out of order. The leader will refuse its successors in flight too, so no write may be
   * sent behind them. Otherwise each refused write would be repeated only after its successor has left, and a busy line
   * would send all its writes twice.
   */
  holdBackSuccessors(): void {
    const doomed: OrderedWrite[] = [this];
    for (const { successors } of doomed) {
      for (const later of successors ?? []) {
        if (later.context.isAhead && later.context.state === 'sent') {
          later.context.isAhead = false;
          doomed.push(later);
        }
      }
    }
  }

  untilFinished(): Promise<void> {
    return new Promise((resolve) => (this.#waiters ??= []).push(resolve));
  }

  /**
   * A dead write in the old generation must not keep its payload and all later writes of its key alive (see
   * `PendingCall.succeed`).
   */
  finish(): void {
    this.isFinished = true;
    this.call = NO_CALL;
    this.rows = NO_ROWS;
    for (const resolve of this.#waiters ?? NO_WAITERS) resolve();
    this.successors = this.context.onQueued = this.#waiters = undefined;
  }
}

const hasFailed = (write: OrderedWrite): boolean => write.hasFailed && !write.isFinished;

/** Most lists keep one element, and a push to an empty array would allocate room for 17. */
function appended(writes: OrderedWrite[] | undefined, write: OrderedWrite): OrderedWrite[] {
  writes?.push(write);
  return writes ?? [write];
}
