/**
 * The place of one call in the leaders' queues (docs/internals/waiting.md), through all its attempts. After an attempt
 * has lost to a lock, a reservation or a conflict, the call reserves all that this attempt has touched. Other writers
 * then wait until it has committed.
 */

import { compareArrays, sharedPrefixLength } from '../../../base/bytes/bytes.js';
import type { Clock, Random } from '../../../base/env.js';
import { containsKey, intersectRanges, type UserRange } from '../../../base/key-range.js';
import { settleLayout } from '../../../base/object-layout.js';
import type { Unchanged } from '../../../cluster/rpc/messages/kv.js';
import { LEASE_MS_MAX, newHolder, type RowKey } from '../../../cluster/rpc/messages/txn.js';
import { sizeOfOperations } from '../../../cluster/rpc/request-cost.js';
import { looksLikeGuardRow } from '../../../engine/concurrency/guard-rows.js';
import { keyRangeOf } from '../../../engine/key-range.js';
import type { EvaluationTime } from '../routing/evaluation-time.js';
import { asRead, rangeAsRead, type Reserved, type ReserveRequest } from './reserve-rows.js';
import type { Write } from './split-write.js';

/**
 * A call reserves this many of its first and last reads and as many writes, and in addition all rows on which it has
 * lost.
 */
const ROWS_MAX = 10_000;
/** The assumed size of a row in a reservation. */
const ROW_BYTES = 64;
/**
 * A lease lasts this long, plus a multiple of the time that the last attempt took. It matters only if the client dies
 * or stalls.
 */
const LEASE_MS_MIN = 500;
const LEASE_FACTOR = 3;
/**
 * A call loses this often on guard rows without reserving them. Each new or dropped index changes the definition twice.
 */
const GUARD_LOSSES_MAX = 4;
/** While the leaders respond, a call waits in their queues for at most this multiple of the client's `timeoutMs`. */
export const WAIT_TIMEOUTS_MAX = 10;

/** The part of ClusterCalls that reservations need. */
export interface ReservingCalls {
  readonly timeoutMs: number;
  rangeOf(key: Uint8Array | undefined): UserRange | undefined;
  reserve(request: ReserveRequest, endMs: number): Promise<Reserved | undefined>;
}

export interface ContentionHost {
  readonly calls: ReservingCalls;
  readonly clock: Clock;
  readonly random: Random;
}

export class Contention {
  /** The holder id of the current reservation, if there is one. */
  holder: number | undefined = undefined;
  /**
   * True if the caller reads again after a conflict. A write that loses a row which it has read then fails at once,
   * instead of queuing.
   */
  mayRerun = true;
  /** True for a large write, whose lease is renewed until the write has ended. */
  isLarge = false;
  /**
   * If set, the next write skips its optimistic attempt, which counts as a conflict that took this many milliseconds.
   */
  expectedLossMs: number | undefined = undefined;
  /**
   * An unused timestamp from PD, or 0. The next write takes it as its startTs, instead of waiting for PD during its
   * grant.
   */
  spareTs = 0;
  /**
   * Set by a caller that turns relative TTLs into expiry times itself. Its write fails with STALE_TIME if those must be
   * computed again.
   */
  evaluation: EvaluationTime | undefined = undefined;
  /** The duration of the last attempt that has failed, or the estimate for one that was skipped. */
  attemptMs = 0;
  readonly #host: ContentionHost;
  /** The monotonic time at which the call began. Every wait states this age, so the call keeps its place. */
  readonly #sinceMs: number;
  #hasLost = false;
  #rows: readonly Unchanged[] = [];
  #written: readonly Unchanged[] = [];
  #writtenBytes = 0;
  readonly #lostOn: Unchanged[] = [];
  /**
   * The keys on which the call has lost although its previous attempt had not touched them, and the ranges in which
   * they move.
   */
  readonly #newKeys: RowKey[] = [];
  readonly #movingRanges: Unchanged[] = [];
  #leaseMs = 0;
  #reserved: Reserved | undefined = undefined;

  constructor(host: ContentionHost, sinceMs = host.clock.monotonicMs()) {
    this.#host = host;
    this.#sinceMs = sinceMs;
    settleLayout(Contention, host, sinceMs);
  }

