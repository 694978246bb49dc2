/**
 * Tests how a region responds about a transaction of which it has no record, and about a timestamp that it has not
 * seen.
 */

import { expect, it, vi } from 'vitest';
import { timestampOf, wallMsOf } from '../../../../src/base/time/timestamp.js';
import { PeerRequests } from '../../../../src/cluster/raftstore/peer-requests.js';
import type { Call, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { utf8 } from '../../../support/utf8.js';
import { requestFor } from '../../rpc/request-for.js';
import { put, TwoRegions } from '../two-regions.js';

async function passSafePoint(two: TwoRegions): Promise<void> {
  await two.group.pass(1_000);
  const safePoint = await two.timestamp();
  two.pd.points = { safePoint, released: safePoint };
  await two.group.pass(5_000);
  await two.compactAll();
}

it('does not roll back a transaction whose heartbeat overtakes its prewrite', async () => {
  await using two = await new TwoRegions(1).start();
  const id = two.transaction(await two.timestamp(), 'a');
  expect(await two.settle(id, 'a', 'extend')).toBe('open');
  await two.lock(id, 'a', 'new');
  expect(await two.settle(id, 'a', 'commit', await two.timestamp())).toBe('committed');
});

it('rolls back a transaction whose commitTs is not above its startTs', async () => {
  await using two = await new TwoRegions(1).start();
  await two.write('a', 'old');
  const id = two.transaction(await two.timestamp(), 'a');
  await two.lock(id, 'a', 'new');
  expect(await two.settle(id, 'a', 'commit', id.startTs)).toBe('rolled-back');
  expect(await two.read('a')).toBe('old');
});

it.each(['commit', 'commit-above'] as const)(
  'does not report a rollback for a %s whose record is compacted away',
  async (name) => {
    await using two = await new TwoRegions(2).start();
    const transaction = two.transaction(await two.timestamp(), 'a');
    await two.lock(transaction, 'a', 'new');
    const version = await two.timestamp();
    await two.settle(transaction, 'a', 'commit', version);
    await passSafePoint(two);
    // A late status check must not leave a rollback record either.
    await two.settle(transaction, 'a', 'ask', 0, true);
    two.pd.isAway = true;
    const step = { key: utf8('a'), step: name, commitTs: version, isExpired: false } as const;
    const { outcome, failure } = await two.ask('a', { kind: 'resolve', transaction, ...step });
    expect([outcome, failure?.code, await two.read('a')]).toEqual(['unknown', 'NOKV_TIMEOUT', 'new']);
  },
);

it('commits above the given version, and answers a repeated request with the same commitTs', async () => {
  await using two = await new TwoRegions(1).start();
  const transaction = two.transaction(await two.timestamp(), 'a');
  await two.lock(transaction, 'a', 'new');
  const above = timestampOf(two.group.clock.nowMs() + 2000);
  const step = { key: utf8('a'), step: 'commit-above', commitTs: above, isExpired: false } as const;
  const send = async () => (await two.ask('a', { kind: 'resolve', transaction, ...step })).result;
  const first = await send();
  expect(first).toMatchObject({ state: 'committed' });
  expect([await two.read('a', above), await two.read('a')]).toEqual(['-', 'new']);
  expect(await send()).toEqual(first);
  two.pd.isAway = true;
  expect(await send()).toEqual(first);
});

it('rolls back if PD gives no commitTs, so that reads can continue', async () => {
  await using two = await new TwoRegions(1).start();
  const id = two.transaction(await two.timestamp(), 'a');
  await two.lock(id, 'a', 'new');
  two.pd.isAway = true;
  expect(await two.settle(id, 'a', 'commit-above', id.startTs + 1)).toBe('rolled-back');
  expect(await two.read('a')).toBe('-');
  two.pd.isAway = false;
  expect(await two.settle(id, 'a', 'commit-above', id.startTs + 1)).toBe('rolled-back');
});

/** Locks a row, and tries to reserve it after `ageMs`. `send` delivers a call without a tick of the clock. */
async function reserveLockedRow(two: TwoRegions, ageMs: number) {
  await two.write('a', 'old');
  const transaction = two.transaction(await two.timestamp(), 'a');
  const send = async (call: Call) => {
    const sent: { response?: RpcResponse } = {};
    void two.group.ask(two.group.leader(1)!, call).then((response) => (sent.response = response));
    for (let i = 0; i < 50; i++) await two.group.clock.nextTurn();
    return sent;
  };
  await send({ kind: 'prewrite', transaction, conditions: [], operations: [put('a', 'new')] });
  if (ageMs > 0) await two.group.pass(ageMs);
  const reads = [{ family: FAMILY_DEFAULT, rows: { key: utf8('a') }, since: 0, expiresAt: 0 }];
  const reserving = await send({ kind: 'reserve', holder: 5, leaseMs: 1000, waitedMs: 0, reads });
  return { transaction, send, reserving };
}

it.each(['commit-above', 'roll-back'] as const)('answers a reservation of a locked row at the %s', async (step) => {
  await using two = await new TwoRegions(1).start();
  const { transaction, send, reserving } = await reserveLockedRow(two, 0);
  expect(reserving.response).toBeUndefined();
  const commitTs = step === 'roll-back' ? 0 : transaction.startTs;
  await send({ kind: 'resolve', transaction, key: utf8('a'), step, commitTs, isExpired: false });
  expect(reserving.response?.result).toEqual({ kind: 'write', unmet: -1 });
});

it.each([
  [0, 300],
  [300, 0],
])('reports a lock of %i ms to a reservation within %i ms', async (ageMs, waitMs) => {
  await using two = await new TwoRegions(1).start();
  const { reserving } = await reserveLockedRow(two, ageMs);
  if (waitMs > 0) await two.group.pass(waitMs);
  expect(reserving.response?.failure?.code).toBe('NOKV_KEY_LOCKED');
});

it('does not pass the version of a commit to PD if it lies in the future, or on a follower', async () => {
  await using two = await new TwoRegions(1).start();
  const transaction = two.transaction(await two.timestamp(), 'a');
  const nowMs = two.group.clock.nowMs();
  expect(await two.settle(transaction, 'a', 'commit-above', timestampOf(nowMs + 3_600_000))).not.toBe('committed');
  const follower = [...two.group.stores.values()].find((one) => one !== two.group.leader(1))!;
  const step = {
    step: 'commit-above',
    commitTs: timestampOf(nowMs + 4000),
    isExpired: false,
  } as const;
  const asking = two.group.ask(follower, { kind: 'resolve', transaction, key: utf8('a'), ...step });
  expect((await two.group.settled(asking)).failure?.code).toBe('NOKV_NOT_LEADER');
  expect(wallMsOf(await two.timestamp())).toBeLessThan(nowMs + 3000);
});

it("does not pass a version to PD that only the leader's wall clock has reached", async () => {
  await using two = await new TwoRegions(1).start();
  await two.write('a', 'old');
  const transaction = two.transaction(await two.timestamp(), 'a');
  const nowMs = two.group.clock.nowMs();
  const asked = vi.spyOn(two.pd, 'timestamps').mockResolvedValue(transaction.startTs + 1);
  vi.spyOn(two.group.clock, 'nowMs').mockReturnValue(nowMs + 3_600_000);
  expect(await two.settle(transaction, 'a', 'commit-above', timestampOf(nowMs + 3_600_000))).toBe('rolled-back');
  expect(asked.mock.calls.filter(([, above]) => wallMsOf(above) > nowMs + 60_000)).toEqual([]);
});

it('records its decision although the caller has left', async () => {
  await using two = await new TwoRegions(1).start();
  const transaction = two.transaction(await two.timestamp(), 'a');
  await two.lock(transaction, 'a', 'new');
  two.pd.isAway = true;
  const step = { step: 'commit-above', commitTs: transaction.startTs, isExpired: false } as const;
  const request = requestFor({ kind: 'resolve', transaction, key: utf8('a'), ...step }, { regionId: 1, leftMs: 2000 });
  await two.group.settled(two.group.leader(1)!.store.handle(request, () => true));
  expect(two.isLocked('a')).toBe(false);
});

it('treats a read from below the safe point as changed, because a delete may have been dropped', async () => {
  await using two = await new TwoRegions(3).start();
  await two.write('a', 'old');
  const since = await two.timestamp();
  const operations = [{ type: 'del', family: FAMILY_DEFAULT, key: utf8('a') } as const];
  await two.ask('a', { kind: 'write', conditions: [], operations });
  await passSafePoint(two);
  const unchanged = [{ family: FAMILY_DEFAULT, rows: { key: utf8('a') }, since, expiresAt: 0 }];
  const [start, version] = [await two.timestamp(), await two.timestamp()];
  const { result } = await two.ask('a', {
    kind: 'validate',
    unchanged,
    startTs: start,
    commitTs: version,
  });
  expect(result).toEqual({ kind: 'write', unmet: 0 });
});

it('validates a read of the newest state that follows an outage of PD', async () => {
  await using two = await new TwoRegions(6).start();
  const keys = [utf8('a')];
  const snapshot = async (): Promise<number> => {
    const get = {
      kind: 'get',
      family: FAMILY_DEFAULT,
      keys,
      bytesMax: 1e6,
      at: undefined,
    } as const;
    const { result } = await two.ask('a', get);
    return result?.kind === 'get' ? result.at.version : 0;
  };
  await two.write('a', '1');
  two.pd.isAway = true;
  await two.write('a', '2');
  const during = await snapshot();
  two.pd.isAway = false;
  await two.group.pass(2_000);
  const results = [];
  for (const since of [await snapshot(), during]) {
    const unchanged = [{ family: FAMILY_DEFAULT, rows: { key: utf8('a') }, since, expiresAt: 0 }];
    const [start, version] = [await two.timestamp(), await two.timestamp()];
    results.push((await two.ask('a', { kind: 'validate', unchanged, startTs: start, commitTs: version })).result);
  }
  // A conflict would make the Redis gateway repeat EXEC with the same WATCH until its time is over.
  expect(results).toEqual([-1, 0].map((unmet) => ({ kind: 'write', unmet })));
});

it('asks PD before it refuses a timestamp as invented', async () => {
  await using two = await new TwoRegions(4).start();
  await two.write('a', 'old');
  const aheadBy = (ms: number): number => timestampOf(two.group.clock.nowMs() + ms);
  // A new leader of PD continues a minute later, and the stores do not know that yet.
  two.pd.last = aheadBy(60_000);
  const valid = two.pd.last;
  two.pd.isAway = true;
  expect([await two.read('a', valid), await two.read('a', valid)]).toEqual(['NOKV_BUSY', 'NOKV_BUSY']);
  two.pd.isAway = false;
  await two.group.pass(2_000);
  expect(await two.read('a', valid)).toBe('old');
  const invented = aheadBy(3_600_000);
  const answers = [await two.read('a', invented), await two.read('a', invented)];
  expect(answers).toEqual(['NOKV_BUSY', 'NOKV_CONFLICT']);
});

it('refuses a snapshot that misses the writes of a leader between two terms of its own', async () => {
  await using two = await new TwoRegions(5).start();
  await two.lead(1, 1);
  await two.write('a', '1');
  await two.lead(1, 2);
  two.pd.isAway = true;
  await two.write('a', '2');
  const readTs = two.peerOn(2, 1)!.region.maxVersion - 1;
  // The read is confirmed before the new leader has applied the first entry of its term.
  const at = { version: readTs, timeMs: wallMsOf(readTs), regionId: 0 };
  const get = {
    kind: 'get',
    family: FAMILY_DEFAULT,
    keys: [utf8('a')],
    bytesMax: 1e6,
    at,
  } as const;
  const peer = two.peerOn(1, 1)!;
  let answer: Promise<RpcResponse> | undefined;
  vi.spyOn(peer.requests, 'onAppended').mockImplementation((entries) => {
    PeerRequests.prototype.onAppended.call(peer.requests, entries);
    if (peer.isLeader) answer ??= two.group.ask(two.group.stores.get(1)!, get);
  });
  const { db } = two.group.stores.get(1)!.db;
  const commit = db.commit.bind(db);
  vi.spyOn(db, 'commit').mockImplementation(async (...batch) => {
    if (peer.isLeader) await two.group.clock.sleep(300);
    return commit(...batch);
  });
  await two.lead(1, 1);
  await two.group.pass(1_000);
  vi.restoreAllMocks();
  await two.group.pass(1_000);
  expect((await answer)?.failure?.code).toBe('NOKV_CONFLICT');
});
