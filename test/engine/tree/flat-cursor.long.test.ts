import { describe, it } from 'vitest';
import { repetitions } from '../../support/depth.js';
import { checkCorruptDatabase, checkSoundDatabase } from './random-database.js';

const SEEDS = Array.from({ length: repetitions(15, 60) }, (_, i) => 100 + i);

describe('the flat cursor agrees with the general cursor', () => {
  it.each(SEEDS)('on an intact database (seed %i)', async (seed) => {
    await checkSoundDatabase(seed);
  });

  it.each(SEEDS)('on a corrupt database (seed %i)', async (seed) => {
    await checkCorruptDatabase(seed);
  });
});
