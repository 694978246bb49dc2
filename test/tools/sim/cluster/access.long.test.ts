import { expect, it, onTestFinished } from 'vitest';
import { CatalogCopy } from '../../../../src/cluster/raftstore/cluster/catalog-copy.js';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../../support/depth.js';
import { patch } from '../../../support/patch.js';

const SETTINGS = {
  scenario: 'access',
  seed: 1,
  // The first seed has no PD, and the second one has PD and several regions.
  seeds: repetitions(2, 2),
  faults: FAULT_KINDS,
  stormMs: 20_000,
};

it('enforces revocations and rotates the secret under faults', async () => {
  const { failure, counts } = await runSeeds(SETTINGS);
  expect(failure).toBeUndefined();
  expect(counts.revocations).toBeGreaterThan(1.5 * SETTINGS.seeds);
  expect(counts.transfers).toBeGreaterThan(1.5 * SETTINGS.seeds);
});

it('finds a node that confirms a revocation before it enforces it', async () => {
  const undo = patch(
    CatalogCopy.prototype,
    'adopt',
    (adopt) =>
      function (this: CatalogCopy, offered) {
        const isRevocation = /remove|revoke|replace/.test(Buffer.from(offered.bytes).toString('latin1', 0, 16));
        return isRevocation ? Promise.resolve() : adopt.call(this, offered);
      },
  );
  onTestFinished(undo);
  expect((await runSeeds({ ...SETTINGS, seed: 2 })).failure).toMatchObject({
    promise: 'access',
  });
});
