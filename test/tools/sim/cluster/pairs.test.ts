import { expect, it } from 'vitest';
import { CALL_KINDS } from '../../../../src/tools/sim/scenarios/progress/calls.js';
import { LAYOUTS, pairsOf } from '../../../../src/tools/sim/scenarios/progress/pairs.js';
import { seedOfPair } from '../pair-seeds.js';

it.each([1, 777])('the 500 seeds from %i on run every pair of calls in every layout', (first) => {
  const seen = new Set<string>();
  for (let seed = first; seed < first + 500; seed++) {
    const { load, layout, probes } = pairsOf(seed);
    for (const probe of probes) seen.add(`${load}, ${layout}, ${probe}`);
  }
  expect(seen.size).toBe(CALL_KINDS.length ** 2 * LAYOUTS.length);
});

it('finds the seed of a pair', () => {
  for (const probe of CALL_KINDS) {
    const { load, layout, probes } = pairsOf(seedOfPair('clear', 'hot rows', probe));
    expect([load, layout, probes.includes(probe)]).toEqual(['clear', 'hot rows', true]);
  }
});
