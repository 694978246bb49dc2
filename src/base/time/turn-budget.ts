/** Keeps a loop that awaits only microtasks from starving timers and sockets. */

import type { Clock } from '../env.js';

export class TurnBudget {
  readonly #clock: Pick<Clock, 'nextTurn'>;
  readonly #callsPerTurn: number;
  #calls = 0;
  #turn: Promise<void> | undefined = undefined;

  constructor(clock: Pick<Clock, 'nextTurn'>, callsPerTurn: number) {
    this.#clock = clock;
    this.#callsPerTurn = callsPerTurn;
  }

  /**
   * Counts work, measured in small calls. Once the budget is used up, it returns a promise of the next turn, which all
   * callers share.
   */
  spend(calls = 1): Promise<void> | undefined {
    this.#calls += calls;
    if (this.#calls <= this.#callsPerTurn) return undefined;
    return (this.#turn ??= this.#clock.nextTurn().then(() => {
      this.#calls = 0;
      this.#turn = undefined;
    }));
  }
}
