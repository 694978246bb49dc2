/**
 * The wait queue of a leader for hot keys. An optimistic transaction that keeps conflicting reserves the rows that it reads. Until it
 * has written or its lease has ended, other writes to those rows wait here, and so do other reservations.
 *
 * - When a reservation ends, the writes continue first. A write therefore waits for the holders of its rows, and not for a whole line.
 * - The other reservations follow, oldest first. A caller states its age, so it keeps its place across requests and leaders.
 * - A request for several rows keeps younger reservations off all of them. It would otherwise starve between two busy rows.
 *
 * A reservation is only advice. It exists in the leader's memory, a leader change or a split loses it, and the commit of its holder is
 * validated like any other. See docs/internals/leader-execution.md.
 */
import type { ConflictError } from '../../base/errors.js';
import { conflictOn } from '../../engine/shown-key.js';
import type { RowRange } from '../../rpc/messages/kv.js';
import {
  LEASE_MS_MAX,
  type PrewriteCall,
  type ReserveCall,
  type RowKey,
} from '../../rpc/messages/txn.js';
import { containsKey, overlaps } from '../region/contains.js';
import { rowName } from '../row-name.js';

export interface Reservation {
  readonly holder: number;
  /** The end of the lease on the monotonic clock. */
  untilMs: number;
  /** The reserved rows, by `rowName`. */
  readonly rows: Map<string, RowKey>;
  readonly ranges: RowRange[];
}

interface Waiter<Request> {
  readonly request: Request;
  readonly blocker: Reservation;
  /** The monotonic time at which the caller began to wait, or WRITE_SINCE_MS. */
  readonly sinceMs: number;
  /** The `rowName` of the rows that this request keeps from younger reservations. */
  readonly claims: readonly string[];
}

/** A waiting write counts as older than every reservation. */
const WRITE_SINCE_MS = Number.MIN_SAFE_INTEGER;
/** A waiting request claims at most this many of its rows. */
const CLAIMS_MAX = 100;
/** Beyond these limits a region grants reservations without recording them. Each write is compared with every range. */
const ROWS_MAX = 100_000;
const RANGES_MAX = 256;

const covers = (range: RowRange, { family, key }: RowKey): boolean =>
  range.family === family && containsKey(range, key);

export class Reservations<Request> {
  readonly #byHolder = new Map<number, Reservation>();
  readonly #byRow = new Map<string, Reservation>();
  #ranges: { readonly range: RowRange; readonly owner: Reservation }[] = [];
  /** The waiting requests, in the order of their arrival. */
  #queue: Waiter<Request>[] = [];
  /** The oldest waiter that claims a row, by `rowName`. */
  readonly #claims = new Map<string, Waiter<Request>>();

  get isEmpty(): boolean {
    return this.#byHolder.size === 0;
  }

  get waiting(): Request[] {
    return this.#queue.map(({ request }) => request);
  }

  /** Returns a reservation on one of the rows, other than that of the holder `own`. */
  on(rows: readonly RowKey[], own: number): Reservation | undefined {
    if (this.isEmpty) return undefined;
    for (const row of rows) {
      const found = this.#byRow.get(rowName(row.family, row.key));
      if (found !== undefined && found.holder !== own) return found;
      for (const { range, owner } of this.#ranges)
        if (owner.holder !== own && covers(range, row)) return owner;
    }
    return undefined;
  }

  #inRange(range: RowRange, own: number): Reservation | undefined {
    return [...this.#byHolder.values()].find(
      ({ holder, rows, ranges }) =>
        holder !== own &&
        (ranges.some((one) => one.family === range.family && overlaps(one, range)) ||
          [...rows.values()].some((row) => covers(range, row))),
    );
  }

  /** Returns the reservation for which an older request waits, if that request claims one of the rows. */
  #beforeOlder(rows: readonly RowKey[], sinceMs: number): Reservation | undefined {
    if (this.#claims.size === 0) return undefined;
    for (const { family, key } of rows) {
      const waiter = this.#claims.get(rowName(family, key));
      if (waiter !== undefined && waiter.sinceMs < sinceMs) return waiter.blocker;
    }
    return undefined;
  }

