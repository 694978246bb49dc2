/**
 * Computations that take seconds, such as generating millions of keys. They pause between slices, because a signal
 * handler runs only in a turn of the event loop.
 *
 * The option `breakOnSigint` of node:vm is no substitute: it removes the handlers of SIGINT while it runs, which
 * discards a signal that has arrived but was not yet delivered.
 */

import type { BenchMachine } from './machine.js';

/** A computation that yields after each slice, and returns its result. */
export type Sliced<T> = Generator<void, T, void>;

const SLICE_ITEMS = 1 << 16;

/** Calls `each` with the numbers from 0 to `count - 1`. */
export function* repeat(count: number, each: (index: number) => void): Sliced<void> {
  for (let first = 0; first < count; first += SLICE_ITEMS) {
    if (first > 0) yield;
    const end = Math.min(count, first + SLICE_ITEMS);
    for (let index = first; index < end; index++) each(index);
  }
}

/** Runs all slices without a pause. */
export function atOnce<T>(work: Sliced<T>): T {
  for (;;) {
    const step = work.next();
    if (step.done === true) return step.value;
  }
}

/** Runs one slice in each turn of the event loop. @throws the reason of `signal` */
export async function sliceBySlice<T>(work: Sliced<T>, machine: BenchMachine, signal?: AbortSignal): Promise<T> {
  for (;;) {
    signal?.throwIfAborted();
    const step = work.next();
    if (step.done === true) return step.value;
    await machine.nextTurn();
  }
}
