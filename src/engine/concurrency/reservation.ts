/**
 * The rows and ranges that a managed transaction depends on. While they are reserved, the write queue lets no other
 * write change them (write/write-waiters.ts), so the transaction cannot lose to writers that do not wait in line
 * (wait-lines.ts).
 *
 * A reservation covers what the failed attempts have read and written, and what the running attempt has touched so far.
 * A scan counts up to its bound and not only up to its last row, because the next attempt may find other rows, such as
 * a new head of a queue.
 *
 * Some transactions keep losing all the same: on a key that they derive from a read and touch only after an await, or
 * because writes of other keys exceed the history. Such a transaction then reserves all keys, which no write can evade.
 *
 * A write that the transaction's own function makes can stall behind the reservation too. If the function awaits that
 * write, it cannot finish, but the engine cannot see an await. The reservation therefore *yields*: it lets the stalled
 * writes pass, and withholds only the result of the function's own write until the lease ends. A function that ends
 * before that has not awaited the write, and its next attempt does not yield.
 *
 * A reservation is only advice, and the commit is validated as usual. See docs/internals/waiting.md.
 */

import { compareArrays } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { meetsSpans, mergeSpans, spanOf } from '../encoded-ranges.js';
import type { KeyBuffer } from '../key.js';
import type { ReadSet } from './read-set.js';
import { leaseMsFor } from './wait-lines.js';
import { keyText, type WriteSet } from './write-set.js';

/** The keys that one transaction reserves, as the write queue sees them. */
export interface ReservedKeys {
  /** Unique among the reservations. An older transaction has a lower number. */
  readonly age: number;
  /** The end of the lease on the monotonic clock. */
  readonly untilMs: number;
  coversKey(key: KeyBuffer): boolean;
  /** True if any encoded key in [lower, upper) is reserved. */
  coversRange(lower: Uint8Array, upper: Uint8Array): boolean;
  /**
   * Reports that a write of the holder's own function has waited for this reservation. If it returns true, the
   * reservation stops stalling writes, but the holder's stalled writes settle only when it is released or its lease
   * ends.
   */
  yieldsToOwnWrite(waitedMs: number): boolean;
}

/** A reservation remembers at most this many keys of failed attempts, and as many ranges. */
const REMEMBERED_MAX = 100_000;
/** The longest lease, which bounds the time for which a write can wait for a reservation. */
export const LEASE_MS_MAX = 5000;
/** The time for which a write of the function waits before the reservation yields. */
export const GRACE_MS = 50;
/** The longest attempt after which a transaction on a hot key reserves for its first retry. */
const CHEAP_MS_MAX = 1000;
/** The write queue may notice the end of a lease this much later. */
const LEASE_LAG_MS = 100;

const OWN_WRITE_HINT =
  'The function made a write of its own, which had to wait for this transaction. Make it before the transaction, or through txn';
