import { describe, expect, it } from 'vitest';
import { MIB } from '../../../../src/base/limits.js';
import { LogBudget, logLimitsFor } from '../../../../src/cluster/raftstore/fitness/log-budget.js';
import { Entry, ENTRY_NORMAL } from '../../../../src/raft/core/index.js';
import { RaftLogStore } from '../../../../src/raft/log/raft-log-store.js';
import { type RegionLog, SLOT_BYTES } from '../../../../src/raft/log/region-log.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';

/** Returns a fake log whose entries have one byte each. */
const logOf = (dataBytes: number): RegionLog =>
  ({ dataBytes, length: dataBytes, indexWithin: (bytes: number) => bytes }) as unknown as RegionLog;

function shared(...sizes: readonly number[]): { share: LogBudget; logs: readonly RegionLog[] } {
  const share = new LogBudget({ keptBytes: 100, keptBytesMax: 1000 });
  const logs = sizes.map(logOf);
  share.refresh(logs);
  return { share, logs };
}

const NO_FOLLOWER_BEHIND = 1e6;

describe('LogShare', () => {
  it('gives one region all that a store may keep', () => {
    const { share, logs } = shared(200);
    expect(logs.map((log) => share.truncationOf(log, NO_FOLLOWER_BEHIND))).toEqual([0]);
    const longer = shared(201);
    expect(longer.share.isLong(logOf(201))).toBe(true);
    expect(longer.share.truncationOf(logOf(201), NO_FOLLOWER_BEHIND)).toBe(101);
  });

  it('lets the longest of many regions give up something, and only when all have too much', () => {
    const few = shared(150, 10, 10, 10);
    expect(few.share.truncationOf(logOf(150), NO_FOLLOWER_BEHIND)).toBe(0);
    const many = shared(150, 60, 10, 10);
    const through = many.logs.map((log) => many.share.truncationOf(log, NO_FOLLOWER_BEHIND));
    expect(through).toEqual([125, 35, 0, 0]);
  });

  it('keeps what a member lacks, up to the larger limit', async () => {
    const { share } = shared(600, 300);
    expect(share.truncationOf(logOf(600), 7)).toBe(6);
    const full = shared(600, 300, 200, 10);
    expect(full.share.truncationOf(logOf(600), 7)).toBe(575);
    expect(full.share.truncationOf(logOf(200), 7)).toBe(6);
  });
});

describe('a log of small entries', () => {
  const data = new Uint8Array(48).fill(7);

  async function logWith(count: number): Promise<RegionLog> {
    const log = await RaftLogStore.open(createSimEnv(1), '/', undefined);
    for (let first = 1; first <= count; first += 100) {
      const entries = Array.from({ length: 100 }, (_, i) => new Entry(ENTRY_NORMAL, 1, first + i, data));
      log.append(1, entries, undefined);
      log.write();
    }
    return log.region(1);
  }

  it('is truncated before it takes more than an eighth of the heap, even while a follower is down', async () => {
    const heapBytes = 16 * MIB;
    const budget = new LogBudget(logLimitsFor({ heapBytes, totalBytes: 1024 * MIB }));
    const log = await logWith(heapBytes / 8 / SLOT_BYTES + 1);
    budget.refresh([log]);
    expect(log.dataBytes).toBeLessThan(MIB);
    expect(budget.truncationOf(log, 1)).toBeGreaterThan(0.9 * log.length);
  });

  it('caches few of them, and reads the others from disk', async () => {
    const log = await logWith(10_000);
    expect(log.cachedEntries).toBeLessThan(2100);
    expect(log.cachedBytes).toBe(log.cachedEntries * data.length);
    expect(log.entries(1, 2, Infinity)[0]?.data).toEqual(data);
  });
});