  /**
   * Reserves all rows of the call and returns true, or queues its request and returns false. A repeated call renews the lease. `sinceMs`
   * is the monotonic time at which the caller began to wait.
   */
  reserve(request: Request, call: ReserveCall, sinceMs: number, nowMs: number): boolean {
    const { holder, reads } = call;
    const [keys, ranges]: [RowKey[], RowRange[]] = [[], []];
    for (const { family, rows } of reads) {
      if ('key' in rows) keys.push({ family, key: rows.key });
      else if (this.#ranges.length + ranges.length < RANGES_MAX) ranges.push({ family, ...rows });
    }
    let blocker = this.on(keys, holder);
    for (const range of ranges) blocker ??= this.#inRange(range, holder);
    if (!this.#byHolder.has(holder)) blocker ??= this.#beforeOlder(keys, sinceMs);
    if (blocker === undefined) this.#grant(call, keys, ranges, nowMs);
    else this.wait(request, blocker, keys, sinceMs);
    return blocker === undefined;
  }

  #grant(
    { holder, leaseMs }: ReserveCall,
    keys: readonly RowKey[],
    ranges: readonly RowRange[],
    nowMs: number,
  ): void {
    // The keys are views of a network buffer, which may be large.
    const copy = (key: Uint8Array | undefined): Uint8Array | undefined =>
      key && new Uint8Array(key);
    const owner: Reservation = this.#byHolder.get(holder) ?? {
      ...{ holder, untilMs: 0 },
      ...{ rows: new Map(), ranges: [] },
    };
    owner.untilMs = nowMs + Math.min(leaseMs, LEASE_MS_MAX);
    this.#byHolder.set(holder, owner);
    for (const { family, key } of keys.slice(0, Math.max(0, ROWS_MAX - this.#byRow.size))) {
      const name = rowName(family, key);
      owner.rows.set(name, { family, key: new Uint8Array(key) });
      this.#byRow.set(name, owner);
    }
    for (const { family, start, end } of ranges) {
      const range = { family, start: copy(start), end: copy(end) };
      owner.ranges.push(range);
      this.#ranges.push({ range, owner });
    }
  }

  /** Queues a request that needs `rows` until `blocker` ends. A write has no `sinceMs`. */
  wait(
    request: Request,
    blocker: Reservation,
    rows: readonly RowKey[],
    sinceMs = WRITE_SINCE_MS,
  ): void {
    // A single row needs no claim, because whatever blocks this request also blocks the younger ones.
    const claimed = rows.length > 1 ? rows.slice(0, CLAIMS_MAX) : [];
    const claims = claimed.map(({ family, key }) => rowName(family, key));
    const waiter = { request, blocker, sinceMs, claims };
    this.#queue.push(waiter);
    for (const name of claims) {
      if (sinceMs < (this.#claims.get(name)?.sinceMs ?? Infinity)) this.#claims.set(name, waiter);
    }
  }

  /** Ends the reservation of a holder, if it has one, and returns the requests that have waited for it, in their order. */
  release(holder: number): Request[] {
    const ended = this.#byHolder.get(holder);
    if (ended === undefined) return [];
    this.#byHolder.delete(holder);
    for (const name of ended.rows.keys()) this.#byRow.delete(name);
    this.#ranges = this.#ranges.filter(({ owner }) => owner !== ended);
    const freed = this.#remove(({ blocker }) => blocker === ended);
    return freed.sort((a, b) => a.sinceMs - b.sinceMs).map(({ request }) => request);
  }

  /** Like `release`, for all reservations whose lease has ended by a monotonic time. */
  expire(nowMs: number): Request[] {
    const ended = [...this.#byHolder.values()].filter(({ untilMs }) => untilMs <= nowMs);
    return ended.flatMap(({ holder }) => this.release(holder));
  }

  /** Removes and returns the waiting requests for which `isOver` is true. */
  removeIf(isOver: (request: Request) => boolean): Request[] {
    return this.#remove(({ request }) => isOver(request)).map(({ request }) => request);
  }

  #remove(isOver: (waiter: Waiter<Request>) => boolean): Waiter<Request>[] {
    const [removed, kept]: [Waiter<Request>[], Waiter<Request>[]] = [[], []];
    for (const waiter of this.#queue) (isOver(waiter) ? removed : kept).push(waiter);
    this.#queue = kept;
    for (const waiter of removed) {
      for (const name of waiter.claims) {
        if (this.#claims.get(name) === waiter) this.#claims.delete(name);
      }
    }
    return removed;
  }
}

/**
 * The error for a prewrite of a reserved key. A prewrite must not wait, because the holder may be waiting for its locks in another
 * region. The client finds the key in `details.reservedKey`, and can wait in line once it has rolled back.
 */
export function reservedConflict({ transaction }: PrewriteCall, { key }: RowKey): ConflictError {
  const base = { reason: 'write', startTs: transaction.startTs, conflictTs: 0 } as const;
  return conflictOn(key, { reservedKey: Buffer.from(key).toString('hex'), ...base });
}
