/** The steps of the two-phase commit at the leader of one region. Each boundary is tested from both sides. */

import { describe, expect, it } from 'vitest';
import { timestampOf } from '../../../../src/base/time/timestamp.js';
import type { Write } from '../../../../src/cluster/raftstore/mvcc/write-evaluator.js';
import { checkTxnStatus } from '../../../../src/cluster/raftstore/txn/check-txn-status.js';
import { commit } from '../../../../src/cluster/raftstore/txn/commit.js';
import { heartbeat } from '../../../../src/cluster/raftstore/txn/heartbeat.js';
import { LOCK_TTL_MS, prewrite } from '../../../../src/cluster/raftstore/txn/prewrite.js';
import { readCommitRecord, type TxnContext } from '../../../../src/cluster/raftstore/txn/resolve-lock.js';
import { rollback } from '../../../../src/cluster/raftstore/txn/rollback.js';
import type { PrewriteCall } from '../../../../src/cluster/rpc/messages/txn.js';
import { commitRecordsOf, FAMILY_DEFAULT, locksOf } from '../../../../src/engine/key.js';
import { text, utf8 } from '../../../support/utf8.js';
import { type LeaderState, NOW_MS, openLeader, resultOrCode, stepOf, transactionOf, TS } from '../leader-state.js';
import { put } from '../two-regions.js';

const family = FAMILY_DEFAULT;
const START = TS + 10;
const ID = transactionOf(START);
/** A transaction whose primary key is in another region. */
const SECONDARY = transactionOf(START, 'z');
const LOCKED = 'NOKV_KEY_LOCKED';

const nextVersion = ({ proposals, region }: LeaderState): number =>
  Math.max(proposals.newest?.entry.version ?? 0, region.maxVersion, START) + 1;

/** Proposes a step, and returns the state of its transaction or an error code. */
function run(leader: LeaderState, step: typeof commit, call = stepOf(ID)): string {
  return resultOrCode(() => leader.propose(nextVersion(leader), (context) => step(context, call)).state);
}

/** Proposes a write of the key "k", and returns the index of its unmet condition, -1 or an error code. */
function write(leader: LeaderState, fields: Partial<Write>): number | string {
  const call = { conditions: [], operations: [put('k', 'v')], ...fields };
  return resultOrCode(() =>
    leader.propose(nextVersion(leader), ({ writes, draft, region }) => writes.evaluate(call, draft, region)),
  );
}

const prewriteOf = (transaction: typeof ID, key: string): PrewriteCall => ({
  kind: 'prewrite',
  transaction,
  conditions: [],
  operations: [put(key, 'new')],
});

const recordOf = (leader: LeaderState) =>
  leader.propose(nextVersion(leader), (context) => readCommitRecord(context, ID));

async function valueOf(leader: LeaderState, key = 'a', version?: number): Promise<string> {
  await leader.apply();
  const value = leader.db.reader.get(family, utf8(key), NOW_MS, version);
  return value === undefined ? '-' : text(value);
}

describe('a transaction near the safe point', () => {
  it.each([
    [START - 1, undefined],
    [START, 'NOKV_CONFLICT'],
  ])('is prewritten only above it (%#)', async (safePoint, code) => {
    await using leader = await openLeader();
    leader.change({ safePoint });
    expect(resultOrCode(() => leader.lock(START + 1, ID, 'a'))).toBe(code);
  });

  it.each([
    [0, START, 'rolled-back'],
    [0, START + 1, 'committed'],
    [START + 5, START + 5, 'rolled-back'],
    [START + 5, START + 6, 'committed'],
  ])('commits only above both it and its startTs (%#)', async (safePoint, commitTs, state) => {
    await using leader = await openLeader();
    leader.lock(START + 1, ID, 'a');
    leader.change({ safePoint });
    expect(run(leader, commit, stepOf(ID, commitTs))).toBe(state);
    expect(await valueOf(leader)).toBe(state === 'committed' ? 'new' : '-');
  });

  it.each([
    ['a commit', commit, 'NOKV_TIMEOUT'],
    ['a rollback', rollback, 'rolled-back'],
    ['a status check', checkTxnStatus, 'rolled-back'],
  ])(
    'gets a rollback record from %s only if compaction cannot have dropped its commit record',
    async (_, step, state) => {
      await using leader = await openLeader();
      const call = stepOf(ID, START + 5, true);
      leader.change({ safePoint: START });
      expect([run(leader, step, call), recordOf(leader)]).toEqual([state, undefined]);
      leader.change({ safePoint: START - 1 });
      expect([run(leader, step, call), recordOf(leader)]).toEqual(['rolled-back', { startTs: START, commitTs: 0 }]);
    },
  );

  it('counts as alive without a lock only while its prewrite can still succeed', async () => {
    await using leader = await openLeader();
    const states = [START - 1, START].map((safePoint) => {
      leader.change({ safePoint });
      return run(leader, checkTxnStatus);
    });
    expect(states).toEqual(['open', 'rolled-back']);
  });
});

