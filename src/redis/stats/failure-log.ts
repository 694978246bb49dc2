/**
 * Logs command failures, at most one line per error code and second. A full disk fails every write of every client, and
 * logging each failure would fill the remaining space.
 */

import type { Clock, Log } from '../../base/env.js';

const INTERVAL_MS = 1000;

interface LastLine {
  atMs: number;
  /** The number of failures that were suppressed since the last line. */
  others: number;
}

export class FailureLog {
  readonly #clock: Clock;
  readonly #log: Log;
  /** The last log line for each error code. There are few codes, so the map stays small. */
  readonly #lastLines = new Map<string, LastLine>();

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  add(code: string, message: string): void {
    const nowMs = this.#clock.monotonicMs();
    const last = this.#lastLines.get(code);
    if (last !== undefined && nowMs - last.atMs < INTERVAL_MS) {
      last.others++;
      return;
    }
    const others = last?.others ?? 0;
    this.#lastLines.set(code, { atMs: nowMs, others: 0 });
    this.#log.write('warn', 'redis_command_failed', {
      code,
      message,
      ...(others === 0 ? {} : { others_before: others }),
    });
  }
}
