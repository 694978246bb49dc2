/** The requests of the two-phase commit's coordinator, against regions that answer as each test tells them to. */

import { describe, expect, it, vi } from 'vitest';
import { TimeoutError } from '../../../../src/base/errors.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { CallContext } from '../../../../src/library/client/routing/call-context.js';
import { type Decision, LockResolver, type SendTxnStep } from '../../../../src/library/client/routing/lock-resolver.js';
import type { WritePart } from '../../../../src/library/client/write/split-write.js';
import { Commit, type TwoPhaseHost } from '../../../../src/library/client/write/two-phase-commit.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';
import { transactionOf } from '../../../cluster/raftstore/leader-state.js';
import { put } from '../../../cluster/raftstore/two-regions.js';
import { text, utf8 } from '../../../support/utf8.js';

const family = FAMILY_DEFAULT;
const ID = transactionOf(10);
/** The version at which the region of each key locks it. */
const VERSIONS: Readonly<Record<string, number>> = { a: 20, n: 40, z: 30 };

function partOf(key: string, fields: Partial<WritePart> = {}): WritePart {
  const route = {
    regionId: 1,
    start: undefined,
    end: undefined,
    rangeVersion: 1,
    memberVersion: 1,
    stores: [],
  };
  return {
    route,
    conditions: [],
    unchanged: [],
    clears: [],
    indexes: [],
    operations: [put(key, 'new')],
    ...fields,
  };
}

const readOf = (key: string) => ({ family, rows: { key: utf8(key) }, since: 5, expiresAt: 0 });

function setUp(parts: readonly WritePart[], commitsAbove = false) {
  const clock = new SimClock();
  const steps: string[] = [];
  const sendTxnStep = vi.fn<SendTxnStep>((key, { step, commitTs }) => {
    steps.push(`${step} ${text(key)} ${commitTs}`);
    return Promise.resolve(
      step === 'roll-back'
        ? { state: 'rolled-back', commitTs: 0 }
        : { state: 'committed', commitTs: step === 'commit' ? commitTs : 99 },
    );
  });
  const host = {
    env: { clock },
    locks: new LockResolver(sendTxnStep),
    sendTxnStep,
    commitPrimary: (transaction, commit, context) =>
      sendTxnStep(transaction.primary.key, { transaction, isExpired: false, ...commit }, context),
    timestamp: (above) => Promise.resolve(above + 1),
    prewrite: (_, { operations }) =>
      Promise.resolve({
        kind: 'prewrite',
        unmet: -1,
        version: VERSIONS[text(operations[0]!.key)]!,
      }),
    validate: vi.fn<TwoPhaseHost['validate']>(() => Promise.resolve(-1)),
  } satisfies TwoPhaseHost;
  const write = {
    conditions: [],
    operations: parts.flatMap((part) => part.operations),
    clears: parts.flatMap((part) => part.clears),
  };
  const plan = {
    write,
    parts,
    locking: parts.filter((part) => part.operations.length > 0),
    commitTsMs: 1000,
    commitsAbove,
  };
  const context = CallContext.begin({ clock }, 'commit', Infinity);
  const run = () => new Commit(host, ID, plan, () => context.step()).run().finally(() => clock.nextTurn());
  return { host, steps, run, context };
}

describe('an attempt to commit', () => {
  const PARTS = ['a', 'n', 'z'].map((key) => partOf(key));

  it.each([
    [false, ['commit a 41', 'commit n 41', 'commit z 41']],
    [true, ['commit-above a 40', 'commit n 99', 'commit z 99']],
  ])(
    'commits all regions at one timestamp above the highest prewrite; the store chooses it: %s',
    async (commitsAbove, wanted) => {
      const { steps, run } = setUp(PARTS, commitsAbove);
      expect([await run(), steps]).toEqual([{ unmet: -1 }, wanted]);
    },
  );

  it('rolls the other regions back if the primary key reports a rollback', async () => {
    const { host, steps, run } = setUp(PARTS);
    host.sendTxnStep.mockResolvedValueOnce({ state: 'rolled-back', commitTs: 0 });
    expect(await run()).toHaveProperty('retryAfter');
    expect(steps).toEqual(['roll-back n 0', 'roll-back z 0']);
  });

  it('leaves all locks alone if the outcome of its commit is unknown', async () => {
    const { host, steps, run } = setUp(PARTS);
    host.sendTxnStep.mockRejectedValueOnce(new TimeoutError('no response', { outcome: 'unknown' }));
    await expect(run()).rejects.toMatchObject({ outcome: 'unknown' });
    expect(steps).toEqual([]);
  });

  it.each([
    ['p', 0],
    ['q', 2],
    ['y', 3],
  ])(
    'validates the unlocked reads at its commitTs, and reports a change of %s by its index in the write',
    async (changed, unmet) => {
      const conditions = [{ family, key: utf8('a'), value: undefined }];
      const { host, steps, run } = setUp([
        partOf('a', { conditions, unchanged: [readOf('a'), readOf('y')], indexes: [1, 4, 3] }),
        partOf('', { operations: [], unchanged: [readOf('p'), readOf('q')], indexes: [0, 2] }),
      ]);
      host.validate.mockImplementation((_, reads) =>
        Promise.resolve(reads.findIndex(({ rows }) => 'key' in rows && text(rows.key) === changed)),
      );
      expect([await run(), steps]).toEqual([{ unmet }, ['roll-back a 0']]);
      expect(host.validate.mock.calls.map((call) => call.slice(1, 4))).toEqual([
        [[readOf('y')], 10, 21],
        [[readOf('p'), readOf('q')], 10, 21],
      ]);
    },
  );

  it('is repeated if a cleared range has gained a row between its own prewrite and the commitTs', async () => {
    const rows = { start: utf8('w'), end: utf8('x') };
    const { host, steps, run } = setUp([partOf('a'), partOf('n'), partOf('z', { clears: [{ family, ...rows }] })]);
    host.validate.mockResolvedValue(0);
    expect(await run()).toHaveProperty('retryAfter');
    expect(host.validate.mock.calls.map((call) => call.slice(1, 4))).toEqual([
      [[{ family, rows, since: 30, expiresAt: 0 }], 10, 41],
    ]);
    expect(steps).toEqual(['roll-back a 0', 'roll-back n 0', 'roll-back z 0']);
  });
});

it.each<[Decision, string[]]>([
  [{ state: 'open', commitTs: 0 }, []],
  [{ state: 'committed', commitTs: 41 }, ['commit z 41']],
  [{ state: 'rolled-back', commitTs: 0 }, ['roll-back z 0']],
])('resolves a foreign lock as its primary key says: %j', async (decision, wanted) => {
  const { host, steps, context } = setUp([]);
  host.sendTxnStep.mockResolvedValueOnce(decision);
  const isResolved = await host.locks.resolve({ transaction: ID, key: utf8('z'), isExpired: false }, context);
  expect(host.sendTxnStep.mock.calls[0]?.slice(0, 2)).toMatchObject([utf8('a'), { step: 'ask', isExpired: false }]);
  expect([isResolved, steps]).toEqual([wanted.length > 0, wanted]);
});
