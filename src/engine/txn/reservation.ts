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
  /** The longest attempt so far. One that ran under the reservation does not count, because it may have waited for its own lease. */
  #attemptMs = 0;

  /** Called when an attempt begins. If the reservation is in force, its lease starts now. */
  begin(attempt: Footprint, isInForce: boolean, nowMs: number): void {
    this.#startedMs = isInForce ? Infinity : nowMs;
    if (!isInForce) return;
    this.attempt = attempt;
    this.untilMs = nowMs + Math.min(leaseMsFor(this.#attemptMs), LEASE_MS_MAX);
  }

  /** Called when the reservation is released. */
  end(nowMs: number): void {
    this.hasOverrun ||= this.untilMs <= nowMs;
    this.attempt = undefined;
    this.untilMs = Infinity;
  }

  /** Adds the dependencies of an attempt that has had a conflict. `hasLost` is true if a concurrent write has caused it. */
  remember({ writes, reads, scanned }: Footprint, hasLost: boolean, nowMs: number): void {
    this.#attemptMs = Math.max(this.#attemptMs, nowMs - this.#startedMs);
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
