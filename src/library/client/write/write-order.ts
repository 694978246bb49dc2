/**
 * Makes the overlapping plain writes of one client take effect in the order of their calls, although the caller awaits
 * none of them.
 *
 * The *predecessors* of a write are the unfinished earlier writes with which it shares a key. A write that waited for
 * all of them would cost a hot key one round trip each. It is therefore sent *early*, as soon as each predecessor runs
 * as a single request. It names their request ids, and the leader evaluates it only after all of them
 * (raftstore/write/request-evaluator.ts). So the order does not depend on routes, leaders or connections.
 *
 * The leader refuses a write that has overtaken a predecessor, without an effect. That write is sent again when a
 * predecessor is sent again or finishes. The successors of a write that waits for a lock thus arrive behind each of its
 * attempts, and pass with it unless another lock arrives between them.
 *
 * Admission control decides before a write gets a place in the order, so a refusal does not interrupt the writes of its
 * key. It considers the backlog of the write's region, and the number and size of all unfinished writes. A slow line
 * counts only with a strict timeout.
 *
 * The timeout of a waiting write starts again whenever a write ahead ends, unless that write has timed out or was
 * refused as overload. A long line therefore does not time out while it moves, and during an outage its writes do not
 * each wait for a timeout of their own.
 *
 * A write waits only for earlier plain writes, and transactions never wait here once they have begun, so there is no
 * cycle.
 * docs/reference/open-and-connect.md lists what remains unordered.
 */

import { assert, checksInvariants } from '../../../base/assert.js';
import { detach } from '../../../base/bytes/bytes.js';
import { BusyError, TimeoutError } from '../../../base/errors.js';
import { FIRST_KEY, type RowRange } from '../../../base/key-range.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { Result } from '../../../cluster/rpc/messages/calls.js';
import type { WriteCall } from '../../../cluster/rpc/messages/kv.js';
import { overloaded, Refusals } from '../routing/backlog.js';
import { type CallContext, type ContextEnv, isOutOfOrder } from '../routing/call-context.js';
import { CALLS_BYTES_MAX, CALLS_MAX, RUNNING_MAX, tooMany } from '../routing/call-queue.js';
import { OrderedWrite, type SendWrite } from './ordered-write.js';

export interface OrderHost {
  readonly env: ContextEnv;
  readonly timeoutMs: number;
  /** If true, only a write of several steps, such as `clear`, starts the timeout of the writes behind it again. */
  readonly isTimeoutStrict: boolean;
  readonly send: SendWrite;
  /** False if the region of this key has more requests waiting than it can serve in time. */
  admits(key: Uint8Array): boolean;
}

const NO_WRITES: readonly OrderedWrite[] = [];

/** The names in [start, end), and the latest write that deletes them. */
interface Span {
  readonly start: string;
  readonly end: string;
  readonly write: OrderedWrite;
}

export class WriteOrder {
  readonly #host: OrderHost;
  readonly #refusals: Refusals;
  /** The latest write of each key, by `rowName`. A write that follows it also follows all older ones. */
  readonly #latest = new Map<string, OrderedWrite>();
  /** Sorted and disjoint. */
  #spans: Span[] = [];
  /** The writes that may be able to start or finish now. It is empty outside of `#advance`. */
  #changed: OrderedWrite[] = [];
  #isAdvancing = false;
  /** The number and the size of the unfinished writes. */
  #count = 0;
  #bytes = 0;

  constructor(host: OrderHost) {
    this.#host = host;
    this.#refusals = new Refusals(host.env.clock);
  }

