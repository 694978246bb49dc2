/** A commit over two regions, with others between its steps. */

import { describe, expect, it, vi } from 'vitest';
import { NokvError } from '../../../../src/base/errors.js';
import type { TxnStatusResult } from '../../../../src/cluster/rpc/messages/txn.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { CallContext } from '../../../../src/library/client/routing/call-context.js';
import { LockResolver } from '../../../../src/library/client/routing/lock-resolver.js';
import type { WritePart } from '../../../../src/library/client/write/split-write.js';
import { twoPhaseCommit, type TwoPhaseHost } from '../../../../src/library/client/write/two-phase-commit.js';
import { put, TwoRegions } from '../../../cluster/raftstore/two-regions.js';
import { text, utf8 } from '../../../support/utf8.js';

const partOf = (regionId: number, key: string): WritePart => {
  const range = { start: undefined, end: undefined, rangeVersion: 1, memberVersion: 1, stores: [] };
  const lists = { conditions: [], unchanged: [], clears: [], indexes: [] };
  return { route: { regionId, ...range }, ...lists, operations: [put(key, 'new')] };
};

const WRITE = { conditions: [], operations: [put('a', 'new'), put('z', 'new')] };
const PARTS = [partOf(1, 'a'), partOf(2, 'z')];

const contextOf = ({ group }: TwoRegions, timeoutMs = Infinity): CallContext =>
  CallContext.begin({ clock: group.clock }, 'commit', timeoutMs);

/** `beforeLock`: what others do before a row is locked. `steps` lists the requests after the prewrites. */
function hostOf(two: TwoRegions, beforeLock: (key: string) => unknown = () => undefined) {
  const steps: string[] = [];
  const settle: TwoPhaseHost['sendTxnStep'] = async (key, step) => {
    steps.push(`${step.step} ${text(key)}`);
    const { result } = await two.ask(text(key), { kind: 'resolve', key, ...step });
    return result as TxnStatusResult;
  };
  const host: TwoPhaseHost = {
    env: { clock: two.group.clock },
    locks: new LockResolver(settle),
    sendTxnStep: settle,
    commitPrimary: (transaction, commit, context) =>
      settle(transaction.primary.key, { transaction, isExpired: false, ...commit }, context),
    timestamp: () => two.timestamp(),
    prewrite: async (id, { operations }) => {
      const key = text(operations[0]!.key);
      await beforeLock(key);
      const locked = await two.lock(id, key, 'new');
      if (typeof locked === 'string' || locked.kind !== 'prewrite') throw new Error('not locked');
      return locked;
    },
    validate: () => Promise.resolve(-1),
  };
  return { host, steps };
}

describe('a commit over two regions', () => {
  it('is later than all that was read before its last lock', async () => {
    await using two = await new TwoRegions(1).start();
    let readTs = 0;
    const { host, steps } = hostOf(two, async (key) => {
      if (key !== 'z') return;
      // Wait until the other lock exists.
      await two.group.until(() => two.isLocked('a'));
      readTs = await two.timestamp();
      expect(await two.read('z', readTs)).toBe('-');
    });
    expect(await twoPhaseCommit(host, WRITE, PARTS, contextOf(two), 0)).toBe(-1);
    await two.group.until(() => !two.isLocked('z'));
    expect([await two.read('z', readTs), await two.read('z')]).toEqual(['-', 'new']);
    expect(steps).toEqual(['commit-above a', 'commit z']);
  });

  it.each([
    ['a written row', { unchanged: [readOf({ key: utf8('z') })] }, 'commit-above a'],
    ['another row', { unchanged: [readOf({ key: utf8('y') })] }, 'commit a'],
    ['a range', { unchanged: [readOf({ start: utf8('z'), end: undefined })] }, 'commit a'],
    ['a cleared range', { clears: [{ family: FAMILY_DEFAULT, start: utf8('x'), end: utf8('y') }] }, 'commit a'],
  ])('that depends on %s gets its commitTs where it is needed', async (_, more, first) => {
    await using two = await new TwoRegions(1).start();
    const { host, steps } = hostOf(two);
    await twoPhaseCommit(host, { ...WRITE, ...more }, PARTS, contextOf(two), 0);
    await two.group.until(() => !two.isLocked('z'));
    expect(steps[0]).toBe(first);
  });

  it('gets its commitTs itself shortly before its deadline', async () => {
    await using two = await new TwoRegions(1).start();
    await two.write('a', 'old');
    await two.write('z', 'old');
    const { host, steps } = hostOf(two);
    await twoPhaseCommit(host, WRITE, PARTS, contextOf(two, 900), 0);
    await two.group.until(() => !two.isLocked('z'));
    expect(steps[0]).toBe('commit a');
  });

  it("succeeds if only the primary's store gets no timestamp", async () => {
    await using two = await new TwoRegions(1).start();
    const { host, steps } = hostOf(two);
    const timestamps = two.pd.timestamps.bind(two.pd);
    vi.spyOn(two.pd, 'timestamps').mockImplementation((count, above) =>
      steps.length === 1 ? Promise.reject(new Error('PD does not respond')) : timestamps(count, above),
    );
    let unmet: number | undefined;
    void twoPhaseCommit(host, WRITE, PARTS, contextOf(two), 0).then((result) => (unmet = result));
    await two.group.until(() => unmet !== undefined && !two.isLocked('z'));
    expect(steps).toEqual(['commit-above a', 'roll-back z', 'commit a', 'commit z']);
    expect([unmet, await two.read('a'), await two.read('z')]).toEqual([-1, 'new', 'new']);
  });

  it.each([
    [{ a: 'refused', z: 'refused' }, []],
    [{ a: 'locked', z: 'refused' }, ['roll-back a']],
    [{ a: 'refused', z: 'locked' }, ['roll-back a', 'roll-back z']],
    [{ a: 'refused', z: 'refused after a lost reply' }, ['roll-back a', 'roll-back z']],
    [{ a: 'refused', z: 'unmet after a lost reply' }, ['roll-back a', 'roll-back z']],
  ])('rolls back only where it may hold locks: %j', async (ends: Record<string, string>, wanted) => {
    await using two = await new TwoRegions(1).start();
    const { host, steps } = hostOf(two);
    const prewrite = host.prewrite.bind(host);
    host.prewrite = async (id, part, write, context) => {
      const end = ends[text(part.operations[0]!.key)]!;
      if (end === 'locked') return prewrite(id, part, write, context);
      if (end.endsWith('lost reply')) {
        await prewrite(id, part, write, context);
        context.isInDoubt = true;
      }
      if (end.startsWith('unmet')) return { kind: 'prewrite', unmet: 0, version: 0 };
      throw new NokvError('NOKV_EPOCH', 'refused');
    };
    await expect(twoPhaseCommit(host, WRITE, PARTS, contextOf(two), 0)).rejects.toThrow('refused');
    await two.group.until(() => !two.isLocked('a') && !two.isLocked('z'));
    expect(steps).toEqual(wanted);
  });
});

function readOf<Rows>(rows: Rows) {
  return { family: FAMILY_DEFAULT, rows, since: 0, expiresAt: 0 };
}
