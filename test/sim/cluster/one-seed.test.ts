/** One simulated cluster under all kinds of faults, for the quick tier. The long tier runs a hundred. */
import { expect, it } from 'vitest';
import { NOKV_PROGRAM } from '../../../src/sim/nokv/program.js';
import { FAULT_KINDS } from '../../../src/sim/plan.js';
import { runSeed } from '../../../src/sim/run-seed.js';

it('a simulated cluster keeps its guarantees under all kinds of faults', async () => {
  const { violation } = await runSeed(12, NOKV_PROGRAM, { faults: FAULT_KINDS, stormMs: 20_000 });
  expect(violation).toBeUndefined();
});
