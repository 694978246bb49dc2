/**
 * Schedules microtasks in a way that still works if the application replaces queueMicrotask, as fake timers in tests
 * do.
 */

const DONE = Promise.resolve();

/** Runs `task` as a microtask. The task must not throw. */
export function runSoon(task: () => void): void {
  void DONE.then(task);
}
