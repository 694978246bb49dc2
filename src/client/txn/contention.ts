/**
 * Keeps a transaction, or a batch of the Redis gateway, from starving against a busy key. After its second conflict, it reserves the rows
 * that it has read before it reads them again, so that other writers wait at the leader until it has committed. A large write does so
 * after its first conflict, because each attempt is costly, and it renews its lease until it has ended.
 */
import type { Clock, Random } from '../../base/env.js';
import type { Unchanged } from '../../rpc/messages/kv.js';
import { LEASE_MS_MAX, newHolder, type RowKey } from '../../rpc/messages/txn.js';
import type { ReserveRequest } from './reserve-rows.js';

const CONFLICTS_BEFORE_RESERVING = 2;
/** A transaction reserves this many of its first and last reads, and in addition all those that have caused a conflict. */
const READS_MAX = 10_000;
/** A lease lasts this long, plus a multiple of the time that the last attempt took. It matters only if the client dies or stalls. */
const LEASE_MS_MIN = 500;
const LEASE_FACTOR = 3;
/** While the leaders respond, a call waits in their queues for at most this multiple of the client's `timeoutMs`. */
export const WAIT_TIMEOUTS_MAX = 10;

/** The part of ClusterCalls that reservations need. */
export interface ReservingCalls {
  readonly mayExecute: boolean;
  readonly timeoutMs: number;
  reserve(request: ReserveRequest, endMs: number): Promise<() => void>;
}

export interface ContentionHost {
  readonly calls: ReservingCalls;
  readonly clock: Clock;
  readonly random: Random;
}

export class Contention {
  /** The holder id of the current reservation, if there is one. */
  holder: number | undefined = undefined;
  /** The rows that the transaction writes. A user who may not write all rows that it has read reserves only these. */
  written: readonly RowKey[] = [];
  readonly #host: ContentionHost;
  #conflicts = 0;
  #reads: readonly Unchanged[] = [];
  readonly #changed: Unchanged[] = [];
  #attemptMs = 0;
  #isLarge = false;
  /** The monotonic time of the first wait. A later wait keeps this age, and so its place in the queue. */
  #sinceMs: number | undefined = undefined;
  #release: (() => void) | undefined = undefined;

  constructor(host: ContentionHost) {
    this.#host = host;
  }

  /** Records an attempt that has failed after `attemptMs`. `changed` is the read that has caused the conflict, if it is known. */
  onConflict(
    reads: readonly Unchanged[],
    changed: Unchanged | undefined,
    attemptMs: number,
    isLarge: boolean,
  ): void {
    this.#conflicts += isLarge ? CONFLICTS_BEFORE_RESERVING : 1;
    this.#isLarge = isLarge;
    this.#reads =
      reads.length <= READS_MAX
        ? reads
        : [...reads.slice(0, READS_MAX / 2), ...reads.slice(-READS_MAX / 2)];
    if (changed !== undefined) this.#changed.push(changed);
    this.#attemptMs = attemptMs;
  }

  get shouldReserve(): boolean {
    return this.#conflicts >= CONFLICTS_BEFORE_RESERVING && this.#host.calls.mayExecute;
  }

  /** Waits for the transaction's turn, at most until the monotonic time `endMs`. It never rejects. */
  async reserve(endMs: number): Promise<void> {
    const { calls, clock, random } = this.#host;
    const holder = newHolder(random);
    const leaseMs = this.#isLarge
      ? LEASE_MS_MAX
      : Math.min(LEASE_MS_MAX, Math.ceil(LEASE_MS_MIN + LEASE_FACTOR * this.#attemptMs));
    const reads = [...this.#changed, ...this.#reads];
    const sinceMs = (this.#sinceMs ??= clock.monotonicMs());
    const [written, isRenewed] = [this.written, this.#isLarge];
    const request = { holder, leaseMs, reads, sinceMs, written, isRenewed };
    this.#release = await calls.reserve(request, endMs);
    this.holder = holder;
  }

  release(): void {
    this.#release?.();
    this.#release = undefined;
    this.holder = undefined;
  }
}
