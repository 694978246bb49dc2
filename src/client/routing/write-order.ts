/**
 * Makes the overlapping plain writes of one client take effect in the order of their calls, although the caller awaits none of them.
 *
 * Invariant: for each key, at most one request is in progress. A write waits until every earlier write with which it shares a key has
 * settled. Its retries therefore cannot be overtaken, whatever happens to routes, leaders and connections.
 *
 * A hot key would get one write per round trip. So when a write starts, it takes along the writes that wait only for it and for each
 * other, as far as one request can serve them (shared-request.ts). The one exception to the invariant is a backlog of writes
 * within one region that cannot share a request. These are sent side by side, so they keep their order only if none is held up.
 *
 * A write waits only for earlier plain writes, and transactions never wait here, so there is no cycle.
 * docs/reference/open-and-connect.md lists what remains unordered.
 */
import type { Clock } from '../../base/env.js';
import { TimeoutError } from '../../base/errors.js';
import { rowName } from '../../base/row-name.js';
import type { Result } from '../../rpc/messages/calls.js';
import type { RowRange, WriteCall } from '../../rpc/messages/kv.js';
import { isKeepAlive } from '../../rpc/request-cost.js';
import { CALLS_BYTES_MAX, CALLS_MAX, tooMany } from './call-queue.js';
import {
  PlainWrite,
  type SharedRequest,
  sharedRequestOf,
  type SharingHost,
} from './shared-request.js';

/** Sends a write, and retries it until the monotonic time `endMs`. It must not throw synchronously. */
export type SendWrite = (
  name: string,
  call: WriteCall,
  bytes: number,
  endMs: number,
) => Promise<Result>;

export interface OrderHost extends SharingHost {
  readonly clock: Pick<Clock, 'monotonicMs' | 'nowMs' | 'nextTurn'>;
  readonly timeoutMs: number;
  readonly send: SendWrite;
}

/** Writes share a request only if their deadlines differ by at most this share of the timeout. The request has the latest of them. */
const DEADLINE_SHARE = 1 / 100;
/** If more waiting writes than this cannot join a request, one write per round trip might never work them off. */
const LEFT_BEHIND_MAX = 16;
const NO_KEY = new Uint8Array(0);

class Write extends PlainWrite {
  /** The deadline on the monotonic clock. */
  endMs = 0;
  /** Replaces the host's `send` for this write. */
  send: SendWrite | undefined = undefined;
  /** The number of earlier writes that this one still waits for. */
  awaited = 0;
  hasWaited = false;
  /** True if an earlier request has left this write behind in a backlog. */
  wasLeftBehind = false;
  /** The later writes that wait for this one, in the order of their calls. */
  followers: Write[] | undefined = undefined;

  /** Makes this write, which must be the newest, wait for an earlier one. */
  follow(earlier: Write | undefined): void {
    if (earlier === undefined || earlier === this || earlier.followers?.at(-1) === this) return;
    (earlier.followers ??= []).push(this);
    this.awaited++;
    this.hasWaited = true;
  }
}

/** The names in [start, end), and the latest write that deletes them. */
interface Span {
  readonly start: string;
  readonly end: string;
  readonly write: Write;
}

export class WriteOrder {
  readonly #host: OrderHost;
  /** The latest write of each key, by `rowName`. A write that waits for it also waits for all older ones. */
  readonly #latest = new Map<string, Write>();
  /** Sorted and disjoint. */
  #spans: Span[] = [];
  /** The writes whose turn has come. They start in a microtask, so that the writes of one synchronous burst can share a request. */
  #ready: Write[] = [];
  /** The number and the size of the writes that wait or run. */
  #count = 0;
  #bytes = 0;

  constructor(host: OrderHost) {
    this.#host = host;
  }

