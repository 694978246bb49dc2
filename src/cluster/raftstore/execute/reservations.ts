/**
 * The queue of a leader that decides which call goes next on contended rows. docs/internals/waiting.md explains why no
 * call starves.
 *
 * A call that has met a lock or a conflict reserves its rows and ranges. Until it has written, released them or
 * outlasted its lease, the other writes and reservations of those rows wait here.
 *
 * - Waiting reservations are granted oldest first. A caller states its age, so it keeps its place across requests and
 *   leaders.
 * - A waiting request keeps younger reservations off all its rows. It would otherwise starve between two busy rows.
 * - A waiting write counts as older than every reservation. It therefore waits for the current holders only, and not
 *   for a whole line.
 * - A holder waits here for a recent lock on its rows. An older lock may belong to a dead client, so the holder has to
 *   resolve it.
 * - A plain write that waits for a lock needs no grant of its own. It only *claims* its rows, which keeps new locks off
 *   them.
 *
 * A reservation is only advice. It exists in the leader's memory, a leader change or a split loses it, and the commit
 * of its holder is validated like any other.
 */

import { assert } from '../../../base/assert.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { Unchanged } from '../../rpc/messages/kv.js';
import { LEASE_MS_MAX, type ReserveCall } from '../../rpc/messages/txn.js';
import { addAll, isSameSpan, meets, meetsSpan, type RowSet, rowSetOf, type Span, spanOf } from './row-set.js';

interface Reservation {
  readonly holder: number;
  readonly rows: RowSet;
  /** The end of the lease on the monotonic clock. */
  untilMs: number;
  /**
   * False until the holder is told that its grant has come. Plain writes pass until then, also while the holder waits
   * for locks.
   */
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
/** A claim outlasts the time in which a client checks a lock and sends its write again. */
const CLAIM_MS = 1_000;
/**
 * A lock is recent for this long after its prewrite or last heartbeat. A reservation waits this long for it, rounded up
 * to a tick.
 */
export const LOCK_WAIT_MS = 100;
/**
 * Beyond these limits a region grants reservations and claims without recording them. Each write is compared with every
 * range.
 */
const ROWS_MAX = 100_000;
const RANGES_MAX = 256;

/** The holder ids of clients are positive. */
export const holderOfIngest = (version: number): number => -version;
/**
 * The id of the holder that stands for a transaction's locks. If an ingest has the same id, a wait merely ends early.
 */
export const holderOfLocks = (startTs: number): number => -startTs;

export class Reservations<Request> {
  readonly #byHolder = new Map<number, Reservation>();
  readonly #byRow = new Map<string, Reservation>();
  #spans: { readonly span: Span; readonly reservation: Reservation }[] = [];
  /** Oldest first. */
  #queue: Waiter<Request>[] = [];
  /** The claims by holder id. Several of them may have the same rows. */
  readonly #claims = new Map<number, { readonly names: Set<string>; readonly untilMs: number }>();
  /** The number of claims of each row, and the sum of these numbers. */
  readonly #claimsByRow = new Map<string, number>();
  #claimedRows = 0;

  get isEmpty(): boolean {
    return this.#byHolder.size + this.#queue.length + this.#claims.size === 0;
  }

  get waiting(): Request[] {
    return this.#queue.map(({ request }) => request);
  }

  /** Yields the waiting requests that a holder is known to block, each with the id of that holder. */
  *blockers(): Iterable<[Request, number]> {
    for (const waiter of this.#queue) {
      const blocker = waiter.blocker ?? this.#blockerOf(waiter, waiter.leaseMs === undefined);
      if (blocker !== undefined) yield [waiter.request, blocker.holder];
    }
  }

  /** True if a plain write has to wait. */
  blocksWrite(needs: Needs): boolean {
    return this.#blockerOf(needs, true) !== undefined;
  }

