import { expect, it } from 'vitest';
import { Routes } from '../../src/client/routing/routes.js';
import { regionOf, statusOf } from '../pd/reports.js';

it('Routes learn of ten thousand regions at once', { timeout: 5_000 }, () => {
  const keys = Array.from({ length: 10_001 }, (_, i) => (i % 10_000 === 0 ? '' : `k${i + 10_000}`));
  const regions = keys.slice(1).map((end, i) => regionOf(i + 1, keys[i] ?? '', end));
  const routes = new Routes();
  for (const storeId of [1, 2, 3]) routes.learn(statusOf(storeId, regions));
  expect(routes.list).toHaveLength(10_000);
  expect(routes.find(Buffer.from('k15000x'))?.regionId).toBe(5001);
});
