/** Runs one seed from its first step through the final healing, and reports the result. */

import { Prng } from '../../../src/base/prng.js';
import { ACTIONS } from './actions.js';
import type { Counts } from './counts.js';
import { heal } from './heal.js';
import { Simulation, type Trace } from './simulation.js';
import { drawSteps, type Step } from './steps.js';
import { Violation, type Invariant } from './violation.js';

export interface Failure {
  readonly invariant: Invariant;
  readonly message: string;
  /** The index of the failing step, or the number of steps if the failure occurred during healing. */
  readonly step: number;
}

export interface Outcome {
  readonly counts: Counts;
  readonly failure: Failure | undefined;
}

/** Makes the random steps independent of the group configuration that the same seed produces. */
const STEPS_SALT = 0x5eed_0001;

export function stepsOf(seed: number, count: number): Step[] {
  return drawSteps(new Prng(seed + STEPS_SALT), count);
}

/** Runs these steps on the seed's group. Errors other than violations are thrown. */
export function runSteps(seed: number, steps: readonly Step[], trace?: Trace): Outcome {
  const sim = new Simulation(seed, trace);
  let at = 0;
  try {
    for (; at < steps.length; at++) {
      const { op, salt } = steps[at] as Step;
      trace?.(`step ${at} ${op}`);
      const random = new Prng(salt);
      ACTIONS[op](sim, random);
      sim.work(random);
    }
    heal(sim, new Prng(seed));
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    trace?.(`violation ${error.invariant}: ${error.message}`);
    const { invariant, message } = error;
    return { counts: sim.counts, failure: { invariant, message, step: at } };
  }
  return { counts: sim.counts, failure: undefined };
}
