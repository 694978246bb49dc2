/**
 * Makes the overlapping plain writes of one client take effect in the order of their calls, although the caller awaits none of them.
 *
 * A single-step write is one request to one region. Such requests reach the leader in the order in which they start, so they need not
 * wait for each other, and the leader can batch them. A multi-step write (a two-phase commit, a range delete or `clear`) takes effect
 * several round trips after its start. A write therefore waits for each earlier write with which it shares a key:
 *
 * - until that write has settled, if either of the two is a multi-step write;
 * - otherwise only until that write has started.
 *
 * A write waits only for earlier plain writes, and transactions never wait here, so there is no cycle. The keys of a write are indexed
 * only once a multi-step write is pending. docs/reference/open-and-connect.md lists what remains unordered.
 */
import type { Clock } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';
import type { RowRange } from '../../rpc/messages/kv.js';
import type { RowKey } from '../../rpc/messages/txn.js';
import { rowName } from '../txn/write-buffer.js';
import { CALLS_BYTES_MAX, CALLS_MAX, tooMany } from './call-queue.js';

/** The rows that a write changes. */
export interface WrittenRows {
  readonly operations: readonly RowKey[];
  readonly clears?: readonly RowRange[] | undefined;
}

class Write {
  readonly rows: WrittenRows;
  readonly isMultiStep: boolean;
  /** The deadline on the monotonic clock. */
  endMs: number;
  /** The names of the keys, once they are indexed. */
  names: readonly string[] | undefined = undefined;
  /** The number of events that this write still waits for. */
  awaited = 0;
  /** Starts this write. It is set only while the write waits. */
  start: (() => void) | undefined = undefined;
  /** The later writes that wait until this one has started, and until it has settled. */
  afterStart: Set<Write> | undefined = undefined;
  afterEnd: Set<Write> | undefined = undefined;

  constructor(rows: WrittenRows, isMultiStep: boolean, endMs: number) {
    this.rows = rows;
    this.isMultiStep = isMultiStep;
    this.endMs = endMs;
  }

  /** Makes this write wait for an earlier, unsettled one, as far as that is necessary. */
  follow(earlier: Write | undefined): void {
    if (earlier === undefined || earlier === this) return;
    const needsEnd = this.isMultiStep || earlier.isMultiStep;
    if (!needsEnd && earlier.start === undefined) return;
    const waiting = needsEnd
      ? (earlier.afterEnd ??= new Set())
      : (earlier.afterStart ??= new Set());
    if (!waiting.has(this)) this.awaited++;
    waiting.add(this);
  }
}

/** The unsettled writes of one key: the latest multi-step write, and the single-step writes since. That write waits for all older ones. */
interface Line {
  readonly writes: Set<Write>;
  readonly multiStep: Write | undefined;
  last: Write;
}

/** The names in [start, end), and the latest unsettled write that deletes them. */
interface Span {
  readonly start: string;
  readonly end: string;
  readonly write: Write;
}

const NO_KEY = new Uint8Array(0);

