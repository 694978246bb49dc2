/**
 * A simulated process. The events of a dead process are dropped. Those of a busy process (frozen, or in a blocking
 * call) are delayed.
 */

import type { Timer } from '../../../base/env.js';

/** What a process needs of its world. */
export interface Schedule {
  readonly nowUs: number;
  at(atUs: number, process: SimProcess | undefined, kind: number, callback: () => void): Timer;
}

export class SimProcess {
  /** "store-1#3": the third process on that machine. */
  readonly name: string;
  /** Unique in the world. */
  readonly id: number;
  readonly #world: Schedule;
  isDead = false;
  /** No event of the process runs before this time. */
  busyUntilUs = 0;

  constructor(world: Schedule, name: string, id: number) {
    this.#world = world;
    this.name = name;
    this.id = id;
  }

  get isBusy(): boolean {
    return this.busyUntilUs > this.#world.nowUs;
  }

  /** Runs `callback` in this process after `delayUs`, or later if the process is busy then. */
  post(delayUs: number, kind: number, callback: () => void): Timer {
    return this.#world.at(this.#world.nowUs + delayUs, this, kind, callback);
  }

  /** Keeps the process busy for `forUs`, as a blocking call would. */
  stall(forUs: number): void {
    this.busyUntilUs = Math.max(this.busyUntilUs, this.#world.nowUs) + forUs;
  }
}
