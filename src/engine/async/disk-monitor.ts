/**
 * Times the blocking reads of a database, and decides from them whether the disk is slow. A read from the page cache is
 * several times cheaper if it blocks, so callers that have the choice read asynchronously only while the disk is slow.
 *
 * The monitor keeps a debt. A slow read adds the time that it blocked the thread, and a fast read repays what an
 * asynchronous read would have cost in addition. When the debt reaches its limit, the disk counts as slow for a while.
 * Asynchronous reads cannot show that the disk has recovered, because their times include the delay of the event loop.
 * So blocking reads resume after that period, with the debt still at its limit, and one more slow read starts the next
 * period.
 */

import type { Clock, Fs, FsFile } from '../../base/env.js';

/** A read is slow if it takes longer than this, plus the time to copy its bytes at FAST_BYTES_PER_MS. */
const SLOW_READ_MS = 0.1;
const FAST_BYTES_PER_MS = 500_000;
/** One read adds at most this much, because the operating system may have preempted the thread during a fast read. */
const DEBT_MS_PER_READ_MAX = 0.75;
const DEBT_MS_MAX = 2;
const REPAID_MS_PER_READ = 0.01;
/**
 * The disk counts as slow for this multiple of the last slow read, so that the next blocking read takes a small share
 * of the time.
 */
const PERIOD_FACTOR = 100;
const PERIOD_MS_MIN = 1000;
const PERIOD_MS_MAX = 60_000;

export class DiskMonitor {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #fs: Pick<Fs, 'simulatedReadMs'>;
  /** False until the first use of `isSlow`. A program that never asks does not pay for reading the clock. */
  #isTiming = false;
  #debtMs = 0;
  /** The monotonic time until which the disk counts as slow, or 0 if that time is known to have passed. */
  #slowUntilMs = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>, fs: Pick<Fs, 'simulatedReadMs'>) {
    this.#clock = clock;
    this.#fs = fs;
  }

  /** True if recent blocking reads were slow. */
  get isSlow(): boolean {
    this.#isTiming = true;
    if (this.#slowUntilMs === 0) return false;
    if (this.#clock.monotonicMs() >= this.#slowUntilMs) this.#slowUntilMs = 0;
    return this.#slowUntilMs !== 0;
  }

  /** Performs a blocking read. @throws IoError */
  read(file: FsFile, target: Uint8Array, start: number, length: number, position: number): number {
    if (!this.#isTiming) return file.read(target, start, length, position);
    const startMs = this.#clock.monotonicMs();
    const count = file.read(target, start, length, position);
    const endMs = this.#clock.monotonicMs();
    const ms = endMs - startMs + (this.#fs.simulatedReadMs ?? 0);
    if (ms > SLOW_READ_MS + length / FAST_BYTES_PER_MS) this.#onSlowRead(ms, endMs);
    else if (this.#debtMs > 0) this.#debtMs -= REPAID_MS_PER_READ;
    return count;
  }

  #onSlowRead(ms: number, nowMs: number): void {
    this.#debtMs = Math.min(DEBT_MS_MAX, this.#debtMs + Math.min(ms, DEBT_MS_PER_READ_MAX));
    if (this.#debtMs < DEBT_MS_MAX) return;
    const periodMs = Math.min(Math.max(PERIOD_FACTOR * ms, PERIOD_MS_MIN), PERIOD_MS_MAX);
    this.#slowUntilMs = Math.max(this.#slowUntilMs, nowMs + periodMs);
  }
}
