import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../../support/depth.js';

const SETTINGS = {
  scenario: 'indexes',
  seed: 1,
  seeds: repetitions(1, 2),
  faults: FAULT_KINDS,
  stormMs: 10_000,
};

it('indexes equal a full scan through faults, backfills, rebuilds and drops', async () => {
  const { failure, counts } = await runSeeds(SETTINGS);
  expect(failure).toBeUndefined();
  for (const name of ['duplicates', 'indexChanges', 'indexAudits', 'splits', 'replyLosses'] as const) {
    expect(counts[name], name).toBeGreaterThan(0);
  }
});

it('upgrades change each row once, beside old programs, kills and failovers', async () => {
  const { failure, counts } = await runSeeds({ ...SETTINGS, scenario: 'upgrades', stormMs: 6000 });
  expect(failure).toBeUndefined();
  for (const name of ['operations', 'upgradeSteps', 'refusedVersions'] as const) {
    expect(counts[name], name).toBeGreaterThan(0);
  }
});
