import { expect, it } from 'vitest';
import { groupBy } from '../../src/base/group-by.js';

it('groupBy keeps the order of the groups and of their items', () => {
  expect([...groupBy([3, 2, 1, 4], (number) => number % 2)]).toEqual([
    [1, [3, 1]],
    [0, [2, 4]],
  ]);
  expect(groupBy([], String).size).toBe(0);
});
