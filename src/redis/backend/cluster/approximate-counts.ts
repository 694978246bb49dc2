/**
 * About how many keys there are, for INFO, which many clients ask for whenever they connect. Exact where counting takes no time;
 * else what the last count has found, while another one runs now and then.
 */
import type { Clock } from '../../../base/env.js';
import { type KeyCounts, NO_EXPIRY } from '../../backend.js';
import { DATABASES, databaseOf, KEY_ROWS } from '../../keyspace/row-keys.js';
import type { ClusterReader } from './cluster-reader.js';

/** A count that takes no longer is made for every question. */
const SOON_MS = 50;
/** Nobody waits longer for the first count: then it tells how far it is. */
const PATIENCE_MS = 500;
/** Of all time, so much goes into counting at most: one part of this. */
const PAUSE_FACTOR = 50;

export class AboutCounts {
  readonly #clock: Clock;
  readonly #reader: ClusterReader;
  #last: readonly KeyCounts[] | undefined;
  #lastTookMs: number;
  #endedMs: number;
  #running: Promise<void> | undefined;
  #soFar: readonly KeyCounts[];

  constructor(clock: Clock, reader: ClusterReader) {
    this.#clock = clock;
    this.#reader = reader;
    this.#last = undefined;
    this.#lastTookMs = 0;
    this.#endedMs = 0;
    this.#running = undefined;
    this.#soFar = [];
  }

  /** By database; without the empty key. */
  async ask(): Promise<readonly KeyCounts[]> {
    const isSoon = this.#lastTookMs <= SOON_MS;
    const restMs = isSoon ? 0 : PAUSE_FACTOR * this.#lastTookMs;
    if (this.#running === undefined && this.#clock.monotonicMs() - this.#endedMs >= restMs) {
      this.#running = this.#tryCounting().finally(() => {
        this.#running = undefined;
      });
    }
    if (this.#last !== undefined && !isSoon) return this.#last;
    if (this.#running === undefined) return this.#last ?? this.#soFar;
    let patience: ReturnType<Clock['setTimer']> | undefined;
    const isOver = new Promise<void>((resolve) => {
      patience = this.#clock.setTimer(PATIENCE_MS, resolve);
    });
    await Promise.race([this.#running, isOver]);
    patience?.cancel();
    return this.#running === undefined ? (this.#last ?? this.#soFar) : this.#soFar;
  }

  /** A cluster that cannot tell now is asked again with the next question. */
  async #tryCounting(): Promise<void> {
    await this.#count().catch(() => undefined);
  }

  async #count(): Promise<void> {
    const startMs = this.#clock.monotonicMs();
    const soFar = Array.from({ length: DATABASES }, () => ({ keys: 0, expiring: 0 }));
    this.#soFar = soFar;
    await this.#reader.visit(
      KEY_ROWS,
      undefined,
      Infinity,
      this.#reader.begin(),
      ({ key, expiresAt }) => {
        const counts = soFar[databaseOf(key)];
        if (counts === undefined) return true;
        counts.keys++;
        if (expiresAt !== NO_EXPIRY) counts.expiring++;
        return true;
      },
    );
    this.#last = soFar;
    this.#endedMs = this.#clock.monotonicMs();
    this.#lastTookMs = this.#endedMs - startMs;
  }
}
