/**
 * The state that all parts of one test run share: its first failure, its seeded random numbers, its waits and its
 * report.
 */

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../../src/base/prng.js';

/** No wait is an assertion about speed. This limit only ends a run that is stuck. */
const STUCK_MS = 180_000;
const POLL_MS = 50;

/** The values of the flags that all drivers have (flags.mjs). */
export interface Settings {
  readonly name: string;
  readonly seed: number;
  /** The first port that a node may take. Undefined selects reserved ports. */
  readonly port?: number;
  readonly verbose: boolean;
  readonly json: boolean;
}

/** Rows by name, all with the same columns. */
export type Table = Record<string, Record<string, string | number>>;
export type Report = Record<string, string | number | Table>;

/** The product gave a wrong result, or the run proved nothing. */
export class Violation extends Error {}

export function check(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Violation(message());
}

export function checkEqual(actual: unknown, expected: unknown, what: string): void {
  const [got, wanted] = [JSON.stringify(actual), JSON.stringify(expected)];
  check(got === wanted, () => `${what}: expected ${wanted?.slice(0, 300)}, got ${got?.slice(0, 300)}`);
}

export const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** Pads a number so that keys sort in numeric order. */
export const padded = (value: number, digits = 2): string => String(value).padStart(digits, '0');

/** Summarises durations in milliseconds as a row of a table. */
export function percentiles(times: readonly number[]): Table[string] {
  const sorted = Float64Array.from(times).sort();
  const at = (share: number): number => {
    const index = Math.min(sorted.length - 1, Math.floor(share * sorted.length));
    return Number((sorted[index] ?? 0).toFixed(1));
  };
  return { count: times.length, p50_ms: at(0.5), p90_ms: at(0.9), p99_ms: at(0.99), max_ms: at(1) };
}

export class Random extends Prng {
  between(min: number, max: number): number {
    return min + this.below(max - min + 1);
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)]!;
  }

  shuffled<T>(items: readonly T[]): T[] {
    const left = [...items];
    return items.map(() => left.splice(this.below(left.length), 1)[0]!);
  }

  /** Returns an independent generator, so that the choices of one task do not depend on the timing of another. */
  fork(): Random {
    return new Random(this.below(2 ** 30));
  }
}

export class Run {
  readonly settings: Settings;
  /** A temporary folder. */
  readonly home: string;
  readonly random: Random;
  /** The harness prints these figures and tables at the end, also after a failure. */
  readonly report: Report = {};
  /** Rejects with the first failure. */
  readonly failed: Promise<never>;
  #reject!: (error: unknown) => void;
  #hasFailed = false;

  constructor(settings: Settings, home: string) {
    this.settings = settings;
    this.home = home;
    this.random = new Random(settings.seed);
    this.failed = new Promise((_, reject) => {
      this.#reject = reject;
    });
    this.failed.catch(() => undefined);
  }

  readonly fail = (error: unknown): void => {
    this.#hasFailed = true;
    this.#reject(error);
  };

  /** Returns a table of the report, which the caller may change. */
  table<Row extends Table[string]>(name: string): Record<string, Row> {
    return (this.report[name] ??= {}) as Record<string, Row>;
  }

  /** Adds a line to the log of the run, and prints it with --verbose. */
  note(line: string, isPrinted = this.settings.verbose): void {
    appendFileSync(join(this.home, 'test.log'), `${new Date().toISOString()} ${line}\n`);
    if (isPrinted) console.error(`${(performance.now() / 1000).toFixed(1).padStart(6)} s  ${line}`);
  }

  /** Like `note`, but only --json keeps the line from being printed. */
  progress(line: string): void {
    this.note(line, this.settings.verbose || !this.settings.json);
  }

  /** Sleeps, and then throws if the run has failed, so that no task continues after a failure. */
  async pause(ms: number): Promise<void> {
    await (ms > 0 ? sleep(ms) : nextTurn());
    if (this.#hasFailed) await this.failed;
  }

  /**
   * Polls until `find` returns neither false nor undefined, and returns that. `what` completes the sentence "the test
   * waits until".
   */
  async until<T>(
    what: string | (() => string),
    find: () => T | false | undefined | Promise<T | false | undefined>,
    { limitMs = STUCK_MS, pollMs = POLL_MS } = {},
  ): Promise<T> {
    for (const endMs = performance.now() + limitMs; ; await this.pause(pollMs)) {
      const found = await find();
      if (found !== false && found !== undefined) return found;
      check(performance.now() < endMs, () => {
        return `stuck: waited ${limitMs / 1000} s until ${typeof what === 'string' ? what : what()}`;
      });
    }
  }

  /** Repeats an idempotent call while it fails with an error that a fault can cause. */
  async retry<T>(what: string, call: () => Promise<T>, codes = RETRIED_CODES): Promise<T> {
    let result!: T;
    let last: unknown;
    await this.until(
      () => `${what} succeeds; the last error was ${String(last)}`,
      async () => {
        try {
          result = await call();
          return true;
        } catch (error) {
          if (!codes.has(codeOf(error))) throw error;
          last = error;
          return false;
        }
      },
    );
    return result;
  }
}

/**
 * The errors that docs/reference/client.md allows for any call, and NOKV_CHANGED, with which a scan reports that its
 * snapshot is gone.
 */
export const EXPECTED_CODES: ReadonlySet<string> = new Set([
  'NOKV_TIMEOUT',
  'NOKV_CONFLICT',
  'NOKV_BUSY',
  'NOKV_CHANGED',
]);
/** `connect` fails with NOKV_IO while no node listens. */
const RETRIED_CODES: ReadonlySet<string> = new Set([...EXPECTED_CODES, 'NOKV_IO']);

/** Errors come from several builds, so `instanceof` cannot identify them. */
export const codeOf = (error: unknown): string => (error as { code?: string } | undefined)?.code ?? '';
