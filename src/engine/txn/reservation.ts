/**
 * The rows and ranges that a managed transaction depends on. While they are reserved, the write queue lets no other write change them
 * (write/write-waiters.ts), so the transaction cannot lose to writers that do not wait in line (wait-lines.ts).
 *
 * A reservation covers what the failed attempts have read and written, and what the running attempt has touched so far. A scan counts
 * up to its bound and not only up to its last row, because the next attempt may find other rows, such as a new head of a queue.
 *
 * Some transactions keep losing all the same: on a key that they derive from a read and touch only after an await, or because writes of
 * other keys exceed the history. Such a transaction then reserves all keys, which no write can evade.
 *
 * A write that the transaction's own function makes can stall behind the reservation too. If the function awaits that write, it cannot
 * finish until the lease ends. The engine cannot see an await, so it ends the lease once the function has also run for longer than usual.
 *
 * A reservation is only advice, and the commit is validated as usual. See docs/internals/waiting.md.
 */
import { compareArrays } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import type { KeyBuffer } from '../key.js';
import type { ReservedKeys } from '../write/write-waiters.js';
import { meetsSpans, mergeSpans, spanOf } from '../encoded-ranges.js';
import type { ReadSet } from './read-set.js';
import { leaseMsFor } from './wait-lines.js';
import { keyText, type WriteSet } from './write-set.js';

/** A reservation remembers at most this many keys of failed attempts, and as many ranges. */
const REMEMBERED_MAX = 100_000;
/** The longest lease, which bounds the time for which a write can wait for a reservation. */
const LEASE_MS_MAX = 5000;
/** A function with a stalled write of its own may take this multiple of its usual duration, plus the grace period. */
const USUAL_FACTOR = 1.25;
const GRACE_MS = 50;

const OWN_WRITE_HINT =
  'The function made a database write of its own, which had to wait for this transaction. Make that write before the transaction, or through txn';
const SLOW_HINT = `A function that takes longer than ${LEASE_MS_MAX} ms cannot reserve a hot key. Do the slow work before the transaction`;

/** The state of the database at the start or the end of an attempt's function. */
export interface AttemptMark {
  /** Monotonic time. */
  readonly nowMs: number;
  /** The write queue's count of the reservations that have outlasted their lease. */
  readonly expiredLeases: number;
}

/** The keys that a cursor can reach from the position that it was set to. */
export interface ScannedRange extends EncodedRange {
  /** That position: `lower`, or `upper` for a reverse scan. It names the wait line of the range. */
  readonly origin: Uint8Array;
}

/** What one attempt of a transaction has touched. */
export interface Footprint {
  readonly writes: WriteSet;
  /** Undefined if reads are not validated. */
  readonly reads: ReadSet | undefined;
  readonly scanned: readonly ScannedRange[];
}

export class Reservation implements ReservedKeys {
  age = 0;
  untilMs = Infinity;
  /** True if an attempt has outlasted the lease. */
  hasOverrun = false;
  /** The attempts that have lost to another write although the reservation was in force. */
  losses = 0;
  /** True if the reservation is for all keys. It changes only while nothing is reserved. */
  coversAll = false;
  /** The attempt that runs under this reservation. Undefined while nothing is reserved. */
  attempt: Footprint | undefined = undefined;
  /** Encoded keys as latin-1 strings. Undefined before the first conflict, which most transactions never have. */
  #keys: Set<string> | undefined = undefined;
  /** Sorted and disjoint. */
  #spans: readonly EncodedRange[] = [];
  #startedMs = 0;
  #expiredLeases = 0;
  /** The longest and the shortest attempt so far. One that ran under the reservation does not count, because it may have waited for it. */
  #longestMs = 0;
  #shortestMs = Infinity;
  /**
   * The longest of those attempts during which no lease ended. The others may have awaited a write that another transaction had stalled
   * until the end of its lease. If they counted, such transactions would prolong each other's leases.
   */
  #undisturbedMs = 0;
  /** The number of attempts in a row that have outlasted the longest lease. */
  #slowAttempts = 0;
  /** True if a stalled write of the function has ended the latest lease. */
  #hasStalledItself = false;

  /** True if a reservation would probably end before the function does, and so only stall other writes. */
  get isTooSlow(): boolean {
    return this.#slowAttempts >= 2;
  }

