/**
 * The queue of future events, a binary heap ordered by time. Events due in the same microsecond run in scheduling
 * order. A cancelled event stays in the heap until it is due, or until cancelled events make up most of the heap.
 */

import type { Timer } from '../../../base/env.js';
import type { SimProcess } from './process.js';

export class SimEvent implements Timer {
  atUs: number;
  order: number;
  /** The process in which the event runs, or undefined for an event of the simulator itself. */
  readonly process: SimProcess | undefined;
  /** One of event-kind.ts, for the trace. */
  readonly kind: number;
  /** Undefined once the event has run or was cancelled. */
  callback: (() => void) | undefined;
  readonly #queue: EventQueue;

  constructor(
    queue: EventQueue,
    atUs: number,
    order: number,
    process: SimProcess | undefined,
    kind: number,
    callback: () => void,
  ) {
    this.#queue = queue;
    this.atUs = atUs;
    this.order = order;
    this.process = process;
    this.kind = kind;
    this.callback = callback;
  }

  /** Idempotent; a no-op after it happened. */
  cancel(): void {
    if (this.callback === undefined) return;
    this.callback = undefined;
    this.#queue.noteCancelled();
  }
}

/** The heap is not compacted for fewer cancelled events than this. */
const CANCELLED_MIN = 1024;

export class EventQueue {
  #heap: SimEvent[] = [];
  #order = 0;
  #cancelled = 0;

  /** The number of events, including cancelled ones. */
  get size(): number {
    return this.#heap.length;
  }

  add(atUs: number, process: SimProcess | undefined, kind: number, callback: () => void): SimEvent {
    const event = new SimEvent(this, atUs, ++this.#order, process, kind, callback);
    this.#push(event);
    return event;
  }

  /** Puts a dequeued event back at `atUs`, after the events already due at that time. */
  postpone(event: SimEvent, atUs: number): void {
    event.atUs = atUs;
    event.order = ++this.#order;
    this.#push(event);
  }

  /** Removes and returns the first event that is due by `untilUs` and is not cancelled. */
  take(untilUs: number): SimEvent | undefined {
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.atUs > untilUs) return undefined;
      this.#dropFirst();
      if (first.callback !== undefined) return first;
      this.#cancelled--;
    }
  }

  noteCancelled(): void {
    this.#cancelled++;
    if (this.#cancelled < CANCELLED_MIN || this.#cancelled * 2 < this.#heap.length) return;
    this.#heap = this.#heap.filter(({ callback }) => callback !== undefined);
    this.#cancelled = 0;
    for (let i = (this.#heap.length >> 1) - 1; i >= 0; i--) this.#sink(i);
  }

  #push(event: SimEvent): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as SimEvent;
      if (!isBefore(event, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
  }

  #dropFirst(): void {
    const last = this.#heap.pop() as SimEvent;
    if (this.#heap.length === 0) return;
    this.#heap[0] = last;
    this.#sink(0);
  }

  #sink(from: number): void {
    const heap = this.#heap;
    const event = heap[from] as SimEvent;
    let at = from;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= heap.length) break;
      const right = heap[child + 1];
      if (right !== undefined && isBefore(right, heap[child] as SimEvent)) child++;
      const below = heap[child] as SimEvent;
      if (!isBefore(below, event)) break;
      heap[at] = below;
      at = child;
    }
    heap[at] = event;
  }
}

function isBefore(a: SimEvent, b: SimEvent): boolean {
  return a.atUs < b.atUs || (a.atUs === b.atUs && a.order < b.order);
}
