/**
 * Makes the overlapping plain writes of one client take effect in the order of their calls, although the caller awaits none of them.
 *
 * The *predecessors* of a write are the unfinished earlier writes with which it shares a key. A write that waited for all of them would
 * cost a hot key one round trip each. It is therefore sent *early*, as soon as each predecessor runs as a single request. It names
 * their request ids, and the leader evaluates it only after all of them (raftstore/write/request-evaluator.ts). So the order does not
 * depend on routes, leaders or connections. Stores before protocol version 5 get no such ids, and keep only the order of arrival.
 *
 * The leader refuses a write that has overtaken a predecessor, without an effect. That write is sent again when a predecessor is sent
 * again or finishes. The successors of a write that waits for a lock thus arrive behind each of its attempts, and pass with it unless
 * another lock arrives between them.
 *
 * A write waits only for earlier plain writes, and transactions never wait here, so there is no cycle.
 * docs/reference/open-and-connect.md lists what remains unordered.
 */
import type { Clock } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';
import { FIRST_KEY, type RowRange } from '../../base/key-range.js';
import { rowName } from '../../base/rows/row-name.js';
import { PREDECESSORS_MAX, type Result } from '../../rpc/messages/calls.js';
import type { WriteCall } from '../../rpc/messages/kv.js';
import { isKeepAlive } from '../../rpc/request-cost.js';
import { CALLS_BYTES_MAX, CALLS_MAX, RUNNING_MAX, tooMany } from '../routing/call-queue.js';
import { isOutOfOrder, WriteAttempts } from '../routing/pending-call.js';

/** Sends a write, and retries it until the monotonic time `endMs`. It must not throw synchronously. */
export type SendWrite = (
  name: string,
  call: WriteCall,
  bytes: number,
  endMs: number,
  sent: WriteAttempts,
) => Promise<Result>;

export interface OrderHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly timeoutMs: number;
  readonly send: SendWrite;
}

const NO_CALL: WriteCall = { kind: 'write', conditions: [], operations: [] };
const NO_ROWS: readonly string[] = [];
const NO_WRITES: readonly Write[] = [];

/**
 * Limits the early writes behind one first write, because one refused request makes the leader refuse all that follow it. Each such
 * refusal lowers the limit by one, and each finished write raises it by one. Without locks, a line therefore wastes at most RUNNING_MAX
 * requests plus one for each of its writes.
 */
class Pipeline {
  limit = RUNNING_MAX;
  /** The number of running writes that were sent early. */
  running = 0;
  /** The writes that could be sent early if there were room. */
  readonly stalled = new Set<Write>();

  get hasRoom(): boolean {
    return this.running < this.limit;
  }

  /** Removes and returns the oldest stalled write, if there is room for it. */
  takeStalled(): Write | undefined {
    if (this.stalled.size === 0 || !this.hasRoom) return undefined;
    const [oldest] = this.stalled;
    this.stalled.delete(oldest as Write);
    return oldest;
  }
}

/** One call of `put`, `del`, `add`, `min`, `max`, `batch`, `deleteRange` or `clear`. `name` says which. */
class Write {
  readonly name: string;
  call: WriteCall;
  readonly bytes: number;
  /** The `rowName` of each operation. Every condition is on one of these rows. */
  rows: readonly string[];
  readonly sent = new WriteAttempts();
  readonly send: SendWrite;
  /** A write that has settled finishes only after its predecessors, because its successors must still wait for those. */
  state: 'waiting' | 'running' | 'settled' | 'finished' = 'waiting';
  resolve!: (result: Result) => void;
  reject!: (error: unknown) => void;
  /** The deadline on the monotonic clock. */
  endMs = 0;
  hasTimedOut = false;
  /** False for a range delete, which takes several steps, and for the release of a lock, which overtakes other calls in the client. */
  isPipelined = false;
  /** True while a request that starts now would be behind this write's request. */
  isAhead = false;
  /** False if nothing has happened to the predecessors since the last attempt began, so that another one would be refused again. */
  hasChance = true;
  /** It may still list finished writes while `awaited` exceeds PREDECESSORS_MAX. */
  predecessors: Write[] | undefined = undefined;
  /** The number of predecessors. */
  awaited = 0;
  /** The later writes that have this one as a predecessor, in the order of their calls. */
  successors: Write[] | undefined = undefined;
  pipeline: Pipeline | undefined = undefined;

  constructor(name: string, call: WriteCall, bytes: number, send: SendWrite) {
    this.name = name;
    this.call = call;
    this.bytes = bytes;
    this.rows = call.operations.map(({ family, key }) => rowName(family, key));
    this.send = send;
  }

