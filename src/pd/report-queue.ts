/**
 * The reports of stores that the PD leader has received and not yet applied. They are applied one after the other, and a large one in
 * slices (slices.ts), so that timestamps do not wait for it. The decoded objects of a slice die young, which keeps garbage collections
 * short.
 *
 * A store that gets no response sends a new report. That report takes the place of a waiting one, so the queue holds at most one
 * report per store, and every store gets its turn.
 */
import type { ReportedStatus } from '../rpc/messages/status.js';

/** `arrivedMs` is monotonic. It is the time of the report, however long the report has waited. */
type ApplyReport = (status: ReportedStatus, arrivedMs: number) => Promise<void>;

interface Waiting {
  status: ReportedStatus;
  arrivedMs: number;
  readonly applied: Promise<void>;
}

export class ReportQueue {
  readonly #apply: ApplyReport;
  /** The reports whose turn has not come, by store id. */
  readonly #waiting = new Map<number, Waiting>();
  /** Resolves when the last report in the queue has had its turn. */
  #last: Promise<void> = Promise.resolve();

  constructor(apply: ApplyReport) {
    this.#apply = apply;
  }

  /** True if no report waits for its turn. */
  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Resolves when this report, or a later one of the same store, has been applied. @throws (rejects) as `apply` */
  add(status: ReportedStatus, arrivedMs: number): Promise<void> {
    const earlier = this.#waiting.get(status.storeId);
    if (earlier !== undefined) return Object.assign(earlier, { status, arrivedMs }).applied;
    const applied = this.#last.then(() => {
      this.#waiting.delete(waiting.status.storeId);
      return this.#apply(waiting.status, waiting.arrivedMs);
    });
    const waiting: Waiting = { status, arrivedMs, applied };
    this.#waiting.set(status.storeId, waiting);
    this.#last = applied.catch(() => undefined);
    return applied;
  }
}
