/** The test suite of abstract-level, all of it. */
import suite from 'abstract-level/test/index.js';
import { describe } from 'vitest';
import type { LevelOptions } from '../../src/level/index.js';
import { SimLevel } from './sim-level.js';
import { test } from './tape.js';

let count = 0;

describe('abstract-level', () => {
  suite({
    test,
    factory: (options?: LevelOptions<string, string>) => new SimLevel(`/db${count++}`, options),
  });
});