const SLOW_HINT = `A function that takes longer than ${LEASE_MS_MAX} ms cannot reserve a hot key. Do the slow work before the transaction`;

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
  /**
   * The age of the transaction in all wait lines of its process. It dates from the call, so no wait or retry resets it.
   */
  readonly lineAge: number;
  /**
   * The age in the write queue, which dates from the first reservation. A transaction that reserves later cannot pass
   * this one.
   */
  age = 0;
  untilMs = Infinity;
  /** The attempts that have lost to another write although the reservation was in force. */
  losses = 0;
  /** True if the reservation is for all keys. It changes only while nothing is reserved. */
  coversAll = false;
  /** True if no retry follows the next attempt. */
  isLast = false;
  /** The attempt that runs under this reservation. Undefined while nothing is reserved. */
  attempt: Footprint | undefined = undefined;
  /** Encoded keys as latin-1 strings. Undefined before the first conflict, which most transactions never have. */
  #keys: Set<string> | undefined = undefined;
  /** Sorted and disjoint. */
  #spans: readonly EncodedRange[] = [];
  #startedMs = 0;
  /**
   * The longest attempt so far. One that ran under the reservation does not count, because it may have waited for its
   * own lease.
   */
  #longestMs = 0;
  /** The number of attempts in a row that have outlasted the longest lease. */
  #slowAttempts = 0;
  /** The state of the function's own writes in the latest attempt with a reservation. */
  #ownWrite: 'free' | 'stalled' | 'yielded' = 'free';
  /** Whether the function awaits its stalled writes. Undefined until an attempt has shown that. */
  #awaitsOwnWrite: boolean | undefined = undefined;
  /** The number of attempts that have outlasted their leases. */
  #overruns = 0;

  constructor(lineAge: number) {
    this.lineAge = lineAge;
  }

  /**
   * True if the function probably awaits a write that its own reservation stalls. One overrun without a stalled write
   * of the function is no evidence, because a pause of the process has the same effect. A second one is, since a
   * function can await the write of another caller.
   */
  get stallsItself(): boolean {
    return this.#overruns > (this.#ownWrite === 'free' ? 1 : 0);
  }

  /** True if a reservation would probably end before the function does, and so only stall other writes. */
  get isTooSlow(): boolean {
    return this.#slowAttempts >= 2;
  }

  /** The length of the next lease. */
  get leaseMs(): number {
    return Math.min(leaseMsFor(this.#longestMs), LEASE_MS_MAX);
  }

  /** True if the function is so short that a reservation for its retry would hardly stall other writes. */
  get isQuick(): boolean {
    return this.#longestMs <= GRACE_MS;
  }

  /**
   * True if a reservation would stall other writes for at most a second, and would not line up the unrelated scans of
   * one range.
   */
  get isCheap(): boolean {
    return this.#longestMs <= CHEAP_MS_MAX && this.#spans.length === 0;
  }

  /** True during the commit of a first attempt that was quick. */
  get isFirstAndQuick(): boolean {
    return this.#keys === undefined && this.isQuick;
  }

  /** What the failed attempts have read and written. The keys are encoded keys as latin-1 strings. */
  get remembered(): { readonly keys: Iterable<string>; readonly spans: readonly EncodedRange[] } {
    return { keys: this.#keys ?? [], spans: this.#spans };
  }

  /** Explains why the reservation has not protected the latest attempt. Undefined if the function is not the cause. */
  get hint(): string | undefined {
    if (this.#ownWrite !== 'free') return OWN_WRITE_HINT;
    return this.#slowAttempts > 0 ? SLOW_HINT : undefined;
  }

  /** Called when an attempt begins. If the reservation is in force, its lease starts now. */
  begin(attempt: Footprint, isInForce: boolean, nowMs: number): void {
    this.#startedMs = nowMs;
    if (!isInForce) return;
    this.attempt = attempt;
    this.#ownWrite = 'free';
    this.untilMs = nowMs + this.leaseMs;
  }

  /**
   * Called when an attempt begins to commit. The reservation is not needed after that, so a stalled commit does not
   * count as slow.
   */
  measure(nowMs: number): void {
    const ms = nowMs - this.#startedMs;
    this.#slowAttempts = ms > LEASE_MS_MAX ? this.#slowAttempts + 1 : 0;
    if (this.attempt === undefined) this.#longestMs = Math.max(this.#longestMs, ms);
  }

  yieldsToOwnWrite(waitedMs: number): boolean {
    // The last attempt cannot afford to find out, because a function that does not await its write must still commit.
    const yields = waitedMs >= GRACE_MS && (this.#awaitsOwnWrite ?? !this.isLast);
    this.#ownWrite = yields ? 'yielded' : 'stalled';
    return yields;
  }

  /** Called when the reservation is released. */
  end(nowMs: number): void {
    const lateMs = nowMs - this.untilMs;
    if (lateMs >= 0) this.#overruns++;
    if (this.#ownWrite === 'yielded' && lateMs < 0) this.#awaitsOwnWrite = false;
    // A function that ends much later than its write was slow for another reason.
    if (this.#ownWrite !== 'free' && lateMs >= 0 && lateMs <= this.#longestMs + LEASE_LAG_MS) {
      this.#awaitsOwnWrite = true;
    }
    this.attempt = undefined;
    this.untilMs = Infinity;
  }

  /**
   * Adds the dependencies of an attempt that has had a conflict. `hasLost` is true if a concurrent write has caused it.
   */
  remember({ writes, reads, scanned }: Footprint, hasLost: boolean, nowMs: number): void {
    const isInForce = this.attempt !== undefined && nowMs < this.untilMs && this.#ownWrite !== 'yielded';
    if (hasLost && isInForce) this.losses++;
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
    if (this.#keys?.has(text) === true || spanOf(this.#spans, bytes, 0, length) !== undefined) return true;
    if (this.attempt === undefined) return false;
    const { writes, reads, scanned } = this.attempt;
    const own = writes.get(text);
    if ((own !== undefined && writes.isExclusive(own)) || writes.isDeleted(bytes, 0, length)) return true;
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