  /** Adds a predecessor to this write, which must be the newest. */
  follow(earlier: Write | undefined): void {
    if (earlier === undefined || earlier === this || earlier.successors?.at(-1) === this) return;
    earlier.successors = appended(earlier.successors, this);
    this.predecessors = appended(this.predecessors, earlier);
    this.awaited++;
    earlier.pipeline ??= this.pipeline ?? new Pipeline();
    this.pipeline ??= earlier.pipeline;
  }

  /** A dead write in the old generation must not keep its payload and all later writes of its key alive (see `PendingCall.succeed`). */
  finish(): void {
    this.state = 'finished';
    this.call = NO_CALL;
    this.rows = NO_ROWS;
    this.successors = this.sent.onQueued = undefined;
  }

  /** Drops the finished predecessors from the list, and from the requests that have yet to be sent. */
  updatePredecessors(): void {
    if (this.predecessors === undefined || this.awaited > PREDECESSORS_MAX) return;
    if (this.awaited === 0) this.predecessors = undefined;
    else if (this.awaited < this.predecessors.length)
      this.predecessors = this.predecessors.filter(({ state }) => state !== 'finished');
    this.sent.predecessors = this.predecessors?.map(({ sent }) => sent.number);
  }

  /** Returns true if the write may be sent although it has predecessors. A write that lacks only room joins the stalled ones. */
  mayStartEarly(): boolean {
    if (!this.isPipelined || !this.hasChance || this.awaited > PREDECESSORS_MAX) return false;
    if (this.predecessors?.every(({ isAhead }) => isAhead) !== true) return false;
    const { hasRoom, stalled } = this.pipeline as Pipeline;
    if (!hasRoom) stalled.add(this);
    return hasRoom;
  }
}

/** Most lists keep one element, and a push to an empty array would allocate room for 17. */
function appended(writes: Write[] | undefined, write: Write): Write[] {
  writes?.push(write);
  return writes ?? [write];
}

/** The names in [start, end), and the latest write that deletes them. */
interface Span {
  readonly start: string;
  readonly end: string;
  readonly write: Write;
}

export class WriteOrder {
  readonly #host: OrderHost;
  /** The latest write of each key, by `rowName`. A write that follows it also follows all older ones. */
  readonly #latest = new Map<string, Write>();
  /** Sorted and disjoint. */
  #spans: Span[] = [];
  /** The writes that may be able to start or finish now. It is empty outside of `#advance`. */
  #changed: Write[] = [];
  #isAdvancing = false;
  /** The number and the size of the unfinished writes. */
  #count = 0;
  #bytes = 0;

  constructor(host: OrderHost) {
    this.#host = host;
  }

