/**
 * The pace of a simulation: one step, then every microtask that it left, then the next step. Nothing else runs between:
 * ticks of Node come when the microtasks are done, without a turn of the event loop, whose phases depend on the machine.
 */

/** Steps between two turns of the event loop, in which signals and timers of the real process get their chance. */
const STEPS_PER_TURN = 20_000;

/** Calls `step` until it returns false. @throws what it throws, and a rejection that nobody handles */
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
          // Asked for in a microtask, the tick comes behind all others; asked for here it would come before them.
          queueMicrotask(later);
          return;
        }
      } catch (error) {
        end(() => reject(error));
        return;
      }
      // Node tells of rejections when no tick is left.
      setImmediate(() =>
        end(() => (rejection === undefined ? resolve() : reject(rejection.reason))),
      );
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
