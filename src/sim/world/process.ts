/**
 * A simulated process: what its events need to know of it. Dead, none of them comes any more; busy (frozen, or in a call
 * that blocks), they come late.
 */
import type { Timer } from '../../base/env.js';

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
  isDead: boolean;
  /** Until then nothing of it runs. */
  busyUntilUs: number;

  constructor(world: Schedule, name: string, id: number) {
    this.#world = world;
    this.name = name;
    this.id = id;
    this.isDead = false;
    this.busyUntilUs = 0;
  }

  get isBusy(): boolean {
    return this.busyUntilUs > this.#world.nowUs;
  }

  /** Runs `callback` in it after `delayUs`, or when it has time again. */
  post(delayUs: number, kind: number, callback: () => void): Timer {
    return this.#world.at(this.#world.nowUs + delayUs, this, kind, callback);
  }

  /** Takes that long for what it does now. */
  stall(forUs: number): void {
    this.busyUntilUs = Math.max(this.busyUntilUs, this.#world.nowUs) + forUs;
  }
}
