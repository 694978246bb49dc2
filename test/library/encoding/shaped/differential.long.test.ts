import { expect, it } from 'vitest';
import { repetitions } from '../../../support/depth.js';
import { compareDecoders } from './differential.js';

const ROWS = repetitions(5000, 20_000);

it.each(['json', 'msgpack'] as const)(
  'the shaped decoder of %s agrees with the general one',
  { timeout: 0 },
  (format) => {
    const { whole, damaged } = compareDecoders(format, ROWS, ROWS);
    expect(whole).toBeGreaterThan(ROWS / 4);
    expect(damaged).toBeGreaterThan(ROWS / 20);
  },
);
