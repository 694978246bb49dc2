import { it } from 'vitest';
import { IS_FULL, repetitions, SEED } from '../support/depth.js';
import { expectNoViolation, SEEDS_TIMEOUT } from './simulate.js';

it.runIf(IS_FULL)('the scenario members finds no violation in many seeds', SEEDS_TIMEOUT, async () => {
  await expectNoViolation('members', SEED, repetitions(0, 50));
});

it.runIf(IS_FULL)(
  'the scenario members waits for freezes that outlast its storm by a minute',
  SEEDS_TIMEOUT,
  async () => {
    await expectNoViolation('members', 590_448, 1);
  },
);
