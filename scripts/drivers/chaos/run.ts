/** The state that all parts of one test run share: its first failure, its seeded random numbers, and its waits. */
import { setTimeout as sleep } from 'node:timers/promises';
import { Prng } from '../../../src/base/prng.js';

/** No wait is an assertion about speed. This limit only ends a run that is stuck. */
const STUCK_MS = 180_000;
const POLL_MS = 50;

/** The product gave a wrong result, or the run proved nothing. */
export class Violation extends Error {}

export function check(condition: boolean, message: () => string): asserts condition {
  if (!condition) throw new Violation(message());
}

export function checkEqual(actual: unknown, expected: unknown, what: string): void {
  const [got, wanted] = [JSON.stringify(actual), JSON.stringify(expected)];
  check(
    got === wanted,
    () => `${what}: expected ${wanted?.slice(0, 300)}, got ${got?.slice(0, 300)}`,
  );
}

export const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

/** Pads a number so that keys sort in numeric order. */
export const padded = (value: number, digits = 2): string => String(value).padStart(digits, '0');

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
  readonly random: Random;
  /** Rejects with the first failure. */
  readonly failed: Promise<never>;
  readonly note: (line: string) => void;
  #reject!: (error: unknown) => void;
  #hasFailed = false;

  constructor(seed: number, note: (line: string) => void) {
    this.random = new Random(seed);
    this.note = note;
    this.failed = new Promise((_, reject) => {
      this.#reject = reject;
    });
    this.failed.catch(() => undefined);
  }

  readonly fail = (error: unknown): void => {
    this.#hasFailed = true;
    this.#reject(error);
  };

  /** Sleeps, and then throws if the run has failed, so that no task continues after a failure. */
  async pause(ms: number): Promise<void> {
    await sleep(ms);
    if (this.#hasFailed) await this.failed;
  }

  /** Polls until `isDone` returns true. `what` completes the sentence "the test waits until". */
  async until(
    what: string | (() => string),
    isDone: () => boolean | Promise<boolean>,
  ): Promise<void> {
    const endMs = performance.now() + STUCK_MS;
    while (!(await isDone())) {
      check(performance.now() < endMs, () => {
        return `stuck: waited ${STUCK_MS / 1000} s until ${typeof what === 'string' ? what : what()}`;
      });
      await this.pause(POLL_MS);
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

/** The errors that docs/reference/client.md allows for any call, and NOKV_CHANGED, with which a scan reports that its snapshot is gone. */
export const EXPECTED_CODES: ReadonlySet<string> = new Set([
  'NOKV_TIMEOUT',
  'NOKV_CONFLICT',
  'NOKV_BUSY',
  'NOKV_CHANGED',
]);
/** `connect` fails with NOKV_IO while no node listens. */
const RETRIED_CODES: ReadonlySet<string> = new Set([...EXPECTED_CODES, 'NOKV_IO']);

/** Errors come from several builds, so `instanceof` cannot identify them. */
export const codeOf = (error: unknown): string =>
  (error as { code?: string } | undefined)?.code ?? '';
