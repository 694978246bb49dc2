/**
 * Tracks the registrations of new WAL and value-log segments. A registration lasts until the manifest edit that adds
 * the segment is durable. No WAL record may go into such a segment, or point into it, because a power loss could keep
 * the record and lose the edit. The write queue therefore keeps its open group unwritten until all registrations have
 * ended.
 */

import { SyncRun, type SyncSteps } from '../../base/files/sync-steps.js';

export class ManifestRegistrations {
  readonly #runs = new Set<SyncRun<unknown>>();
  readonly #onEnded: () => void;
  /** The calls of `after` that wait, oldest first. */
  readonly #waiting: (() => void)[] = [];

  /** `onEnded` is called when the last registration has ended, before the work that waits for that. */
  constructor(onEnded: () => void) {
    this.#onEnded = onEnded;
  }

  get isPending(): boolean {
    return this.#runs.size > 0;
  }

  /** Starts a registration. The steps handle their own failure. */
  start(steps: SyncSteps<unknown>): SyncRun<unknown> {
    const run = new SyncRun(steps);
    this.#runs.add(run);
    void run.done.then(() => {
      this.#runs.delete(run);
      if (!this.isPending) this.#onEnded();
      while (!this.isPending && this.#waiting.length > 0) this.#waiting.shift()?.();
    });
    return run;
  }

  /** Ends all registrations on this thread. */
  finishBlocking(): void {
    for (const run of this.#runs) {
      run.finishBlocking();
      this.#runs.delete(run);
    }
  }

  /**
   * Calls `work` at an instant when no registration is pending, which may be now. A caller that merely awaited the end
   * of a registration could find that a write had already begun the next one.
   */
  after<T>(work: () => Promise<T>): Promise<T> {
    if (!this.isPending) return work();
    return new Promise((resolve) => {
      this.#waiting.push(() => resolve(new Promise<T>((done) => done(work()))));
    });
  }

  /**
   * Resolves after the pending registrations, and after all work that is waiting for them now. Returns undefined if
   * none is pending.
   */
  untilEnded(): Promise<void> | undefined {
    return this.isPending ? new Promise((resolve) => this.#waiting.push(resolve)) : undefined;
  }
}
