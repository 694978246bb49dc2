/** How long a node took for the requests of others, by their kinds, and which errors it answered: for metrics. */
import { type DurationFigures, DurationHistogram } from '../../base/duration-histogram.js';
import type { Answer, Call } from '../messages/calls.js';

export class RequestTimes {
  readonly #byKind = new Map<Call['kind'], DurationHistogram>();
  readonly #failures = new Map<string, number>();

  /** `ms`: from its arrival to its answer. */
  record(kind: Call['kind'], ms: number, { failure }: Answer): void {
    let times = this.#byKind.get(kind);
    if (times === undefined) this.#byKind.set(kind, (times = new DurationHistogram()));
    times.record(ms);
    if (failure === undefined) return;
    this.#failures.set(failure.code, (this.#failures.get(failure.code) ?? 0) + 1);
  }

  latency(): Readonly<Record<string, DurationFigures>> {
    return Object.fromEntries([...this.#byKind].map(([kind, times]) => [kind, times.figures()]));
  }

  /** By the code of the error. */
  failures(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#failures);
  }
}