  /**
   * Records an attempt that has failed after `attemptMs`. `lostOn` has the rows that have caused the failure, as far as
   * they are known.
   */
  onConflict(write: Write, lostOn: readonly Unchanged[], attemptMs: number): void {
    const { unchanged = [], clears = [], operations } = write;
    if (this.#hasLost) for (const row of lostOn) this.#trackMovingKey(row);
    this.#hasLost = true;
    this.attemptMs = Math.max(attemptMs, this.expectedLossMs ?? 0);
    this.expectedLossMs = undefined;
    this.#lostOn.push(...lostOn);
    this.#written = [...clears.map(rangeAsRead), ...endsOf(operations).map(asRead)];
    // A reserved set of keys would hold up the updates of those keys, so a call reserves it only after it has lost on
    // it.
    const reads = unchanged.filter(({ listedAtMs }) => listedAtMs === undefined);
    this.#rows = [...endsOf(reads), ...this.#written];
    this.#writtenBytes = sizeOfOperations(operations);
    // A grant may have been lost because its lease ended during the wait for a later region, so each lease is twice as
    // long as the last.
    const leaseMs = Math.max(2 * this.#leaseMs, LEASE_MS_MIN + LEASE_FACTOR * this.attemptMs);
    this.#leaseMs = this.isLarge ? LEASE_MS_MAX : Math.min(LEASE_MS_MAX, Math.ceil(leaseMs));
  }

  /**
   * A call can lose its grant on a key that its previous attempt has not touched. If that happens again in the same
   * region, the key probably moves, like one that is derived from a counter, and the next attempt would lose on yet
   * another one. The call then reserves the prefix that this key shares with the nearest of those. A key that leaves
   * this prefix widens it at the next loss.
   */
  #trackMovingKey({ family, rows }: Unchanged): void {
    if (!('key' in rows)) return;
    const { key } = rows;
    const isSame = (other: Unchanged): boolean =>
      other.family === family && 'key' in other.rows && compareArrays(other.rows.key, key) === 0;
    const region = this.#host.calls.rangeOf(key);
    if (region === undefined || this.#rows.some(isSame) || this.#lostOn.some(isSame)) return;
    const lengths = this.#newKeys
      .filter((other) => other.family === family && containsKey(region, other.key))
      .map((other) => sharedPrefixLength(key, 0, key.length, other.key, 0, other.key.length));
    this.#newKeys.push({ family, key });
    if (lengths.length === 0) return;
    const range = keyRangeOf({ prefix: key.subarray(0, Math.max(...lengths)) });
    this.#movingRanges.push(rangeAsRead({ family, ...intersectRanges(range, region) }));
  }

  get shouldReserve(): boolean {
    return this.#hasLost;
  }

  /**
   * Waits for the grant of a managed transaction or a batch of Redis commands, which may stand in a long line. See
   * `reserve`.
   */
  reservePatiently(): Promise<boolean> {
    const { clock, calls } = this.#host;
    return this.reserve(clock.monotonicMs() + WAIT_TIMEOUTS_MAX * calls.timeoutMs);
  }

  /**
   * Waits for the call's grant, at most until the monotonic time `endMs`. Resolves to false after a timeout, and never
   * rejects.
   */
  async reserve(endMs: number): Promise<boolean> {
    // A call that kept some rows while it waits for others could close a cycle of waits.
    this.release();
    const { calls, random } = this.#host;
    // The grant of a large write has no time limit, so it must not hold up the writers of other keys.
    const moving = this.isLarge ? [] : this.#movingRanges;
    const written = this.#written;
    // Unrelated transactions read the same guard rows, so they would take turns if they reserved them. A call therefore
    // does that only if a guard row keeps changing, or if it has lost on one twice and has no further attempt.
    const lossesMax = this.mayRerun ? GUARD_LOSSES_MAX : 1;
    const needsGuards = this.#lostOn.filter(isGuard).length > lossesMax || written.some(isGuard);
    const touched = [...this.#lostOn, ...this.#rows].filter((row) => needsGuards || !isGuard(row));
    const request = {
      holder: newHolder(random),
      leaseMs: this.#leaseMs,
      reads: [...touched, ...moving],
      bytes: this.#writtenBytes + ROW_BYTES * this.#rows.length,
      sinceMs: this.#sinceMs,
      fallbacks: moving.length === 0 ? [written] : [[...written, ...moving], touched, written],
      isRenewed: this.isLarge,
    };
    this.#reserved = await calls.reserve(request, endMs);
    if (this.#reserved === undefined) return false;
    this.holder = request.holder;
    return !this.#reserved.hasTimedOut;
  }

  release(): void {
    this.#reserved?.release();
    this.#reserved = undefined;
    this.holder = undefined;
  }
}

/**
 * True for the read of a guard row, such as the definition of a collection. A call reserves it only if it keeps losing
 * on it.
 */
export const isGuard = ({ family, rows }: Unchanged): boolean => 'key' in rows && looksLikeGuardRow(family, rows.key);

function endsOf<T>(rows: readonly T[]): readonly T[] {
  if (rows.length <= ROWS_MAX) return rows;
  return [...rows.slice(0, ROWS_MAX / 2), ...rows.slice(-ROWS_MAX / 2)];
}
