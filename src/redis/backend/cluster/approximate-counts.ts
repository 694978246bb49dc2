/**
 * Approximate key counts for INFO, which many clients send whenever they connect. A cluster stores no key count, so
 * counting is a scan. While the scan is fast, every request gets an exact count. Otherwise a request gets the result of
 * the last scan, and occasionally starts a new one in the background.
 */

import type { Clock } from '../../../base/env.js';
import { type KeyCounts, NO_EXPIRY } from '../../backend.js';
import { DATABASES, databaseOf, KEY_ROWS } from '../../rows/row-keys.js';
import type { ClusterReader } from './cluster-reader.js';

/** If a count takes at most this long, it is repeated for every request. */
const FAST_MS = 50;
/** The longest wait for a running count. After that, the request gets the partial result. */
const WAIT_MS_MAX = 500;
/** After a slow count, the next one waits this many times as long as that count took. */
const PAUSE_FACTOR = 50;

export class ApproximateCounts {
  readonly #clock: Clock;
  readonly #reader: ClusterReader;
  #last: readonly KeyCounts[] | undefined = undefined;
  #lastTookMs = 0;
  #endedMs = 0;
  #running: Promise<void> | undefined = undefined;
  #soFar: readonly KeyCounts[] = [];

  constructor(clock: Clock, reader: ClusterReader) {
    this.#clock = clock;
    this.#reader = reader;
  }

  /** Returns the counts by database. The empty key is not included. */
  async get(): Promise<readonly KeyCounts[]> {
    const isFast = this.#lastTookMs <= FAST_MS;
    const pauseMs = isFast ? 0 : PAUSE_FACTOR * this.#lastTookMs;
    if (this.#running === undefined && this.#clock.monotonicMs() - this.#endedMs >= pauseMs) {
      this.#running = this.#tryCounting().finally(() => {
        this.#running = undefined;
      });
    }
    if (this.#last !== undefined && !isFast) return this.#last;
    if (this.#running === undefined) return this.#last ?? this.#soFar;
    let timer: ReturnType<Clock['setTimer']> | undefined;
    const isOver = new Promise<void>((resolve) => {
      timer = this.#clock.setTimer(WAIT_MS_MAX, resolve);
    });
    await Promise.race([this.#running, isOver]);
    timer?.cancel();
    return this.#running === undefined ? (this.#last ?? this.#soFar) : this.#soFar;
  }

  /** Ignores a failure, because the next request counts again. */
  async #tryCounting(): Promise<void> {
    await this.#count().catch(() => undefined);
  }

  async #count(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    const soFar = Array.from({ length: DATABASES }, () => ({ keys: 0, expiring: 0 }));
    this.#soFar = soFar;
    await this.#reader.visit(KEY_ROWS, undefined, Infinity, this.#reader.begin(), ({ key, expiresAt }) => {
      const counts = soFar[databaseOf(key)];
      if (counts === undefined) return true;
      counts.keys++;
      if (expiresAt !== NO_EXPIRY) counts.expiring++;
      return true;
    });
    this.#last = soFar;
    this.#endedMs = this.#clock.monotonicMs();
    this.#lastTookMs = this.#endedMs - startMs;
  }
}
