import { expect, it } from 'vitest';
import { FAULT_KINDS } from '../../../../src/tools/sim/plan.js';
import { runSeeds } from '../../../../src/tools/sim/run-seeds.js';

it.each([
  ['all rows come back after read errors on every store', 1],
  ['a store whose flushes cannot read their tables back stalls, and then goes on', 4],
  ['so does a store whose new tables come back with a wrong bit', 8],
])('%s', async (_, seed) => {
  const settings = { scenario: 'storage', seed, seeds: 1, faults: FAULT_KINDS, stormMs: 20_000 };
  const { failure, counts } = await runSeeds(settings);
  expect(failure).toBeUndefined();
  expect(counts.readOutages).toBe(1);
});
