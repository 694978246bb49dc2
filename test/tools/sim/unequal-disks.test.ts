/** Enough of the simulator's seeds have unequal disks. */

import { expect, it } from 'vitest';
import { hasUnequalDisks } from '../../../src/tools/sim/faults/unequal-disks.js';
import { FAULT_KINDS, type FaultKind } from '../../../src/tools/sim/plan.js';
import { CLUSTER } from '../../../src/tools/sim/scenarios/cluster.js';
import { randomOf } from '../../../src/tools/sim/seeds.js';

const seedsWithUnequalDisks = (faults: readonly FaultKind[]): number[] =>
  Array.from({ length: 100 }, (_, i) => i + 1).filter((seed) =>
    hasUnequalDisks(CLUSTER.drawPlan(randomOf(seed, 'plan'), { faults, stormMs: 20_000 }, seed)),
  );

it('gives at least 15 of the first 100 seeds unequal disks, and none without the fault "full"', () => {
  expect(seedsWithUnequalDisks(FAULT_KINDS).length).toBeGreaterThanOrEqual(15);
  expect(seedsWithUnequalDisks(FAULT_KINDS.filter((kind) => kind !== 'full'))).toEqual([]);
});