describe.each([
  ['applied', (leader: LeaderState) => leader.apply()],
  ['in flight', () => Promise.resolve()],
])('with the earlier entries %s', (_, settle) => {
  it('a lock expires exactly one TTL after its last heartbeat', async () => {
    await using leader = await openLeader();
    leader.lock(START + 1, ID, 'a');
    await settle(leader);
    leader.env.clock.advance(LOCK_TTL_MS - 1);
    expect([run(leader, checkTxnStatus), run(leader, heartbeat)]).toEqual(['open', 'open']);
    await settle(leader);
    leader.env.clock.advance(LOCK_TTL_MS - 1);
    expect(run(leader, checkTxnStatus, stepOf(ID, 0, true))).toBe('open');
    leader.env.clock.advance(1);
    expect(run(leader, checkTxnStatus)).toBe('rolled-back');
  });

  it.each([
    ['committed', commit, 'new'],
    ['rolled-back', rollback, '-'],
  ])('a transaction stays %s, whatever step follows', async (state, decide, value) => {
    await using leader = await openLeader();
    leader.lock(START + 1, ID, 'a');
    run(leader, decide, stepOf(ID, START + 2));
    await settle(leader);
    const states = [commit, rollback, checkTxnStatus, heartbeat].map((step) =>
      run(leader, step, stepOf(ID, START + 9, true)),
    );
    expect(states).toEqual([state, state, state, state]);
    expect(resultOrCode(() => leader.lock(START + 20, ID, 'a'))).toBe('NOKV_CONFLICT');
    expect([await valueOf(leader, 'a', START + 1), await valueOf(leader, 'a', START + 2)]).toEqual(['-', value]);
  });

  it('a transaction takes neither the record nor the lock of another one for its own', async () => {
    await using leader = await openLeader();
    const [earlier, later] = [transactionOf(START - 5), transactionOf(START + 5)];
    leader.lock(START - 4, earlier, 'a');
    run(leader, commit, stepOf(earlier, START - 3));
    leader.lock(START + 6, later, 'a');
    await settle(leader);
    expect(run(leader, commit, stepOf(ID, START + 9))).toBe('rolled-back');
    expect(run(leader, rollback, stepOf(transactionOf(later.startTs, 'z')))).toBe('rolled-back');
    expect(run(leader, checkTxnStatus, stepOf(later, 0, true))).toBe('open');
  });

  it.each([
    [START + 4, 'new'],
    [START + 5, 'other'],
    [START + 6, 'other'],
  ])('a secondary lock writes nothing if its key has a version at or above commitTs (%#)', async (version, value) => {
    await using leader = await openLeader();
    leader.write(version, put('a', 'other'));
    leader.lock(START + 7, SECONDARY, 'a');
    await settle(leader);
    expect(run(leader, commit, stepOf(SECONDARY, START + 5))).toBe('committed');
    expect([await valueOf(leader), leader.locks.size]).toEqual([value, 0]);
  });

  it('a secondary lock writes nothing if its own version and that of its key equal commitTs', async () => {
    await using leader = await openLeader();
    leader.propose(START + 5, (context) => {
      const { writes, draft, region } = context;
      writes.evaluate({ conditions: [], operations: [put('a', 'other')] }, draft, region);
      prewrite(context, prewriteOf(SECONDARY, 'a'));
    });
    await settle(leader);
    expect(run(leader, commit, stepOf(SECONDARY, START + 5))).toBe('committed');
    expect([await valueOf(leader), leader.locks.size]).toEqual(['other', 0]);
  });

  it('each lock of a commit is judged by its own version', async () => {
    await using leader = await openLeader();
    leader.lock(START + 1, SECONDARY, 'a', 'c');
    await leader.apply();
    leader.write(START + 6, put('b', 'other'), put('d', 'other'));
    leader.lock(START + 7, SECONDARY, 'b', 'd');
    await settle(leader);
    expect(run(leader, commit, stepOf(SECONDARY, START + 5))).toBe('committed');
    const values = [];
    for (const key of 'abcd') values.push(await valueOf(leader, key));
    expect(values).toEqual(['new', 'other', 'new', 'other']);
  });

  it('a commit resolves a lock that was added to the only applied one', async () => {
    await using leader = await openLeader();
    leader.lock(START + 1, SECONDARY, 'a');
    await leader.apply();
    leader.lock(START + 2, SECONDARY, 'b');
    await settle(leader);
    run(leader, commit, stepOf(SECONDARY, START + 5));
    expect([await valueOf(leader, 'a'), await valueOf(leader, 'b')]).toEqual(['new', 'new']);
  });

  it('a repeated commit leaves the next lock of the key alone', async () => {
    await using leader = await openLeader();
    leader.lock(START + 1, SECONDARY, 'a');
    await leader.apply();
    run(leader, commit, stepOf(SECONDARY, START + 2));
    leader.lock(START + 4, transactionOf(START + 3), 'a');
    await settle(leader);
    run(leader, commit, stepOf(SECONDARY, START + 2));
    expect([await valueOf(leader), leader.locks.oldest]).toEqual(['new', START + 3]);
  });

  it('a commit record decides only the transaction with its primary key', async () => {
    await using leader = await openLeader();
    const forged = transactionOf(START, 'b');
    leader.lock(START + 1, ID, 'a');
    const states: string[] = leader.propose(START + 6, (context) => [
      rollback(context, stepOf(forged)).state,
      commit(context, stepOf(ID, START + 5)).state,
    ]);
    await settle(leader);
    states.push(...[forged, ID].map((id) => run(leader, checkTxnStatus, stepOf(id))));
    expect(states).toEqual(['rolled-back', 'committed', 'rolled-back', 'committed']);
  });

  const key = utf8('c');
  const readOf = <Rows>(rows: Rows, since = TS + 100, expiresAt = 0) => ({
    unchanged: [{ family, rows, since, expiresAt }],
  });
  const rangeOf = (start: string, end: string) => ({ start: utf8(start), end: utf8(end) });

  it('a lock blocks exactly the writes that touch its key, until it is removed', async () => {
    await using leader = await openLeader();
    leader.lock(START + 1, SECONDARY, 'c');
    await settle(leader);
    const touching = [
      { conditions: [{ family, key, value: undefined }] },
      readOf({ key }),
      readOf(rangeOf('c', 'd')),
      { clears: [{ family, ...rangeOf('c', 'd') }] },
      { operations: [put('c', 'v')] },
    ];
    const beside = [readOf(rangeOf('b', 'c')), readOf(rangeOf('c\0', 'd')), { operations: [put('b', 'v')] }];
    expect(touching.map((fields) => write(leader, fields))).toEqual(touching.map(() => LOCKED));
    expect(beside.map((fields) => write(leader, fields))).toEqual(beside.map(() => -1));
    run(leader, rollback, stepOf(SECONDARY));
    expect(touching.map((fields) => write(leader, fields))).toEqual(touching.map(() => -1));
  });

  it('a read is unmet after a later write, below the safe point and at its expiry time', async () => {
    await using leader = await openLeader();
    const check = (since: number, expiresAt = 0) => write(leader, readOf({ key }, since, expiresAt));
    leader.write(TS + 5, put('c', 'v'));
    await settle(leader);
    expect([check(TS + 4), check(TS + 5), write(leader, readOf(rangeOf('c', 'd'), TS + 4))]).toEqual([0, -1, 0]);
    leader.change({ safePoint: TS + 7 });
    expect([check(TS + 6), check(TS + 7)]).toEqual([0, -1]);
    expect([check(TS + 7, NOW_MS), check(TS + 7, NOW_MS + 1)]).toEqual([0, -1]);
  });
});