export class WriteOrder {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #timeoutMs: number;
  /** The running single-step writes that began while no multi-step write was pending. */
  readonly #unindexed = new Set<Write>();
  readonly #lines = new Map<string, Line>();
  /** Sorted and disjoint. */
  #spans: Span[] = [];
  #multiSteps = 0;
  #waiting = 0;
  #waitingBytes = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>, timeoutMs: number) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Calls `send` at the write's turn, with its deadline. `send` must not throw, and must start a single-step write synchronously.
   *
   * The timeout starts again whenever a write ahead settles without a timeout. A long line therefore does not time out while it moves,
   * and during an outage its writes do not each wait for a timeout of their own, one after another.
   * @throws (rejects) the errors of `send`; BusyError if too many writes wait; TimeoutError if the turn comes after the deadline
   */
  run<T>(
    name: string,
    rows: WrittenRows,
    bytes: number,
    isMultiStep: boolean,
    send: (endMs: number) => Promise<T>,
  ): Promise<T> {
    const isFull =
      this.#waiting >= CALLS_MAX ||
      (this.#waitingBytes > 0 && this.#waitingBytes + bytes > CALLS_BYTES_MAX);
    if (isFull) return Promise.reject(tooMany(this.#waiting));
    const write = new Write(rows, isMultiStep, this.#nextEndMs());
    if (isMultiStep && this.#multiSteps++ === 0) {
      for (const running of this.#unindexed) this.#index(running);
      this.#unindexed.clear();
    }
    if (this.#multiSteps === 0) this.#unindexed.add(write);
    else this.#index(write);
    const result = write.awaited === 0 ? send(write.endMs) : this.#wait(name, write, bytes, send);
    result.then(
      () => this.#end(write, false),
      (error: unknown) => this.#end(write, error instanceof TimeoutError),
    );
    return result;
  }

  #wait<T>(
    name: string,
    write: Write,
    bytes: number,
    send: (endMs: number) => Promise<T>,
  ): Promise<T> {
    this.#waiting++;
    this.#waitingBytes += bytes;
    return new Promise((resolve, reject) => {
      write.start = () => {
        write.start = undefined;
        this.#waiting--;
        this.#waitingBytes -= bytes;
        if (this.#clock.monotonicMs() < write.endMs) send(write.endMs).then(resolve, reject);
        else reject(this.#tooLate(name));
      };
    });
  }

  /** Records the keys and ranges of a write, and makes it wait for the writes that are recorded there already. */
  #index(write: Write): void {
    for (const range of write.rows.clears ?? []) this.#indexRange(write, range);
    write.names = write.rows.operations.map(({ family, key }) => rowName(family, key));
    for (const name of write.names) {
      const span = this.#spans[this.#spanIndex(name)];
      if (span !== undefined && span.start <= name) write.follow(span.write);
      const line = this.#lines.get(name);
      if (line === undefined || write.isMultiStep) {
        for (const earlier of line?.writes ?? []) write.follow(earlier);
        const multiStep = write.isMultiStep ? write : undefined;
        this.#lines.set(name, { writes: new Set([write]), multiStep, last: write });
        continue;
      }
      if (line.multiStep !== undefined && line.writes.has(line.multiStep))
        write.follow(line.multiStep);
      if (!line.last.isMultiStep) write.follow(line.last);
      line.writes.add((line.last = write));
    }
  }

  /** The write replaces the lines and spans within its range, because a later write that waits for it also waits for those. */
  #indexRange(write: Write, range: RowRange): void {
    const { family } = range;
    const start = rowName(family, range.start ?? NO_KEY);
    const end = range.end === undefined ? rowName(family + 1, NO_KEY) : rowName(family, range.end);
    if (start >= end) return;
    for (const [name, line] of this.#lines) {
      if (name < start || name >= end) continue;
      for (const earlier of line.writes) write.follow(earlier);
      this.#lines.delete(name);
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
  #spanIndex(name: string): number {
    let [low, high] = [0, this.#spans.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#spans[middle] as Span).end > name) high = middle;
      else low = middle + 1;
    }
    return low;
  }

  #end(write: Write, isTimeout: boolean): void {
    if (write.names === undefined) {
      this.#unindexed.delete(write);
      return;
    }
    for (const name of write.names) {
      const writes = this.#lines.get(name)?.writes;
      if (writes?.delete(write) === true && writes.size === 0) this.#lines.delete(name);
    }
    if ((write.rows.clears?.length ?? 0) > 0)
      this.#spans = this.#spans.filter((span) => span.write !== write);
    if (write.isMultiStep) this.#multiSteps--;
    const ready: Write[] = [];
    const release = (waiting: Set<Write> | undefined, endMs: number): void => {
      for (const later of waiting ?? []) {
        later.endMs = Math.max(later.endMs, endMs);
        if (--later.awaited === 0) ready.push(later);
      }
    };
    release(write.afterEnd, isTimeout ? 0 : this.#nextEndMs());
    // The list grows during the loop. Recursion could overflow the stack, because each write of a hot key releases the next one.
    for (const next of ready) {
      next.start?.();
      release(next.afterStart, next.endMs);
    }
  }

  #nextEndMs(): number {
    return this.#clock.monotonicMs() + this.#timeoutMs;
  }

  #tooLate(name: string): TimeoutError {
    const timeoutMs = this.#timeoutMs;
    const message = `Cannot ${name} within ${timeoutMs} ms: an earlier write of the same keys has timed out`;
    return new TimeoutError(message, { outcome: 'none', details: { call: name, timeoutMs } });
  }
}
