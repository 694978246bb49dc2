/** One simulated cluster under all kinds of faults, for the quick tier. The long tier runs a hundred. */
import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../src/sim/plan.js';
import { runSeed } from '../../../src/sim/run.js';
import { CLUSTER } from '../../../src/sim/scenarios/cluster.js';

it('a simulated cluster keeps its guarantees under all kinds of faults', async () => {
  const { violation } = await runSeed(CLUSTER, 12, { faults: FAULT_KINDS, stormMs: 20_000 });
  expect(violation).toBeUndefined();
});