  /**
   * Sends a write in its order. With `send`, that function runs instead, and `call` only names the ranges that it deletes.
   *
   * The timeout of a waiting write starts again whenever a write ahead settles without a timeout. A long line therefore does not time out
   * while it moves, and during an outage its writes do not each wait for a timeout of their own, one after another.
   * @throws (rejects) the errors of `send`; BusyError if too many writes wait; TimeoutError if the turn comes after the deadline
   */
  run(name: string, call: WriteCall, bytes: number, send = this.#host.send): Promise<Result> {
    const isFull =
      this.#count >= CALLS_MAX || (this.#bytes > 0 && this.#bytes + bytes > CALLS_BYTES_MAX);
    const isExempt = isKeepAlive(call);
    // The renewal of a lock changes only an expiry, so it needs no order. A release must follow the acquisition that it undoes.
    if (isExempt && call.operations.length === 1 && name === 'batch')
      return send(name, call, bytes, this.#nextEndMs(), new WriteAttempts());
    if (isFull && !isExempt) return Promise.reject(tooMany(this.#count));
    const write = new Write(name, call, bytes, send);
    write.endMs = this.#nextEndMs();
    write.isPipelined = !isExempt && (call.clears?.length ?? 0) === 0;
    if (write.isPipelined) write.sent.onQueued = () => this.#onQueued(write);
    this.#count++;
    this.#bytes += bytes;
    for (const range of call.clears ?? []) this.#indexRange(write, range);
    for (const row of write.rows) this.#indexKey(write, row);
    return new Promise((resolve, reject) => {
      write.resolve = resolve;
      write.reject = reject;
      if (write.awaited > 0 && !write.mayStartEarly()) return;
      write.updatePredecessors();
      this.#send(write);
    });
  }

  #indexKey(write: Write, row: string): void {
    // An entry of `#latest` is newer than any span that covers it.
    const span = this.#spans[this.#spanIndex(row)];
    write.follow(this.#latest.get(row) ?? (span && span.start <= row ? span.write : undefined));
    this.#latest.set(row, write);
  }

  /** The write replaces the keys and spans within its range, because a later write that waits for it also waits for their writes. */
  #indexRange(write: Write, range: RowRange): void {
    const { family } = range;
    const start = rowName(family, range.start ?? FIRST_KEY);
    const end =
      range.end === undefined ? rowName(family + 1, FIRST_KEY) : rowName(family, range.end);
    if (start >= end) return;
    for (const [row, earlier] of this.#latest) {
      if (row < start || row >= end) continue;
      write.follow(earlier);
      this.#latest.delete(row);
    }
    const first = this.#spanIndex(start);
    const pieces: Span[] = [{ start, end, write }];
    let next = first;
    for (
      let old = this.#spans[next];
      old !== undefined && old.start < end;
      old = this.#spans[++next]
    ) {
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
  #advance(writes: readonly Write[]): void {
    for (const write of writes) if (write.state !== 'running') this.#changed.push(write);
    if (this.#isAdvancing || this.#changed.length === 0) return;
    this.#isAdvancing = true;
    // The list grows during the loop. Recursion could overflow the stack, because each write of a hot key starts the next one.
    for (const write of this.#changed) {
      if (write.state === 'waiting' && (write.awaited === 0 || write.mayStartEarly()))
        this.#start(write);
      if (write.state === 'settled' && write.awaited === 0) this.#finish(write);
    }
    this.#changed = [];
    this.#isAdvancing = false;
  }

  #start(write: Write): void {
    write.pipeline?.stalled.delete(write);
    write.updatePredecessors();
    // The write inherits a timeout that has started again.
    for (const { endMs } of write.predecessors ?? NO_WRITES)
      write.endMs = Math.max(write.endMs, endMs);
    if (this.#host.clock.monotonicMs() < write.endMs) this.#send(write);
    else this.#fail(write, write.sent.failure(this.#tooLate(write.name)));
  }

  #send(write: Write): void {
    write.state = 'running';
    write.hasChance = false;
    const pipeline = write.awaited > 0 ? write.pipeline : undefined;
    if (pipeline !== undefined) pipeline.running++;
    write.send(write.name, write.call, write.bytes, write.endMs, write.sent).then(
      (result) => {
        if (pipeline !== undefined) pipeline.running--;
        write.state = 'settled';
        write.resolve(result);
        if (write.awaited === 0) this.#finish(write);
      },
      (error: unknown) => {
        if (pipeline !== undefined) pipeline.running--;
        write.isAhead = false;
        if (isOutOfOrder(error)) {
          write.state = 'waiting';
          if (pipeline !== undefined) pipeline.limit--;
        } else this.#fail(write, error);
        this.#advance([write]);
      },
    );
  }

  #onQueued(write: Write): void {
    // A write that is queued again has met a lock or a new route. All its successors must pass with it, before the next lock appears.
    if (write.isAhead && write.pipeline !== undefined) write.pipeline.limit = RUNNING_MAX;
    write.isAhead = true;
    if (write.successors === undefined) return;
    for (const later of write.successors) later.hasChance = true;
    this.#advance(write.successors);
  }

  #fail(write: Write, error: unknown): void {
    write.state = 'settled';
    write.hasTimedOut = error instanceof TimeoutError;
    write.reject(error);
  }

  #finish(write: Write): void {
    this.#count--;
    this.#bytes -= write.bytes;
    for (const row of write.rows) if (this.#latest.get(row) === write) this.#latest.delete(row);
    if ((write.call.clears?.length ?? 0) > 0)
      this.#spans = this.#spans.filter((span) => span.write !== write);
    const { successors = NO_WRITES, pipeline } = write;
    write.finish();
    if (pipeline === undefined) return;
    const endMs = write.hasTimedOut ? write.endMs : this.#nextEndMs();
    for (const later of successors) {
      later.awaited--;
      later.hasChance = true;
      later.updatePredecessors();
    }
    pipeline.limit = Math.min(RUNNING_MAX, pipeline.limit + 1);
    const stalled = pipeline.takeStalled();
    const next = stalled === undefined ? successors : [...successors, stalled];
    for (const later of next) later.endMs = Math.max(later.endMs, endMs);
    this.#advance(next);
  }

  #nextEndMs(): number {
    return this.#host.clock.monotonicMs() + this.#host.timeoutMs;
  }

  #tooLate(name: string): TimeoutError {
    const { timeoutMs } = this.#host;
    const message = `Cannot ${name} within ${timeoutMs} ms: an earlier write of the same keys has timed out`;
    return new TimeoutError(message, { outcome: 'none', details: { call: name, timeoutMs } });
  }
}
