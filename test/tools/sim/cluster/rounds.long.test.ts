import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../../support/depth.js';

it('calls see the writes that were answered before their apply, and pass a round that cannot commit', async () => {
  const settings = {
    scenario: 'rounds',
    seed: 1,
    seeds: repetitions(2, 4),
    faults: FAULT_KINDS,
    stormMs: 0,
  };
  const { failure, branches } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(branches['write waits for a round']).toBeGreaterThan(0);
  expect(branches['apply of an answered write is deferred']).toBeGreaterThan(0);
});
