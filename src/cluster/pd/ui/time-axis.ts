/**
 * The time axis that the load charts and their event lanes share. It has one column per slot of the history, and the
 * newest is on the right. Times of day come from the browser's clock alone, because the view has only durations.
 */

import type { LoadView } from '../dashboard/view-types.js';
import { element } from './element.js';
import { clockText } from './format.js';

/** The axis covers at least this time, so that the first slots do not fill its whole width. */
const SPAN_MS_MIN = 300_000;
/** In pixels. */
const LABEL_WIDTH = 90;
const STEPS_MIN = [1, 2, 5, 10, 15, 30];

export class TimeAxis {
  readonly columns: number;
  /** The number of columns before the first slot. */
  readonly blank: number;
  readonly #slotMs: number;
  /** The wall time at which the first slot began. */
  readonly #startMs: number;

  /** `nowMs` is the wall time at which the view has arrived. */
  constructor({ slots, slotMs, ageMs }: LoadView, nowMs: number) {
    this.columns = Math.max(slots, SPAN_MS_MIN / slotMs);
    this.blank = this.columns - slots;
    this.#slotMs = slotMs;
    this.#startMs = nowMs - ageMs - slots * slotMs;
  }

  /** Returns the wall time at which a slot begins. */
  timeOf(slot: number): number {
    return this.#startMs + slot * this.#slotMs;
  }

  /** Positions an element over the slots from `from` up to `to`, exclusively. */
  place<T extends HTMLElement>(target: T, from: number, to: number): T {
    target.style.left = `${(100 * (this.blank + from)) / this.columns}%`;
    target.style.width = `${(100 * (to - from)) / this.columns}%`;
    return target;
  }

  /** Returns the labels of round minutes, for an axis of `width` pixels. */
  labels(width: number): HTMLElement[] {
    const [fromMs, spanMs] = [this.timeOf(-this.blank), this.columns * this.#slotMs];
    const fits = (minutes: number): boolean => spanMs / (60_000 * minutes) <= width / LABEL_WIDTH;
    const stepMs = 60_000 * (STEPS_MIN.find(fits) ?? 60);
    const labels: HTMLElement[] = [];
    for (let ms = Math.ceil(fromMs / stepMs) * stepMs; ms < fromMs + spanMs; ms += stepMs) {
      const label = element('span', '', clockText(ms));
      label.style.left = `${(100 * (ms - fromMs)) / spanMs}%`;
      labels.push(label);
    }
    return labels;
  }
}