  /** Explains why the reservation has not protected the latest attempt. Undefined if the function is not the cause. */
  get hint(): string | undefined {
    if (this.#hasStalledItself) return OWN_WRITE_HINT;
    return this.#slowAttempts > 0 ? SLOW_HINT : undefined;
  }

  /** Called when an attempt begins. If the reservation is in force, its lease starts now. */
  begin(attempt: Footprint, isInForce: boolean, { nowMs, expiredLeases }: AttemptMark): void {
    this.#startedMs = nowMs;
    this.#expiredLeases = expiredLeases;
    if (!isInForce) return;
    this.attempt = attempt;
    this.#hasStalledItself = false;
    this.untilMs = nowMs + Math.min(leaseMsFor(this.#longestMs), LEASE_MS_MAX);
  }

  /** Called when an attempt begins to commit. The reservation is not needed after that, so a stalled commit does not count as slow. */
  measure({ nowMs, expiredLeases }: AttemptMark): void {
    const ms = nowMs - this.#startedMs;
    this.#slowAttempts = ms > LEASE_MS_MAX ? this.#slowAttempts + 1 : 0;
    if (this.attempt !== undefined) return;
    this.#longestMs = Math.max(this.#longestMs, ms);
    this.#shortestMs = Math.min(this.#shortestMs, ms);
    if (expiredLeases === this.#expiredLeases)
      this.#undisturbedMs = Math.max(this.#undisturbedMs, ms);
  }

  noteOwnStall(sinceMs: number, nowMs: number): void {
    const usualEndMs =
      this.#startedMs + USUAL_FACTOR * Math.max(this.#shortestMs, this.#undisturbedMs);
    if (nowMs < Math.min(Math.max(sinceMs, usualEndMs) + GRACE_MS, this.untilMs)) return;
    this.untilMs = nowMs;
    this.#hasStalledItself = true;
  }

  /** Called when the reservation is released. */
  end(nowMs: number): void {
    this.hasOverrun ||= this.untilMs <= nowMs;
    this.attempt = undefined;
    this.untilMs = Infinity;
  }

  /** Adds the dependencies of an attempt that has had a conflict. `hasLost` is true if a concurrent write has caused it. */
  remember({ writes, reads, scanned }: Footprint, hasLost: boolean, nowMs: number): void {
    if (hasLost && this.attempt !== undefined && nowMs < this.untilMs) this.losses++;
    const keys = (this.#keys ??= new Set());
    const add = (text: string): void => {
      if (keys.size < REMEMBERED_MAX) keys.add(text);
    };
    for (const write of writes.points()) if (writes.isExclusive(write)) add(write.text);
    for (const [text] of reads?.points() ?? []) add(text);
    // If reads are not validated, a scan matters only because it may have chosen the keys that the transaction writes.
    const ranges = scanned.filter((range) => reads !== undefined || writes.writeIn(range));
    const spans = this.#spans.concat(ranges, writes.deleted, reads?.spans() ?? []);
    this.#spans = mergeSpans(spans).slice(0, REMEMBERED_MAX);
  }

  coversKey({ bytes, length }: KeyBuffer): boolean {
    if (this.coversAll) return true;
    const text = keyText(bytes, 0, length);
    if (this.#keys?.has(text) === true || spanOf(this.#spans, bytes, 0, length) !== undefined)
      return true;
    if (this.attempt === undefined) return false;
    const { writes, reads, scanned } = this.attempt;
    const own = writes.get(text);
    if ((own !== undefined && writes.isExclusive(own)) || writes.isDeleted(bytes, 0, length))
      return true;
    if (reads === undefined) return false;
    return reads.hasPoint(text) || scanned.some((one) => spanOf([one], bytes, 0, length));
  }

  coversRange(lower: Uint8Array, upper: Uint8Array): boolean {
    if (compareArrays(lower, upper) >= 0) return false;
    if (this.coversAll) return true;
    const range = { lower, upper };
    const [from, to] = [keyText(lower, 0, lower.length), keyText(upper, 0, upper.length)];
    if (meetsSpans(this.#spans, range)) return true;
    for (const text of this.#keys ?? []) if (text >= from && text < to) return true;
    if (this.attempt === undefined) return false;
    const { writes, reads, scanned } = this.attempt;
    if (writes.writeIn(range) !== undefined) return true;
    if (reads === undefined) return false;
    for (const [text] of reads.points()) if (text >= from && text < to) return true;
    return scanned.some((one) => meetsSpans([one], range));
  }
}
