import { it } from 'vitest';
import { repetitions, SEED } from '../support/depth.js';
import { expectNoViolation, SEEDS_TIMEOUT } from './simulate.js';

it.each([
  ['cluster', repetitions(3, 20)],
  ['storage', repetitions(1, 10)],
  ['members', repetitions(1, 10)],
  ['backup', repetitions(1, 5)],
  ['embedded-backup', repetitions(1, 5)],
])('the scenario %s finds no violation with a key', SEEDS_TIMEOUT, async (scenario, seeds) => {
  await expectNoViolation(scenario, SEED, seeds, '--encrypted');
});
