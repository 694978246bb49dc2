/** Lets a caller wait for the calls that are running now, however many begin later. */

/**
 * Counts unsettled calls. A Set of their promises would keep their results alive, and a wait for those would handle
 * their rejections.
 */
export class CallCount {
  count = 0;
  onSettled: (() => void) | undefined = undefined;
  readonly end = (): void => {
    if (--this.count === 0) this.onSettled?.();
  };
}

export class RunningCalls {
  /** The calls that have begun since the last wait. */
  #cohort = new CallCount();
  /** Resolves when all calls before `#cohort` have settled. It is undefined once they have. */
  #earlier: Promise<void> | undefined = undefined;

  /** Counts a call, and returns the function that the caller must call once when it has settled. */
  begin(): () => void {
    this.#cohort.count++;
    return this.#cohort.end;
  }

  /** Resolves when the calls that are running now have settled. Returns undefined if there are none. */
  untilSettled(): Promise<void> | undefined {
    const cohort = this.#cohort;
    if (cohort.count === 0) return this.#earlier;
    this.#cohort = new CallCount();
    const settled = new Promise<void>((resolve) => (cohort.onSettled = resolve));
    const all: Promise<void> = Promise.all([this.#earlier, settled]).then(() => {
      if (this.#earlier === all) this.#earlier = undefined;
    });
    return (this.#earlier = all);
  }
}
