import { expect, it } from 'vitest';
import { ReplicaComparison } from '../../../../src/tools/sim/check/replica-comparison.js';

const EMPTY = {
  regionId: 1,
  applied: 9,
  content: '',
  nowMs: 100,
  collectedMs: 0,
  kept: [],
  written: [],
};

/** Compares a replica that has a row with one that lacks it. */
function compare(expiresAt: number, collectedMs: number): void {
  const comparison = new ReplicaComparison();
  comparison.add('store-1', { ...EMPTY, kept: [{ text: 'a=1', expiresAt }] });
  comparison.add('store-2', { ...EMPTY, collectedMs });
}

it('lets a replica lack only the rows that expired before the floor of its store', () => {
  expect(() => compare(200, 200)).not.toThrow();
  expect(() => compare(201, 200)).toThrow('store-1 and store-2 differ at index 9 of region 1');
  expect(() => compare(0, 200)).toThrow('differ');
});