  /**
   * Sends a write at its turn. With `send`, that function runs at the turn instead, and `call` only names the rows that it changes.
   *
   * The timeout starts again whenever a write ahead settles without a timeout. A long line therefore does not time out while it moves,
   * and during an outage its writes do not each wait for a timeout of their own, one after another.
   * @throws (rejects) the errors of `send`; BusyError if too many writes wait; TimeoutError if the turn comes after the deadline
   */
  run(name: string, call: WriteCall, bytes: number, send?: SendWrite): Promise<Result> {
    const isFull =
      this.#count >= CALLS_MAX || (this.#bytes > 0 && this.#bytes + bytes > CALLS_BYTES_MAX);
    if (isKeepAlive(call)) {
      // The renewal of a lock changes only an expiry, so it needs no order. A release must follow the acquisition that it undoes.
      if (call.operations.length === 1 && name === 'batch')
        return this.#host.send(name, call, bytes, this.#nextEndMs());
    } else if (isFull) return Promise.reject(tooMany(this.#count));
    const write = new Write(name, call, bytes);
    write.endMs = this.#nextEndMs();
    write.send = send;
    this.#count++;
    this.#bytes += bytes;
    for (const range of call.clears ?? []) this.#indexRange(write, range);
    for (const row of write.rows) this.#indexKey(write, row);
    if (write.awaited === 0) this.#makeReady(write);
    return write.result;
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
    const start = rowName(family, range.start ?? NO_KEY);
    const end = range.end === undefined ? rowName(family + 1, NO_KEY) : rowName(family, range.end);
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

  #makeReady(write: Write): void {
    if (this.#ready.push(write) === 1) void Promise.resolve().then(this.#startReady);
  }

  readonly #startReady = (): void => {
    // The list grows during the loop, because a write that is too late releases its followers at once.
    for (const write of this.#ready) this.#start(write);
    this.#ready = [];
  };

  #start(first: Write): void {
    if (first.hasWaited && this.#host.clock.monotonicMs() >= first.endMs) {
      first.reject(this.#tooLate(first.name));
      this.#end([first], true);
    } else if (first.followers === undefined) this.#send(first, [first]);
    else this.#startLine(first);
  }

  #startLine(first: Write): void {
    const host = this.#host;
    const shared = sharedRequestOf(first, host);
    const latestMs = first.endMs + DEADLINE_SHARE * host.timeoutMs;
    let refusals = 0;
    const writes = gather(first, (later) => {
      if (later.endMs > latestMs) return false;
      if (shared?.add(later) === true) return true;
      refusals++;
      return false;
    });
    const isOneRequest = ({ send, call }: Write): boolean =>
      send === undefined && host.isSingleStep(call);
    const line = refusals > 0 && isOneRequest(first) ? gather(first, isOneRequest) : writes;
    const isBacklog = line.length - writes.length > LEFT_BEHIND_MAX;
    // One such request is no proof, because the writes that it leaves behind may all share the next one.
    if (isBacklog && first.wasLeftBehind) {
      void this.#startSideBySide(line);
      return;
    }
    if (isBacklog) for (const later of line) later.wasLeftBehind = true;
    this.#send(shared !== undefined && writes.length > 1 ? shared : first, writes);
  }

  #send(request: Omit<SharedRequest, 'add'>, writes: readonly Write[]): void {
    const first = writes[0] as Write;
    const endMs = writes.reduce((ms, write) => Math.max(ms, write.endMs), 0);
    (first.send ?? this.#host.send)(first.name, request.call, request.bytes, endMs).then(
      (result) => {
        request.resolve(result);
        this.#endSoon(writes, false);
      },
      (error: unknown) => {
        request.reject(error);
        this.#endSoon(writes, error instanceof TimeoutError);
      },
    );
  }

  async #startSideBySide(writes: readonly Write[]): Promise<void> {
    let [endMs, isTimeout] = [0, false];
    const sending = writes.map(async (write) => {
      // Each write inherits a restarted timeout from the one before it.
      endMs = Math.max(endMs, write.endMs);
      try {
        write.resolve(await this.#host.send(write.name, write.call, write.bytes, endMs));
      } catch (error) {
        isTimeout ||= error instanceof TimeoutError;
        write.reject(error);
      }
    });
    await Promise.all(sending);
    this.#endSoon(writes, isTimeout);
  }

  /**
   * On a hot key, the next request starts only in the next turn of the event loop, so that the callers which have just been answered can
   * join it. They would otherwise form two groups that take turns, and each would wait for two round trips.
   */
  #endSoon(writes: readonly Write[], isTimeout: boolean): void {
    if (writes[0]?.followers === undefined) this.#end(writes, isTimeout);
    else void this.#host.clock.nextTurn().then(() => this.#end(writes, isTimeout));
  }

  /** Removes the writes that a request has settled, which are always its leading ones. The others get another turn. */
  #end(writes: readonly Write[], isTimeout: boolean): void {
    const first = writes[0] as Write;
    const endMs = isTimeout || first.followers === undefined ? 0 : this.#nextEndMs();
    if (!first.isSettled) {
      first.endMs = Math.max(first.endMs, endMs);
      this.#makeReady(first);
    }
    for (const write of writes) {
      if (!write.isSettled) break;
      this.#count--;
      this.#bytes -= write.bytes;
      for (const row of write.rows) if (this.#latest.get(row) === write) this.#latest.delete(row);
      if ((write.call.clears?.length ?? 0) > 0)
        this.#spans = this.#spans.filter((span) => span.write !== write);
      for (const later of write.followers ?? []) {
        later.endMs = Math.max(later.endMs, endMs);
        if (--later.awaited === 0 && !later.isSettled) this.#makeReady(later);
      }
    }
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

/** Returns a write and those of its followers that wait only for it and for each other, as far as `takes` accepts them. */
function gather(first: Write, takes: (later: Write) => boolean): Write[] {
  const writes = [first];
  /** For each follower that waits for several writes, the number of them that have been taken. */
  const counts = new Map<Write, number>();
  for (const { followers = [] } of writes) {
    for (const later of followers) {
      const count = (counts.get(later) ?? 0) + 1;
      if (count < later.awaited) counts.set(later, count);
      else if (takes(later)) writes.push(later);
    }
  }
  return writes;
}
