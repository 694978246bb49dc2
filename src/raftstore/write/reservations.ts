/**
 * The queue of a leader that decides which call goes next on contended rows. docs/internals/waiting.md explains why no call starves.
 *
 * A call that has met a lock or a conflict reserves its rows and ranges. Until it has written, released them or outlasted its lease, the
 * other writes and reservations of those rows wait here.
 *
 * - Waiting reservations are granted oldest first. A caller states its age, so it keeps its place across requests and leaders.
 * - A waiting request keeps younger reservations off all its rows. It would otherwise starve between two busy rows.
 * - A waiting write counts as older than every reservation. It therefore waits for the current holders only, and not for a whole line.
 *
 * A reservation is only advice. It exists in the leader's memory, a leader change or a split loses it, and the commit of its holder is
 * validated like any other.
 */
import { LEASE_MS_MAX, type ReserveCall } from '../../rpc/messages/txn.js';
import {
  isSameSpan,
  meets,
  meetsSpan,
  type RowSet,
  rowSetOf,
  type Span,
  spanOf,
} from './row-set.js';
import { rowName } from '../row-name.js';

interface Reservation {
  readonly holder: number;
  readonly rows: RowSet;
  /** The end of the lease on the monotonic clock. */
  untilMs: number;
  /** False from the hand-over until the leader evaluates the holder's request again. The writes that have waited pass meanwhile. */
  isAnswered: boolean;
}

/** What a write needs. */
export interface Needs {
  readonly rows: RowSet;
  /** The id of the caller's own reservation, or 0. */
  readonly holder: number;
  /** An ingest cannot name its reservation, so it takes one of exactly this span for its own. */
  readonly ownSpan?: Span;
}

interface Waiter<Request> extends Needs {
  readonly request: Request;
  /** The monotonic time at which the call began, or WRITE_SINCE_MS. */
  readonly sinceMs: number;
  /** The lease that a reservation asks for. Undefined for a write. */
  readonly leaseMs: number | undefined;
  /** The reservation that has stopped the request last. While that lasts, the rows need not be compared again. */
  blocker: Reservation | undefined;
}

const WRITE_SINCE_MS = Number.MIN_SAFE_INTEGER;
/** Beyond these limits a region grants reservations without recording them. Each write is compared with every range. */
const ROWS_MAX = 100_000;
const RANGES_MAX = 256;

export class Reservations<Request> {
  readonly #byHolder = new Map<number, Reservation>();
  readonly #byRow = new Map<string, Reservation>();
  #spans: { readonly span: Span; readonly owner: Reservation }[] = [];
  /** Oldest first. */
  #queue: Waiter<Request>[] = [];

  get isEmpty(): boolean {
    return this.#byHolder.size === 0 && this.#queue.length === 0;
  }

  get waiting(): Request[] {
    return this.#queue.map(({ request }) => request);
  }

  /** True if a plain write has to wait. */
  blocksWrite(needs: Needs): boolean {
    return this.#blockerOf(needs, true) !== undefined;
  }

  /** True if a prewrite has to be refused. Its locks would outlast a hand-over, so it does not pass between two holders. */
  blocksPrewrite(needs: Needs): boolean {
    return this.#blockerOf(needs, false) !== undefined;
  }

  #blockerOf({ rows, holder, ownSpan }: Needs, isWrite: boolean): Reservation | undefined {
    const blocks = (other: Reservation): boolean =>
      other.holder !== holder &&
      (other.isAnswered || !isWrite) &&
      (ownSpan === undefined || !isOnly(other.rows, ownSpan));
    for (const name of rows.names) {
      const owner = this.#byRow.get(name);
      if (owner !== undefined && blocks(owner)) return owner;
    }
    const byRange = this.#spans.find(({ span, owner }) => blocks(owner) && meetsSpan(rows, span));
    if (byRange !== undefined || rows.spans.length === 0) return byRange?.owner;
    return [...this.#byHolder.values()].find((other) => blocks(other) && meets(rows, other.rows));
  }

  /** Queues a write for which `blocksWrite` is true. */
  wait(request: Request, needs: Needs): void {
    const blocker = undefined;
    this.#enqueue({ request, sinceMs: WRITE_SINCE_MS, leaseMs: undefined, blocker, ...needs });
  }

  /**
   * Reserves all rows of the call and returns true, or queues its request and returns false. A repeated call renews the lease. `sinceMs`
   * is the monotonic time at which the caller's call began.
   */
  reserve(request: Request, call: ReserveCall, sinceMs: number, nowMs: number): boolean {
    const { holder, leaseMs } = call;
    const waiter = { request, holder, rows: rowsOf(call), sinceMs, leaseMs, blocker: undefined };
    if (this.#mustWait(waiter, this.#queue)) {
      this.#enqueue(waiter);
      return false;
    }
    this.#grant(waiter, nowMs).isAnswered = true;
    return true;
  }

