import { expect, it, onTestFinished } from 'vitest';
import { ClusterClient } from '../../../../src/library/client/cluster-client.js';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../../support/depth.js';
import { patch } from '../../../support/patch.js';

const SETTINGS = {
  scenario: 'locks',
  seed: 1,
  seeds: repetitions(1, 2),
  faults: FAULT_KINDS,
  stormMs: 20_000,
};

it('locks exclude each other by their fencing tokens', async () => {
  // The faults of seed 1 leave time for too few locks.
  const { failure, counts } = await runSeeds({ ...SETTINGS, seed: 3 });
  expect(failure).toBeUndefined();
  expect(counts.locks).toBeGreaterThan(25 * SETTINGS.seeds);
  expect(counts.lostLocks).toBeGreaterThan(0);
});

it('finds a guarded transaction whose commit does not check the holder', async () => {
  const undo = patch(
    ClusterClient.prototype,
    'begin',
    (begin) =>
      function (this: ClusterClient, options) {
        return begin.call(this, { ...options, isolation: 'snapshot' });
      },
  );
  onTestFinished(undo);
  const { failure } = await runSeeds({ ...SETTINGS, seeds: 2 });
  expect(failure?.promise).toBe('mutual-exclusion');
});