it('sees the earlier steps of the same entry', async () => {
  await using leader = await openLeader();
  const lock = (context: TxnContext, transaction: typeof ID) =>
    resultOrCode(() => prewrite(context, prewriteOf(transaction, 'a')).kind);
  const results = leader.propose(START + 5, (context) => [
    lock(context, ID),
    lock(context, transactionOf(START + 1)),
    commit(context, stepOf(ID, START + 6)).state,
    rollback(context, stepOf(ID)).state,
    lock(context, ID),
  ]);
  expect(results).toEqual(['prewrite', LOCKED, 'committed', 'committed', 'NOKV_CONFLICT']);
  expect(await valueOf(leader)).toBe('new');
});

it('finds locks and commit records in flight without indexing their rows', async () => {
  await using leader = await openLeader();
  const { proposals } = leader;
  const indexed = () =>
    [family, locksOf(family), commitRecordsOf(family)].map((one) => proposals.row(one, utf8('a')) !== undefined);
  leader.lock(START + 1, ID, 'a');
  expect(indexed()).toEqual([false, false, false]);
  run(leader, commit, stepOf(ID, START + 2));
  expect(indexed()).toEqual([true, false, false]);
  expect(recordOf(leader)).toEqual({ startTs: START, commitTs: START + 2 });
  expect(await valueOf(leader)).toBe('new');
});