  /**
   * Admits a write, and sends it in its order. With `send`, that function runs instead, and `call` only names the
   * ranges that it deletes. The values of the puts are copied here, and only after admission, so that a refusal is
   * cheap.
   * @throws (rejects) the errors of `send`; BusyError if the write cannot be served in time; TimeoutError if its
   * predecessors end too late
   */
  run(context: CallContext, call: WriteCall, bytes: number, send = this.#host.send): Promise<Result> {
    if (context.priority === 'renewal') return send(context, withOwnValues(call), bytes);
    const write = new OrderedWrite(context, call, bytes, send);
    const refusal = context.priority === 'ordinary' ? this.#refusalOf(write) : undefined;
    if (refusal !== undefined) return new Promise((_, reject) => this.#refusals.report(refusal, reject));
    context.isAdmitted = true;
    write.call = withOwnValues(call);
    if (write.isPipelined) context.onQueued = () => this.#onQueued(write);
    this.#count++;
    this.#bytes += bytes;
    for (const range of call.clears ?? []) this.#indexRange(write, range);
    for (const row of write.rows) this.#indexKey(write, row);
    return new Promise((resolve, reject) => {
      write.resolve = resolve;
      write.reject = reject;
      if (write.awaited === 0) {
        this.#send(write);
        return;
      }
      write.joinLine();
      write.skipFailedPredecessors();
      if (write.awaited > 0 && !write.mayStartEarly()) context.enter('ordered');
      else this.#send(write);
    });
  }

  /** Returns the error with which admission control refuses a new write, or undefined if it admits the write. */
  #refusalOf({ context, call, bytes, rows }: OrderedWrite): BusyError | undefined {
    if (this.#count >= CALLS_MAX || (this.#bytes > 0 && this.#bytes + bytes > CALLS_BYTES_MAX)) {
      return tooMany(this.#count);
    }
    if (this.#host.isTimeoutStrict && this.#hasSlowLine(rows)) return overloaded(context.name, this.#host.timeoutMs);
    const first = call.operations[0];
    if (first === undefined || this.#host.admits(first.key)) return undefined;
    return overloaded(context.name, this.#host.timeoutMs);
  }

  /**
   * Each batch across regions gives its successors more time, so only a refusal bounds the wait in a line of such
   * batches.
   */
  #hasSlowLine(rows: readonly string[]): boolean {
    return rows.some((row) => this.#latest.get(row)?.line?.isSlow === true);
  }

  /**
   * Resolves when the writes of a key that have been called so far have finished. Returns undefined if there are none.
   */
  untilFinished(family: number, key: Uint8Array): Promise<void> | undefined {
    return this.#latestOf(rowName(family, key))?.untilFinished();
  }

  #latestOf(row: string): OrderedWrite | undefined {
    // An entry of `#latest` is newer than any span that covers it.
    const span = this.#spans[this.#spanIndex(row)];
    return this.#latest.get(row) ?? (span && span.start <= row ? span.write : undefined);
  }

  #indexKey(write: OrderedWrite, row: string): void {
    write.follow(this.#latestOf(row));
    this.#latest.set(row, write);
  }

  /**
   * The write replaces the keys and spans within its range, because a later write that waits for it also waits for
   * their writes.
   */
  #indexRange(write: OrderedWrite, range: RowRange): void {
    const { family } = range;
    const start = rowName(family, range.start ?? FIRST_KEY);
    const end = range.end === undefined ? rowName(family + 1, FIRST_KEY) : rowName(family, range.end);
    if (start >= end) return;
    for (const [row, earlier] of this.#latest) {
      if (row < start || row >= end) continue;
      write.follow(earlier);
      this.#latest.delete(row);
    }
    const first = this.#spanIndex(start);
    const pieces: Span[] = [{ start, end, write }];
    let next = first;
    for (let old = this.#spans[next]; old !== undefined && old.start < end; old = this.#spans[++next]) {
      write.follow(old.write);
      if (old.start < start) pieces.unshift({ ...old, end: start });
      if (old.end > end) pieces.push({ ...old, start: end });
    }
    this.#spans.splice(first, next - first, ...pieces);
  }

  /** Returns the index of the first span that ends after this name. */
  #spanIndex(row: string): number {
    let low = 0;
    let high = this.#spans.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#spans[middle] as Span).end > row) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  /** Starts or finishes the given writes as far as possible, and then those that depend on them. */
  #advance(writes: readonly OrderedWrite[]): void {
    for (const write of writes) if (!write.isRunning) this.#changed.push(write);
    if (this.#isAdvancing || this.#changed.length === 0) return;
    this.#isAdvancing = true;
    // The list grows during the loop. Recursion could overflow the stack, because each write of a hot key starts the
    // next one.
    for (const write of this.#changed) {
      const { context } = write;
      if (context.state === 'ordered' && (write.awaited === 0 || write.mayStartEarly())) this.#start(write);
      if (context.state === 'settled' && write.awaited === 0 && !write.isFinished) this.#finish(write);
    }
    this.#changed = [];
    this.#isAdvancing = false;
  }

  /** Sends a write that has waited, or fails it if its deadline has passed. */
  #start(write: OrderedWrite): void {
    const { context, line } = write;
    for (const earlier of write.predecessors ?? NO_WRITES) write.inheritDeadline(earlier);
    context.enter('running');
    line?.stalled.delete(write);
    if (context.leftMs > 0) this.#send(write);
    else this.#fail(write, context.failure(tooLate(context.name, this.#host.timeoutMs)));
  }

  #send(write: OrderedWrite): void {
    const { context } = write;
    write.updatePredecessors();
    if (checksInvariants(this.#host.env)) {
      const named = context.predecessors?.filter(({ number }) => number > 0).length ?? 0;
      assert(named === write.awaited, 'write order: a request names all its predecessors');
    }
    write.hasChance = false;
    const line = write.awaited > 0 ? write.line : undefined;
    if (line !== undefined) line.running++;
    write.send(context, write.call, write.bytes).then(
      (result) => {
        if (line !== undefined) line.running--;
        this.#settle(write, true);
        write.resolve(result);
        if (write.awaited === 0) this.#finish(write);
      },
      (error: unknown) => {
        if (line !== undefined) line.running--;
        context.isAhead = false;
        if (isOutOfOrder(error)) {
          write.holdBackSuccessors();
          context.enter('ordered');
          if (line !== undefined) line.limit--;
        } else {
          this.#fail(write, error);
        }
        this.#advance([write]);
      },
    );
  }

  #onQueued(write: OrderedWrite): void {
    const { context, line, successors } = write;
    // A write that is queued again has met a lock or a new route. All its successors must pass with it, before the next
    // lock appears.
    if (context.isAhead && line !== undefined) line.limit = RUNNING_MAX;
    context.isAhead = true;
    if (successors === undefined) return;
    for (const later of successors) later.hasChance = true;
    this.#advance(successors);
  }

