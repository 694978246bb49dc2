import { expect, it } from 'vitest';
import type { ClusterCalls } from '../../../../src/library/client/cluster-calls.js';
import { ClusterReader } from '../../../../src/redis/backend/cluster/cluster-reader.js';

it('estimates no time before a leader has reported one, although the process has just started', () => {
  const reader = new ClusterReader({ nowMs: () => 400 } as unknown as ClusterCalls);
  expect(reader.begin().nowMs).toBe(0);
});
