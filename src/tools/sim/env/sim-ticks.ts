/**
 * The main loop of a simulation: it runs one step, then all microtasks that the step queued, then the next step. It
 * uses `process.nextTick` and not turns of the event loop, whose timing depends on the machine.
 */

/** Steps between two turns of the event loop, in which signals and timers of the real process get their chance. */
const STEPS_PER_TURN = 2000;

/** Calls `step` until it returns false. @throws the error of `step`, or the reason of an unhandled rejection */
export function runTicks(step: () => boolean): Promise<void> {
  return new Promise((resolve, reject) => {
    let left = STEPS_PER_TURN;
    let rejection: { readonly reason: unknown } | undefined;
    const onRejection = (reason: unknown): void => {
      rejection ??= { reason };
    };
    process.on('unhandledRejection', onRejection);
    const end = (settle: () => void): void => {
      process.off('unhandledRejection', onRejection);
      settle();
    };
    const next = (): void => {
      try {
        if (rejection !== undefined) throw rejection.reason;
        if (step()) {
          // A tick requested from a microtask runs after all other microtasks. One requested here would run before
          // them.
          queueMicrotask(later);
          return;
        }
      } catch (error) {
        end(() => reject(error));
        return;
      }
      // Node reports unhandled rejections only when the tick queue is empty.
      setImmediate(() => end(() => (rejection === undefined ? resolve() : reject(rejection.reason))));
    };
    const later = (): void => {
      if (--left > 0) {
        process.nextTick(next);
        return;
      }
      left = STEPS_PER_TURN;
      setImmediate(next);
    };
    later();
  });
}
