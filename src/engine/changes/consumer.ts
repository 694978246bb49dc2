/**
 * What a watch knows about the code that reads it. `settle` and `close` use this to decide whether to wait for it
 * (open-watches.ts).
 */
export class Consumer {
  /** The number of calls of `next`. */
  requested = 0;
  /** The number of changes that `next` has returned. */
  received = 0;
  /**
   * True once `for await` or a stream has taken the iterator. Such a consumer calls `next` again, or ends the watch.
   */
  isLoop = false;
  /** Called at the start of each call of `next`. */
  onRequest: (() => void) | undefined = undefined;
  /** Called when the watch ends. */
  onEnd: (() => void) | undefined = undefined;

  /** Counts a call of `next`. */
  request(): void {
    this.requested++;
    this.onRequest?.();
  }

  /** True while a call of `next` is pending. */
  get isWaiting(): boolean {
    return this.requested > this.received;
  }
}
