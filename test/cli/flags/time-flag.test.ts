import { describe, expect, it } from 'vitest';
import { NokvError } from '../../../src/base/errors.js';
import { parseTime } from '../../../src/cli/flags/time-flag.js';

const NOW = Date.UTC(2026, 11, 24, 18);

describe('parseTime', () => {
  it.each([
    ['2026-12-24T18:00Z', NOW],
    ['2026-12-24T19:00:00.250+01:00', NOW + 250],
    ['2026-12-24', Date.UTC(2026, 11, 24)],
    ['2028-02-29T00:30+01:00', Date.UTC(2028, 1, 28, 23, 30)],
    ['1798135200000', 1_798_135_200_000],
    ['2h', NOW + 7_200_000],
    ['+1.5s', NOW + 1500],
    ['-10m', NOW - 600_000],
  ])('reads %s', (text, ms) => {
    expect(parseTime(text, NOW)).toBe(ms);
  });

  it.each([
    '',
    'soon',
    '2026-12-24T18:00',
    '2026-13-40',
    '2026-11-31T10:00Z',
    '2027-02-29',
    '2026-12-24T25:00Z',
    '--1h',
    '0',
    '99999999999999999',
    '-999999d',
  ])('refuses "%s"', (text) => {
    expect(() => parseTime(text, NOW)).toThrow(NokvError);
  });
});
