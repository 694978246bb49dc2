/** The policy of the simulated executor for tests that step through background jobs themselves. */

import type { StepPolicy } from '../../src/tools/sim/env/sim-executor.js';

/** A job moves only when the test says so. */
export const RUN_MANUALLY: StepPolicy = { pause: () => 'manual', steps: () => 1 };
