/** One simulated cluster under all kinds of faults, for the quick tier. The long tier runs many. */

import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeed } from '../../../../src/tools/sim/run.js';
import { CLUSTER } from '../../../../src/tools/sim/scenarios/cluster.js';
import { IS_FULL } from '../../../support/depth.js';

it('a simulated cluster keeps its guarantees under all kinds of faults', async () => {
  const stormMs = IS_FULL ? 20_000 : 3000;
  const { violation, counts } = await runSeed(CLUSTER, 33, { faults: FAULT_KINDS, stormMs });
  expect(violation).toBeUndefined();
  expect(counts.faults).toBeGreaterThan(0);
});
