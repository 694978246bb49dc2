import { describe, expect, it } from 'vitest';
import type { RegionLog } from '../../../src/raft/log/region-log.js';
import { LogBudget } from '../../../src/raftstore/lifecycle/log-budget.js';

/** With entries of one byte each. */
const logOf = (dataBytes: number): RegionLog =>
  ({ dataBytes, indexWithin: (bytes: number) => bytes }) as unknown as RegionLog;

function shared(...sizes: readonly number[]): { share: LogBudget; logs: readonly RegionLog[] } {
  const share = new LogBudget({ keptBytes: 100, keptBytesMax: 1000 });
  const logs = sizes.map(logOf);
  share.refresh(logs);
  return { share, logs };
}

const NOBODY_BEHIND = 1e6;

describe('LogShare', () => {
  it('gives one region all that a store may keep', () => {
    const { share, logs } = shared(200);
    expect(logs.map((log) => share.truncationOf(log, NOBODY_BEHIND))).toEqual([0]);
    const longer = shared(201);
    expect(longer.share.isLong(logOf(201))).toBe(true);
    expect(longer.share.truncationOf(logOf(201), NOBODY_BEHIND)).toBe(101);
  });

  it('lets the longest of many regions give up something, and only when all have too much', () => {
    const few = shared(150, 10, 10, 10);
    expect(few.share.truncationOf(logOf(150), NOBODY_BEHIND)).toBe(0);
    const many = shared(150, 60, 10, 10);
    const through = many.logs.map((log) => many.share.truncationOf(log, NOBODY_BEHIND));
    expect(through).toEqual([125, 35, 0, 0]);
  });

  it('keeps what a member lacks, up to the larger limit', () => {
    const { share } = shared(600, 300);
    expect(share.truncationOf(logOf(600), 7)).toBe(6);
    const full = shared(600, 300, 200, 10);
    expect(full.share.truncationOf(logOf(600), 7)).toBe(575);
    expect(full.share.truncationOf(logOf(200), 7)).toBe(6);
  });
});
