/** Kills commands at random times, and then runs them again. The report counts the kills that hit a running command. */

import { dataOf, nokv, type Output, type Started, startNokv } from '../chaos/commands.js';
import type { Run } from '../chaos/run.js';

/** Node needs about this long to load a command, so an earlier kill would prove nothing. */
const START_MS = 150;
/** The assumed duration of a command that has not run yet. */
const FIRST_MS = 700;

export class Killer {
  readonly #run: Run;
  readonly #killsEach: number;
  /** How long each command took the last time. */
  readonly #durations = new Map<string, number>();

  constructor(run: Run, killsEach: number) {
    this.#run = run;
    this.#killsEach = killsEach;
  }

  async kill<T>(command: string, { child, ended }: Started<T>): Promise<Output<T>> {
    child.kill('SIGKILL');
    const output = await ended;
    const table = this.#run.table<{ kills: number }>('commands');
    if (output.status === null) (table[command] ??= { kills: 0 }).kills++;
    return output;
  }

  /**
   * Returns the data of the run that is allowed to finish. `command` holds the first words, which determine the usual
   * duration.
   */
  async call<T>(command: string, rest: readonly string[]): Promise<T> {
    const args = [...command.split(' '), ...rest];
    for (let kills = 0; kills < this.#killsEach; kills++) {
      const started = startNokv<T>(...args);
      const lastMs = Math.max(START_MS, this.#durations.get(command) ?? FIRST_MS);
      const pause = this.#run.pause(this.#run.random.between(START_MS, lastMs));
      await Promise.race([pause, started.ended]);
      const output = await this.kill(command, started);
      if (output.status !== null) return dataOf(output);
    }
    const startMs = performance.now();
    const output = await nokv<T>(...args);
    this.#durations.set(command, Math.round(performance.now() - startMs));
    return dataOf(output);
  }
}
