/** The request metrics of a node: latency by kind of call, and failures by error code. */

import { type DurationMetrics, DurationHistogram } from '../../../base/time/duration-histogram.js';
import { type Call, labelOf, type RpcResponse } from '../messages/calls.js';

export class RequestTimes {
  readonly #byKind = new Map<Call['kind'], DurationHistogram>();
  readonly #failures = new Map<string, number>();

  /** Records a request. `ms` is the time from its arrival to its response. */
  record(kind: Call['kind'], ms: number, { failure }: RpcResponse): void {
    let times = this.#byKind.get(kind);
    if (times === undefined) this.#byKind.set(kind, (times = new DurationHistogram()));
    times.record(ms);
    if (failure === undefined) return;
    this.#failures.set(failure.code, (this.#failures.get(failure.code) ?? 0) + 1);
  }

  latency(): Readonly<Record<string, DurationMetrics>> {
    return Object.fromEntries([...this.#byKind].map(([kind, times]) => [labelOf(kind), times.figures()]));
  }

  /** Returns the number of these calls in each bucket of the latency histogram. */
  countsOf(kinds: readonly Call['kind'][]): number[] {
    const counts: number[] = [];
    for (const kind of kinds) this.#byKind.get(kind)?.addCountsTo(counts);
    return counts;
  }

  /** The number of failed requests by error code. */
  failures(): Readonly<Record<string, number>> {
    return Object.fromEntries(this.#failures);
  }
}
