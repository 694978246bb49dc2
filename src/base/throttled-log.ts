/**
 * Limits the log lines about failed connections. A misconfigured caller reconnects constantly, and would otherwise
 * flood the log.
 */

import type { Clock, Log, LogFields, LogLevel } from './env.js';

const WINDOW_MS = 60_000;

export class ThrottledLog {
  readonly #log: Log;
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #linesMax: number;
  /** The keys that were logged in the current window. */
  readonly #keys = new Set<string>();
  #lines = 0;
  #windowStartMs: number = Number.NEGATIVE_INFINITY;

  /** Writes at most `linesMax` lines a minute. */
  constructor(log: Log, clock: Pick<Clock, 'monotonicMs'>, linesMax: number) {
    this.#log = log;
    this.#clock = clock;
    this.#linesMax = linesMax;
  }

  /**
   * Writes a line, unless one with the same key was written in this minute or the limit is reached. Returns true if it
   * wrote.
   */
  write(key: string, level: LogLevel, event: string, fields: LogFields): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - this.#windowStartMs >= WINDOW_MS) {
      this.#windowStartMs = nowMs;
      this.#lines = 0;
      this.#keys.clear();
    }
    if (this.#lines >= this.#linesMax || this.#keys.has(key)) return false;
    this.#lines++;
    this.#keys.add(key);
    this.#log.write(level, event, fields);
    return true;
  }

  /** Allows every key again. The limit on lines still applies. */
  forgetKeys(): void {
    this.#keys.clear();
  }
}
