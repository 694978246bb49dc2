/** A commit over two regions, with others between its steps. */
import { describe, expect, it } from 'vitest';
import { LockResolver } from '../../src/client/txn/lock-resolver.js';
import type { WritePart } from '../../src/client/txn/split-write.js';
import { twoPhaseCommit, type TwoPhaseHost } from '../../src/client/txn/two-phase-commit.js';
import type { TransactionState } from '../../src/rpc/messages/txn.js';
import { put, TwoRegions } from '../raftstore/two-regions.js';

const partOf = (regionId: number, key: string): WritePart => {
  const range = { start: undefined, end: undefined, rangeVersion: 1, memberVersion: 1, stores: [] };
  const lists = { conditions: [], unchanged: [], clears: [], indexes: [] };
  return { route: { regionId, ...range }, ...lists, operations: [put(key, 'new')] };
};

/** `beforeLock`: what others do before a row is locked. */
function hostOf(two: TwoRegions, beforeLock: (key: string) => Promise<void>): TwoPhaseHost {
  const settle: TwoPhaseHost['sendTxnStep'] = async (
    key,
    { transaction, step, commitTs: version },
  ) => {
    const state = await two.settle(transaction, Buffer.from(key).toString(), step, version);
    return { state: state as TransactionState, commitTs: version };
  };
  return {
    env: { clock: two.group.clock },
    locks: new LockResolver(settle),
    sendTxnStep: settle,
    hasRangeLocks: () => true,
    commitPrimary: (transaction, version, endMs) =>
      settle(
        transaction.primary.key,
        { transaction, step: 'commit', commitTs: version, isExpired: false },
        endMs,
      ),
    timestamp: () => two.timestamp(),
    prewrite: async (id, { operations }) => {
      const key = Buffer.from(operations[0]?.key ?? []).toString();
      await beforeLock(key);
      const locked = await two.lock(id, key, 'new');
      if (typeof locked === 'string' || locked.kind !== 'lock') throw new Error('not locked');
      return locked;
    },
    validate: () => Promise.resolve(-1),
  };
}

describe('a commit over two regions', () => {
  it('is later than all that was read before its last lock', async () => {
    const two = await new TwoRegions(1).start();
    let readTs = 0;
    const host = hostOf(two, async (key) => {
      if (key !== 'z') return;
      // Wait until the other lock exists.
      await two.group.until(() => two.isLocked('a'));
      readTs = await two.timestamp();
      expect(await two.read('z', readTs)).toBe('-');
    });
    const write = { conditions: [], operations: [put('a', 'new'), put('z', 'new')] };
    const parts = [partOf(1, 'a'), partOf(2, 'z')];
    expect(await twoPhaseCommit(host, write, parts, Infinity, 0)).toBe(-1);
    await two.group.until(() => !two.isLocked('z'));
    expect([await two.read('z', readTs), await two.read('z')]).toEqual(['-', 'new']);
    await two.close();
  });
});
