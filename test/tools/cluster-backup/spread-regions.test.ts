import { expect, it } from 'vitest';
import { planMoves, splitKeysOf } from '../../../src/tools/cluster-backup/restore/spread-regions.js';

it('cuts between the tables of all column families, never twice at one key or at the empty key', () => {
  const tables = ['', 'c', 'e', '', 'c'].map((key) => ({ first: Buffer.from(key), bytes: 10 }));
  expect(splitKeysOf(tables, 5).map(String)).toEqual(['c', 'e']);
  expect(splitKeysOf(tables, 40).map(String)).toEqual(['e']);
  expect(splitKeysOf(tables, 50)).toEqual([]);
});

it('keeps a key group in one region unless it is several times too large', () => {
  const keys = ['app:a:1', 'app:a:5', 'mail:q:1', 'mail:q:4', 'mail:q:7', 'z'];
  const tables = keys.map((key) => ({ first: Buffer.from(key), bytes: 10 }));
  expect(splitKeysOf(tables, 10).map(String)).toEqual(['m', 'z']);
  expect(splitKeysOf(tables, 5).map(String)).toEqual(['m', 'mail:q:7', 'z']);
});

it('evens out the replicas without putting two of a region on one host', () => {
  const stores = ['a', 'b', 'c', 'a', 'b', 'c'].map((host, i) => ({ storeId: i + 1, host }));
  const regions = [1, 2, 3, 4].map((regionId) => ({ regionId, voters: [1, 2, 3] }));
  const moves = [...planMoves(regions, stores).values()].flat();
  expect(moves.map(({ to }) => to).sort()).toEqual([4, 4, 5, 5, 6, 6]);
  expect(moves.every(({ from, to }) => to === from + 3)).toBe(true);
  expect(planMoves(regions, stores.slice(0, 3)).size).toBe(0);
});
