import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';
import { repetitions } from '../../../support/depth.js';
import { seedOfPair } from '../pair-seeds.js';

const SETTINGS = { scenario: 'progress', seeds: 1, faults: FAULT_KINDS, stormMs: 0 };

// Each seed also runs a quarter of the other probes.
it.each<Parameters<typeof seedOfPair>>([
  ['batch', 'two regions', 'ingest', 50],
  ['batch', 'two regions', 'count', 50],
  ['batch', 'two regions', 'clear', 50],
  ['transaction', 'two regions', 'MSET', 50],
  ['ingest', 'one region', 'update', 1],
  ['queue consumer', 'one region', 'get', 1],
  ['clear', 'separate rows', 'put', 50],
  ['script with SCAN', 'one region', 'getMany', 50],
])('a load of %s (%s) does not starve %s', async (...pair) => {
  const { failure, counts } = await runSeeds({ ...SETTINGS, seed: seedOfPair(...pair) });
  expect(failure).toBeUndefined();
  expect(counts.operations).toBeGreaterThan(100);
});

it('writes that are not awaited keep their order through faults', async () => {
  const { failure, counts } = await runSeeds({
    ...SETTINGS,
    ...{ scenario: 'order', seed: 1, seeds: repetitions(1, 1), stormMs: 20_000 },
  });
  expect(failure).toBeUndefined();
  expect(counts.operations).toBeGreaterThan(200);
  expect(counts.unknown).toBe(0);
});
