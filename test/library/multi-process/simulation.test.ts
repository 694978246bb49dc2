import { expect, it } from 'vitest';
import { runSeeds } from '../../../src/tools/sim/run-seeds.js';

it('the scenario `members` survives takeovers, and repeats its events for a seed', async () => {
  const settings = { scenario: 'members', seed: 1, seeds: 1, stormMs: 2000 };
  const run = () => runSeeds({ faults: ['kill', 'power'], ...settings });
  const { failure, counts, hash } = await run();
  expect(failure).toBeUndefined();
  expect(counts.owners).toBeGreaterThan(1);
  expect((await run()).hash).toBe(hash);
});