  #enqueue(waiter: Waiter<Request>): void {
    const place = this.#queue.findLastIndex(({ sinceMs }) => sinceMs <= waiter.sinceMs) + 1;
    this.#queue.splice(place, 0, waiter);
  }

  /** True if a holder is in the way, or if the request is a new reservation and an older one of `others` needs one of its rows. */
  #mustWait(waiter: Waiter<Request>, others: readonly Waiter<Request>[]): boolean {
    const { blocker, holder, rows, sinceMs } = waiter;
    if (blocker !== undefined && this.#byHolder.get(blocker.holder) === blocker) return true;
    const isWrite = waiter.leaseMs === undefined;
    waiter.blocker = this.#blockerOf(waiter, isWrite);
    if (waiter.blocker !== undefined) return true;
    if (isWrite || this.#byHolder.has(holder)) return false;
    return others.some((other) => other.sinceMs < sinceMs && meets(other.rows, rows));
  }

  #grant({ holder, rows, leaseMs = 0 }: Waiter<Request>, nowMs: number): Reservation {
    const owner = this.#byHolder.get(holder) ?? {
      holder,
      rows: rowSetOf([]),
      untilMs: 0,
      isAnswered: false,
    };
    owner.untilMs = nowMs + Math.min(leaseMs, LEASE_MS_MAX);
    this.#byHolder.set(holder, owner);
    for (const name of rows.names) {
      if (this.#byRow.size >= ROWS_MAX) break;
      owner.rows.names.add(name);
      this.#byRow.set(name, owner);
    }
    for (const span of rows.spans) {
      if (this.#spans.length >= RANGES_MAX) break;
      if (owner.rows.spans.some((held) => isSameSpan(held, span))) continue;
      owner.rows.spans.push(span);
      this.#spans.push({ span, owner });
    }
    return owner;
  }

  /** Ends the reservation of a holder, if it has one. Returns the requests whose turn has come, in their order. */
  release(holder: number, nowMs: number): Request[] {
    const ended = this.#byHolder.get(holder);
    if (ended === undefined) return [];
    this.#end(ended);
    return this.#advance(nowMs);
  }

  /** Like `release`, for all reservations whose lease has ended. It also lets the requests go on that `removeIf` has unblocked. */
  expire(nowMs: number): Request[] {
    for (const one of this.#byHolder.values()) if (one.untilMs <= nowMs) this.#end(one);
    return this.#advance(nowMs);
  }

  #end(ended: Reservation): void {
    this.#byHolder.delete(ended.holder);
    for (const name of ended.rows.names) this.#byRow.delete(name);
    if (ended.rows.spans.length > 0)
      this.#spans = this.#spans.filter(({ owner }) => owner !== ended);
  }

  /** Hands the free rows over to the oldest waiters at once, so that no request that arrives before their evaluation can take them. */
  #advance(nowMs: number): Request[] {
    const [due, kept]: [Request[], Waiter<Request>[]] = [[], []];
    for (const waiter of this.#queue) {
      if (this.#mustWait(waiter, kept)) {
        kept.push(waiter);
        continue;
      }
      if (waiter.leaseMs !== undefined) this.#grant(waiter, nowMs);
      due.push(waiter.request);
    }
    this.#queue = kept;
    return due;
  }

  /** Removes and returns the waiting requests for which `isOver` is true. */
  removeIf(isOver: (request: Request) => boolean): Request[] {
    const [over, kept]: [Waiter<Request>[], Waiter<Request>[]] = [[], []];
    for (const waiter of this.#queue) (isOver(waiter.request) ? over : kept).push(waiter);
    this.#queue = kept;
    return over.map(({ request }) => request);
  }

  /** Forgets all reservations and waiting requests. */
  clear(): void {
    this.#queue = [];
    this.expire(Infinity);
  }
}

function rowsOf({ reads }: ReserveCall): RowSet {
  const { names, spans } = rowSetOf([]);
  for (const { family, rows } of reads) {
    if ('key' in rows) names.add(rowName(family, rows.key));
    else if (spans.length < RANGES_MAX) spans.push(spanOf({ family, ...rows }));
  }
  return { names, spans };
}

const isOnly = ({ names, spans }: RowSet, span: Span): boolean =>
  names.size === 0 && spans.every((one) => isSameSpan(one, span));