it('keeps a commit record until the safe point has passed its startTs', async () => {
  await using leader = await openLeader();
  run(leader, rollback);
  const [record] = leader.proposals.operations();
  expect(record?.version).toBe(START);
  expect(timestampOf(record?.expiresAt ?? 0)).toBeGreaterThan(START);
});

it('locks a cleared range against inserts until the decision, or for one TTL', async () => {
  await using leader = await openLeader();
  const clears = [{ family, start: utf8('c'), end: utf8('e') }];
  const clear = () =>
    leader.propose(nextVersion(leader), (context) =>
      prewrite(context, {
        kind: 'prewrite',
        transaction: SECONDARY,
        conditions: [],
        operations: [],
        clears,
      }),
    );
  const insert = (key: string) => write(leader, { operations: [put(key, 'v')] });
  clear();
  expect(['b', 'c', 'e'].map(insert)).toEqual([-1, LOCKED, -1]);
  run(leader, rollback, stepOf(SECONDARY));
  expect(insert('c')).toBe(-1);
  clear();
  leader.env.clock.advance(LOCK_TTL_MS - 1);
  expect(insert('d')).toBe(LOCKED);
  leader.env.clock.advance(1);
  expect(insert('d')).toBe(-1);
});

it('tracks the oldest lock, and finds locks in any key order, through a split', async () => {
  await using leader = await openLeader();
  leader.lock(START + 2, transactionOf(START + 1, 'z'), 'd', 'b', 'f');
  leader.lock(START + 3, SECONDARY, 'g');
  await leader.apply();
  const { locks } = leader;
  const startIn = (start: string, end: string) => locks.oldestIn({ family, start: utf8(start), end: utf8(end) })?.start;
  expect([startIn('a', 'b'), startIn('b', 'c'), startIn('f', 'g'), startIn('a', 'm')]).toEqual([
    undefined,
    START + 1,
    START + 1,
    START,
  ]);
  expect(locks.oldest).toBe(START);
  locks.keepWithin({ start: undefined, end: utf8('g') });
  expect([locks.size, locks.oldest]).toEqual([3, START + 1]);
});
