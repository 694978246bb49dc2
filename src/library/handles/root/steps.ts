/** Lets one generator run synchronously on an embedded database, and asynchronously on a cluster. */

import type { Awaitable } from '../../../base/awaitable.js';

/** A computation that yields the results of its reads, and is resumed with their values. */
export type Steps<T> = Generator<unknown, T, unknown>;

/** Takes the place of `await` in such a generator: `yield* valueOf(read)`. */
export function* valueOf<T>(read: Awaitable<T>): Steps<T> {
  return (yield read) as T;
}

/** Returns the result at once, unless one of the reads has returned a promise. */
export function run<T>(steps: Steps<T>, first = steps.next()): Awaitable<T> {
  for (let step = first; ; step = steps.next(step.value)) {
    if (step.done === true) return step.value;
    if (!(step.value instanceof Promise)) continue;
    return step.value.then(
      (value) => run(steps, steps.next(value)),
      (error: unknown) => run(steps, steps.throw(error)),
    );
  }
}