  /**
   * True if a prewrite has to be refused. Its locks would outlast a hand-over, so it does not pass between two holders.
   */
  blocksPrewrite(needs: Needs): boolean {
    if (this.#blockerOf(needs, false) !== undefined) return true;
    // A holder has waited for its grant, and the writes that claim its rows pass after it.
    if (this.#byHolder.has(needs.holder)) return false;
    for (const name of needs.rows.names) if (this.#claimsByRow.has(name)) return true;
    for (const { start, end } of needs.rows.spans) {
      for (const name of this.#claimsByRow.keys()) if (start <= name && name < end) return true;
    }
    return false;
  }

  /**
   * Keeps new locks off the keys of a write that has met a lock, until its client sends it again. Only a reservation
   * covers ranges.
   */
  claim({ holder, rows: { names } }: Needs, nowMs: number): void {
    this.#endClaim(holder);
    if (this.#claimedRows + names.size > ROWS_MAX) return;
    this.#claims.set(holder, { names, untilMs: nowMs + CLAIM_MS });
    this.#countClaims(names, 1);
  }

  #endClaim(holder: number): void {
    const claim = this.#claims.get(holder);
    if (claim === undefined) return;
    this.#claims.delete(holder);
    this.#countClaims(claim.names, -1);
  }

  #countClaims(names: Set<string>, change: 1 | -1): void {
    this.#claimedRows += change * names.size;
    for (const name of names) {
      const count = (this.#claimsByRow.get(name) ?? 0) + change;
      if (count > 0) this.#claimsByRow.set(name, count);
      else this.#claimsByRow.delete(name);
    }
  }

  /**
   * Makes the entry of an ingest the holder of a waiting write's rows, so that later ingests cannot pass that write.
   */
  holdForIngest(version: number, rows: RowSet, nowMs: number): void {
    const holder = holderOfIngest(version);
    this.#grant({ holder, rows, leaseMs: LEASE_MS_MAX }, nowMs);
    this.answer(holder);
  }

  /**
   * Queues a request for which `reserve` has returned true, until `holderOfLocks(startTs)` is released or LOCK_WAIT_MS
   * have passed.
   */
  waitForLock(request: Request, holder: number, startTs: number, nowMs: number): void {
    const [locks, rows] = [holderOfLocks(startTs), rowSetOf([])];
    if (!this.#byHolder.has(locks)) this.#grant({ holder: locks, rows, leaseMs: LOCK_WAIT_MS }, nowMs);
    const blocker = this.#byHolder.get(locks);
    this.#enqueue({ request, sinceMs: WRITE_SINCE_MS, leaseMs: undefined, blocker, holder, rows });
  }

  /** Begins the grant of a holder for which `reserve` has returned true. */
  answer(holder: number): void {
    (this.#byHolder.get(holder) as Reservation).isAnswered = true;
  }

  #blockerOf({ rows, holder, ownSpan }: Needs, isWrite: boolean): Reservation | undefined {
    const blocks = (other: Reservation): boolean =>
      other.holder !== holder &&
      (other.isAnswered || !isWrite) &&
      (ownSpan === undefined || other.holder < 0 || !isOnly(other.rows, ownSpan));
    for (const name of rows.names) {
      const reservation = this.#byRow.get(name);
      if (reservation !== undefined && blocks(reservation)) return reservation;
    }
    const byRange = this.#spans.find(({ span, reservation }) => blocks(reservation) && meetsSpan(rows, span));
    if (byRange !== undefined || rows.spans.length === 0) return byRange?.reservation;
    return [...this.#byHolder.values()].find((other) => blocks(other) && meets(rows, other.rows));
  }

  /** Queues a write for which `blocksWrite` is true. */
  wait(request: Request, needs: Needs): void {
    const blocker = undefined;
    this.#enqueue({ request, sinceMs: WRITE_SINCE_MS, leaseMs: undefined, blocker, ...needs });
  }

  /**
   * Reserves all rows of the call and returns true, or queues its request and returns false. A repeated call renews the
   * lease. `sinceMs` is the monotonic time at which the caller's call began.
   */
  reserve(request: Request, call: ReserveCall, sinceMs: number, nowMs: number): boolean {
    const { holder, leaseMs } = call;
    const waiter = {
      request,
      holder,
      rows: rowsOf(call.reads),
      sinceMs,
      leaseMs,
      blocker: undefined,
    };
    const isWanted = (): boolean =>
      this.#queue.some((other) => other.sinceMs < sinceMs && meets(other.rows, waiter.rows));
    if (this.#mustWait(waiter, isWanted)) {
      this.#enqueue(waiter);
      return false;
    }
    this.#grant(waiter, nowMs);
    return true;
  }

  #enqueue(waiter: Waiter<Request>): void {
    const place = this.#queue.findLastIndex(({ sinceMs }) => sinceMs <= waiter.sinceMs) + 1;
    this.#queue.splice(place, 0, waiter);
  }

  /**
   * True if a holder is in the way, or if the request is a new reservation and `isWanted` says that an older one needs
   * its rows.
   */
  #mustWait(waiter: Waiter<Request>, isWanted: () => boolean): boolean {
    const { blocker, holder } = waiter;
    if (blocker !== undefined && this.#byHolder.get(blocker.holder) === blocker) return true;
    const isWrite = waiter.leaseMs === undefined;
    waiter.blocker = this.#blockerOf(waiter, isWrite);
    if (waiter.blocker !== undefined) return true;
    return !isWrite && !this.#byHolder.has(holder) && isWanted();
  }

  #grant({ holder, rows, leaseMs = 0 }: Pick<Waiter<Request>, 'holder' | 'rows' | 'leaseMs'>, nowMs: number): void {
    const reservation = this.#byHolder.get(holder) ?? {
      holder,
      rows: rowSetOf([]),
      untilMs: 0,
      isAnswered: false,
    };
    reservation.untilMs = nowMs + Math.min(leaseMs, LEASE_MS_MAX);
    this.#byHolder.set(holder, reservation);
    for (const name of rows.names) {
      if (this.#byRow.size >= ROWS_MAX) break;
      if (this.#byRow.has(name)) continue;
      reservation.rows.names.add(name);
      this.#byRow.set(name, reservation);
    }
    for (const span of rows.spans) {
      if (this.#spans.length >= RANGES_MAX) break;
      if (reservation.rows.spans.some((held) => isSameSpan(held, span))) continue;
      reservation.rows.spans.push(span);
      this.#spans.push({ span, reservation });
    }
  }

  /**
   * Ends the reservation or the claim of a holder, if it has one. Returns the requests whose grant has come, in their
   * order.
   */
  release(holder: number, nowMs: number): Request[] {
    this.#endClaim(holder);
    const ended = this.#byHolder.get(holder);
    if (ended === undefined) return [];
    this.#end(ended);
    return this.#advance(nowMs);
  }

  /**
   * Like `release`, for all reservations whose lease has ended. It also lets the requests go on that `removeIf` has
   * unblocked.
   */
  expire(nowMs: number): Request[] {
    for (const [holder, { untilMs }] of this.#claims) if (untilMs <= nowMs) this.#endClaim(holder);
    for (const one of this.#byHolder.values()) if (one.untilMs <= nowMs) this.#end(one);
    return this.#advance(nowMs);
  }

  #end(ended: Reservation): void {
    this.#byHolder.delete(ended.holder);
    for (const name of ended.rows.names) this.#byRow.delete(name);
    if (ended.rows.spans.length > 0) this.#spans = this.#spans.filter(({ reservation }) => reservation !== ended);
  }

  /**
   * Hands the free rows over to the oldest waiters at once, so that no request that arrives before their evaluation can
   * take them.
   */
  #advance(nowMs: number): Request[] {
    const [due, kept]: [Request[], Waiter<Request>[]] = [[], []];
    // The rows of the first `added` waiters that stay. The set is completed only when it is needed, which is rare.
    const wanted = rowSetOf([]);
    let added = 0;
    const isWanted = (rows: RowSet): boolean => {
      for (; added < kept.length; added++) addAll(wanted, (kept[added] as Waiter<Request>).rows);
      return meets(wanted, rows);
    };
    for (const waiter of this.#queue) {
      if (this.#mustWait(waiter, () => isWanted(waiter.rows))) {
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

  /**
   * Asserts that the oldest waiter is first, that a row has one holder, and that no row outlasts its reservation or its
   * claim.
   */
  checkInvariants(): void {
    const isInOrder = this.#queue.every(({ sinceMs }, i) => sinceMs >= (this.#queue[i - 1]?.sinceMs ?? sinceMs));
    assert(isInOrder, 'reservations: the oldest waiter is first');
    let [rows, spans, claimed] = [0, 0, 0];
    for (const reservation of this.#byHolder.values()) {
      for (const name of reservation.rows.names) {
        assert(this.#byRow.get(name) === reservation, 'reservations: a row has one holder');
      }
      rows += reservation.rows.names.size;
      spans += reservation.rows.spans.length;
    }
    const isOwned = rows === this.#byRow.size && spans === this.#spans.length;
    assert(isOwned, 'reservations: a row or range is free when its reservation has ended');
    for (const { names } of this.#claims.values()) claimed += names.size;
    const isClaimed = claimed === this.#claimedRows && claimed >= this.#claimsByRow.size;
    assert(isClaimed, 'reservations: a row is free when its claims have ended');
  }

  /** Forgets all reservations and waiting requests. */
  clear(): void {
    this.#queue = [];
    this.expire(Infinity);
  }
}

export function rowsOf(reads: readonly Unchanged[]): RowSet {
  const { names, spans } = rowSetOf([]);
  for (const { family, rows } of reads) {
    if ('key' in rows) names.add(rowName(family, rows.key));
    else if (spans.length < RANGES_MAX) spans.push(spanOf({ family, ...rows }));
  }
  return { names, spans };
}

const isOnly = ({ names, spans }: RowSet, span: Span): boolean =>
  names.size === 0 && spans.every((one) => isSameSpan(one, span));
