import { afterAll, describe, expect, it } from 'vitest';
import { IS_REPLAY, seeds } from '../support/depth.js';
import { checkPrograms } from './check-programs.js';
import { SKIP_HOOKS } from './option-sets.js';

describe('random programs', () => {
  afterAll(() => {
    if (!IS_REPLAY) expect(SKIP_HOOKS.skips).toBeGreaterThan(0);
  });

  it.each(seeds(3, 6))('repeat the history of the model, seed %i', async (seed) => {
    const failure = await checkPrograms({
      seed: (seed * 100) % 2 ** 31,
      programs: 1,
      operations: 300,
      options: 3,
      firstOption: 0,
      shrinkAttempts: 300,
    });
    expect(failure).toBeUndefined();
  });

  it.each(seeds(2, 3))('repeat it through a member, seed %i', async (seed) => {
    const failure = await checkPrograms({
      seed: ((seed + 6) * 100) % 2 ** 31,
      programs: 1,
      operations: 300,
      options: 2,
      firstOption: 0,
      shrinkAttempts: 300,
      isMember: true,
    });
    expect(failure).toBeUndefined();
  });
});
