import { expect, it } from 'vitest';
import { latencyOf } from '../../../src/tools/diagnose/cluster-overview.js';

const histogram = (buckets: Record<string, number>) => ({ count: 0, total_ms: 0, buckets });

it('latencies cover only the chosen calls since the earlier reading', () => {
  const before = { get: histogram({ 0.5: 1000, 64: 500 }) };
  const now = {
    get: histogram({ 0.5: 1090, 64: 500 }),
    scan: histogram({ 2: 9, 16: 1 }),
    write: histogram({ 128: 1000 }),
  };
  expect(latencyOf(['get', 'scan'], now, before)).toEqual({ p50Ms: 0.5, p99Ms: 2 });
  expect(latencyOf(['get'], now, now)).toBeUndefined();
});
