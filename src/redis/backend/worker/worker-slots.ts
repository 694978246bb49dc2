/**
 * Decides which commands may use the worker threads of a gateway. There are two kinds of commands:
 *
 * - A slow command is a script or a read. Nothing but a time limit bounds its computation.
 * - A large write takes a time that follows from its rows.
 *
 * Neither kind may occupy every thread, so endless scripts do not hold up large writes, nor the other way round. The
 * commands of one kind start in the order of their arrival.
 *
 * Each command may use a third of the memory (keyspace/memory-guard.ts). The threads report their use to each other, so
 * that together they still leave a third for the gateway's own thread.
 */

import type { Clock, Timer } from '../../../base/env.js';
import { BusyError } from '../../../base/errors.js';
import { MIB } from '../../../base/limits.js';
import { AbortedError, RedisError } from '../../protocol/reply.js';

const THREADS_MAX = 3;
const THREADS_OF_KIND_MAX = THREADS_MAX - 1;
/**
 * A slow command fails if it gets no thread within this time. That outlasts several scripts at their default time
 * limit.
 */
export const SLOW_WAIT_MS_MAX = 60_000;

const MEMORY_SHARE_MAX = 2 / 3;
const NO_MEMORY = new AbortedError(
  new RedisError('OOM the large commands of this gateway need more than two thirds of the memory: try again'),
);

/** The place of a running command. It can be sent to a thread. */
export interface Slot {
  readonly index: number;
  /** The memory that the thread of each slot uses, in MiB. All threads share this array. */
  readonly usedMib: Int32Array;
}

/**
 * Called in a thread with its own use of memory. @throws AbortedError if other commands run too, and all together use
 * too much
 */
export function reportMemory({ index, usedMib }: Slot, usedBytes: number, totalBytes: number): void {
  const own = Atomics.store(usedMib, index, Math.ceil(usedBytes / MIB));
  const all = usedMib.reduce((sum, mib) => sum + mib);
  if (all > own && all * MIB > MEMORY_SHARE_MAX * totalBytes) throw NO_MEMORY;
}

interface Waiter {
  readonly isSlow: boolean;
  readonly start: (index: number) => void;
  readonly timer: Timer | undefined;
}

export class WorkerSlots {
  readonly #clock: Clock;
  /** The waiting commands, oldest first. */
  readonly #waiting = new Set<Waiter>();
  /** The command of each slot. */
  readonly #running = Array<Waiter | undefined>(THREADS_MAX).fill(undefined);
  readonly #usedMib = new Int32Array(new SharedArrayBuffer(4 * THREADS_MAX));

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Calls `work` when the command may use a thread. @throws (rejects) BusyError if a slow command has waited for too
   * long
   */
  run<T>(isSlow: boolean, work: (slot: Slot) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const giveUp = (): void => {
        this.#waiting.delete(waiter);
        reject(noThread());
      };
      const end = (index: number): void => {
        this.#running[index] = undefined;
        Atomics.store(this.#usedMib, index, 0);
        this.#startWaiting();
      };
      const waiter: Waiter = {
        isSlow,
        start: (index) =>
          void work({ index, usedMib: this.#usedMib })
            .finally(() => end(index))
            .then(resolve, reject),
        timer: isSlow ? this.#clock.setTimer(SLOW_WAIT_MS_MAX, giveUp) : undefined,
      };
      this.#waiting.add(waiter);
      this.#startWaiting();
    });
  }

  #startWaiting(): void {
    for (const waiter of this.#waiting) {
      const index = this.#running.indexOf(undefined);
      if (index < 0) return;
      const ofKind = this.#running.filter((other) => other?.isSlow === waiter.isSlow);
      if (ofKind.length >= THREADS_OF_KIND_MAX) continue;
      this.#waiting.delete(waiter);
      this.#running[index] = waiter;
      waiter.timer?.cancel();
      waiter.start(index);
    }
  }
}

function noThread(): BusyError {
  const message = `Cannot run the command: other slow commands have occupied the worker threads for ${SLOW_WAIT_MS_MAX} ms`;
  return new BusyError(message, { queue: 'workers', limit: THREADS_OF_KIND_MAX, backoffMs: 1000 });
}
