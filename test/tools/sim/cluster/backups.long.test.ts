import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { EMBEDDED_BACKUP } from '../../../../src/tools/sim/scenarios/backup/embedded/embedded-backup.js';
import { IS_FULL, repetitions } from '../../../support/depth.js';

it('restores backups and points in time exactly', async () => {
  const settings = {
    scenario: 'backup',
    // Seed 4 has PD, several regions and most kinds of fault.
    seed: IS_FULL ? 1 : 4,
    seeds: repetitions(1, 4),
    faults: FAULT_KINDS,
    stormMs: 20_000,
  };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.backups).toBeGreaterThan(0);
  expect(counts.restores).toBeGreaterThanOrEqual(4 * settings.seeds);
});

it('restores one history of a cluster that was rolled back', async () => {
  const settings = {
    scenario: 'rollback',
    seed: 1,
    // The first seed has no PD, and the second one has PD and several regions.
    seeds: repetitions(2, 2),
    faults: FAULT_KINDS,
    stormMs: 10_000,
  };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.oldImages).toBeGreaterThan(0);
  expect(counts.clones).toBeGreaterThan(0);
});

it('restores an embedded database after pauses, ingests and a migration', async () => {
  const settings = {
    scenario: 'embedded-backup',
    seed: 2,
    seeds: repetitions(1, 4),
    faults: FAULT_KINDS,
    stormMs: 20_000,
  };
  const { failure, counts, hash } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(EMBEDDED_BACKUP.mustCount?.filter((name) => counts[name] === 0)).toEqual([]);
  expect((await runSeeds({ ...settings, seed: settings.seed + settings.seeds - 1, seeds: 1 })).hash).toBe(hash);
});