  /** With `hasProgressed`, the write gets a new deadline, which the writes behind it inherit when it finishes. */
  #settle(write: OrderedWrite, hasProgressed: boolean): void {
    const { env, isTimeoutStrict, timeoutMs } = this.#host;
    const { context, line } = write;
    context.enter('settled');
    if (!hasProgressed || line === undefined) return;
    if (isTimeoutStrict) line.recordProgress(context.sinceMs, env.clock.monotonicMs(), timeoutMs);
    if (!isTimeoutStrict || write.hasTakenSteps) context.restartTimeout(timeoutMs);
  }

  #fail(write: OrderedWrite, error: unknown): void {
    const { context, successors = NO_WRITES } = write;
    if (checksInvariants(this.#host.env) && error instanceof BusyError) {
      assert(!context.isInDoubt, 'write order: a write in doubt is not reported as refused');
    }
    this.#settle(write, !(error instanceof TimeoutError || error instanceof BusyError));
    write.hasFailed = true;
    write.reject(error);
    if (write.awaited === 0) return;
    // Each successor leaves the list when it skips this write, which is cheapest for the last one.
    const later = [...successors];
    for (const successor of later.toReversed()) successor.skipFailedPredecessors();
    this.#advance(later);
  }

  #finish(write: OrderedWrite): void {
    this.#count--;
    this.#bytes -= write.bytes;
    for (const row of write.rows) if (this.#latest.get(row) === write) this.#latest.delete(row);
    if ((write.call.clears?.length ?? 0) > 0) this.#spans = this.#spans.filter((span) => span.write !== write);
    const { successors = NO_WRITES, line } = write;
    write.finish();
    if (this.#count === 0 && checksInvariants(this.#host.env)) {
      const isEmpty = this.#latest.size + this.#spans.length + this.#bytes === 0;
      assert(isEmpty, 'write order: finished writes leave nothing');
    }
    for (const later of successors) {
      later.awaited--;
      later.hasChance = true;
      later.inheritDeadline(write);
      later.updatePredecessors();
    }
    if (line === undefined) return;
    line.limit = Math.min(RUNNING_MAX, line.limit + 1);
    const stalled = line.takeStalled();
    // The stalled write has waited for this one too, although the two may share no key.
    if (!this.#host.isTimeoutStrict) stalled?.inheritDeadline(write);
    this.#advance(stalled === undefined ? successors : [...successors, stalled]);
  }
}

function withOwnValues(call: WriteCall): WriteCall {
  if (!call.operations.some(({ type }) => type === 'put')) return call;
  const operations = call.operations.map((one) =>
    one.type === 'put' ? { ...one, value: detach(one.value, 0, one.value.length) } : one,
  );
  return { ...call, operations };
}

function tooLate(name: string, timeoutMs: number): TimeoutError {
  const message = `Cannot ${name} within ${timeoutMs} ms: earlier writes of the same keys have taken too long`;
  return new TimeoutError(message, { outcome: 'none', details: { call: name, timeoutMs } });
}
