import { expect, it } from 'vitest';
import { depthOf } from './depth.js';

it.each([
  [undefined, false, 2, 30],
  ['short', false, 2, 30],
  ['full', true, 10, 7],
  ['3', true, 30, 2],
  ['100', true, 1000, 1],
])('the depth %s scales repetitions and strides', (TEST_DEPTH, ...expected) => {
  const { IS_FULL, repetitions, stride } = depthOf({ TEST_DEPTH });
  expect([IS_FULL, repetitions(2, 10), stride(30, 7)]).toEqual(expected);
});

it('an offset changes only the seeds that the short depth does not have', () => {
  const short = depthOf({ TEST_SEED_OFFSET: '100' });
  expect([short.seeds(2, 4), short.SEED]).toEqual([[1, 2], 1]);
  const full = depthOf({ TEST_SEED_OFFSET: '100', TEST_DEPTH: 'full' });
  expect([full.seeds(2, 4), full.SEED]).toEqual([[1, 2, 103, 104], 101]);
});

it('SEED replaces all seeds', () => {
  const { seeds, SEED, IS_REPLAY } = depthOf({ SEED: '104', TEST_DEPTH: 'full' });
  expect([seeds(2, 4), SEED, IS_REPLAY]).toEqual([[104], 104, true]);
});

it.each(['0', '-1', '0.5', 'deep', '10001'])('the depth %s is refused', (TEST_DEPTH) => {
  expect(() => depthOf({ TEST_DEPTH })).toThrow('must be short, full or an integer from 1 to 10000');
});
