import { expect, it } from 'vitest';
import { redactedCopy } from '../../src/base/text/redacted-copy.js';

it('keeps numbers and listed texts, and nothing that may hold a key', () => {
  const region = {
    id: 3,
    role: 'leader',
    troubles: ['lagging'],
    isLed: true,
    start: 'user/1',
    bounds: [Buffer.from('user/1')],
    first_key: { type: 'Buffer', data: [117] },
    problem: 'cannot read user/1',
    hot: [{ key: 'user/1', count: 7 }],
  };
  expect(redactedCopy(region)).toStrictEqual({
    id: 3,
    role: 'leader',
    troubles: ['lagging'],
    isLed: true,
    bounds: [],
    hot: [{ count: 7 }],
  });
});
