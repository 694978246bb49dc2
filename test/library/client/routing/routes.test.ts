import { expect, it } from 'vitest';
import { Routes } from '../../../../src/library/client/routing/routes.js';
import { regionOf, statusOf } from '../../../cluster/pd/reports.js';

it('Routes learn of ten thousand regions at once', { timeout: 5_000 }, () => {
  const keys = Array.from({ length: 10_001 }, (_, i) => (i % 10_000 === 0 ? '' : `k${i + 10_000}`));
  const regions = keys.slice(1).map((end, i) => regionOf(i + 1, keys[i] ?? '', end));
  const routes = new Routes();
  for (const storeId of [1, 2, 3]) routes.learn(statusOf(storeId, regions));
  expect(routes.list).toHaveLength(10_000);
  expect(routes.find(Buffer.from('k15000x'))?.regionId).toBe(5001);
});

it.each([
  ['a lower epoch', [regionOf(1, '', 'g', 2), regionOf(2, 'g', '', 2)]],
  ['other bounds in the same epoch', [regionOf(1, '', 'g', 3), regionOf(3, 'g', '', 3)]],
  ['a lower term', [regionOf(1, '', 'n', 3), { ...regionOf(3, 'n', '', 3), term: 4 }]],
])('Routes believe a leader that keeps reporting %s', (_, regions) => {
  const routes = new Routes();
  const regionAt = (key: string): unknown[] => {
    const { regionId = 0, start } = routes.find(Buffer.from(key)) ?? {};
    return [regionId, start, routes.leaderOf(regionId).term];
  };
  routes.learn(statusOf(1, [regionOf(1, '', 'n', 3), regionOf(3, 'n', '', 3)]), 0);
  const before = regionAt('z');
  const followers = regions.map((region) => ({ ...region, role: 'follower' as const }));
  for (const nowMs of [0, 60_000]) routes.learn(statusOf(2, followers), nowMs);
  for (const nowMs of [60_000, 61_000]) routes.learn(statusOf(2, regions), nowMs);
  expect(regionAt('z')).toEqual(before);
  routes.learn(statusOf(2, regions), 63_000);
  expect(regionAt('z')).toEqual([regions[1]?.regionId, regions[1]?.start, regions[1]?.term]);
});
