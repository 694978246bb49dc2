/**
 * Decides which commands may use the worker threads of a gateway. There are two kinds of commands:
 *
 * - A slow command is a script or a read. Nothing but a time limit bounds its computation.
 * - A large write takes a time that follows from its rows.
 *
 * Neither kind may occupy every thread, so endless scripts do not hold up large writes, nor the other way round. The commands of one
 * kind start in the order of their arrival.
 */
import type { Clock, Timer } from '../../../base/env.js';
import { BusyError } from '../../../base/errors.js';

/** Each command may use a third of the memory. */
const THREADS_MAX = 3;
const THREADS_OF_KIND_MAX = THREADS_MAX - 1;
/** A slow command fails if it gets no thread within this time. That outlasts several scripts at their default time limit. */
export const SLOW_WAIT_MS_MAX = 60_000;

interface Waiter {
  readonly isSlow: boolean;
  readonly start: () => void;
  readonly timer: Timer | undefined;
}

export class WorkerSlots {
  readonly #clock: Clock;
  /** The waiting commands, oldest first. */
  readonly #waiting = new Set<Waiter>();
  readonly #running = new Set<Waiter>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `work` when the command may use a thread. @throws (rejects) BusyError if a slow command has waited for too long */
  run<T>(isSlow: boolean, work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        this.#waiting.delete(waiter);
        reject(noThread());
      };
      const end = (): void => {
        this.#running.delete(waiter);
        this.#startWaiting();
      };
      const waiter: Waiter = {
        isSlow,
        start: () => void work().finally(end).then(resolve, reject),
        timer: isSlow ? this.#clock.setTimer(SLOW_WAIT_MS_MAX, giveUp) : undefined,
      };
      this.#waiting.add(waiter);
      this.#startWaiting();
    });
  }

  #startWaiting(): void {
    for (const waiter of this.#waiting) {
      if (this.#running.size >= THREADS_MAX) return;
      const ofKind = [...this.#running].filter(({ isSlow }) => isSlow === waiter.isSlow);
      if (ofKind.length >= THREADS_OF_KIND_MAX) continue;
      this.#waiting.delete(waiter);
      this.#running.add(waiter);
      waiter.timer?.cancel();
      waiter.start();
    }
  }
}

function noThread(): BusyError {
  const message = `Cannot run the command: other slow commands have occupied the worker threads for ${SLOW_WAIT_MS_MAX} ms`;
  return new BusyError(message, { queue: 'workers', limit: THREADS_OF_KIND_MAX, backoffMs: 1000 });
}
