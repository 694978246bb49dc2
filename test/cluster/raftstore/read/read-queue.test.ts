/** The conditions under which a replica answers a read. Each boundary is tested from both sides. */

import { describe, expect, it, vi } from 'vitest';
import { lastTimestampOf, timestampOf, wallMsOf } from '../../../../src/base/time/timestamp.js';
import { ReadQueue, type ReadQueueHost } from '../../../../src/cluster/raftstore/read/read-queue.js';
import type { Reply } from '../../../../src/cluster/raftstore/responses.js';
import type { StoreTimestamps } from '../../../../src/cluster/raftstore/time/store-timestamps.js';
import { commit } from '../../../../src/cluster/raftstore/txn/commit.js';
import { heartbeat } from '../../../../src/cluster/raftstore/txn/heartbeat.js';
import { ReadRules } from '../../../../src/cluster/raftstore/txn/read-rules.js';
import type { Call } from '../../../../src/cluster/rpc/messages/calls.js';
import type { GetCall, ReadSnapshot, ScanCall, Unchanged } from '../../../../src/cluster/rpc/messages/kv.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { ReadState } from '../../../../src/raft/core/index.js';
import { text, utf8 } from '../../../support/utf8.js';
import { requestFor } from '../../rpc/request-for.js';
import { type LeaderState, NOW_MS, openLeader, stepOf, transactionOf, TS } from '../leader-state.js';
import { put } from '../two-regions.js';

const family = FAMILY_DEFAULT;
/** The last timestamp that PD has issued. */
const ISSUED = TS + 100;
const WAITS = 'waits';
const LOCKED = 'NOKV_KEY_LOCKED';

const snapshotAt = (version: number, regionId = 0): ReadSnapshot => ({
  version,
  timeMs: wallMsOf(version),
  regionId,
});
const asOf = (timeMs: number): ReadSnapshot => ({ version: 0, timeMs, regionId: 0 });
const get = (at?: ReadSnapshot): GetCall => ({
  kind: 'get',
  family,
  keys: [utf8('c')],
  bytesMax: 1e6,
  at,
});

function scan(at?: ReadSnapshot, fields: Partial<ScanCall> = {}): ScanCall {
  const limits = { rowsMax: 100, bytesMax: 1e6, isReverse: false, isKeysOnly: false };
  return { kind: 'scan', family, start: utf8('b'), end: utf8('h'), at, ...limits, ...fields };
}

const KEY = { key: utf8('c') };
const RANGE = { start: utf8('b'), end: utf8('h') };

function validate(commitTs: number, fields: Partial<Unchanged> = {}, startTs = TS + 1): Call {
  return {
    kind: 'validate',
    startTs,
    commitTs,
    unchanged: [{ family, rows: KEY, since: TS, expiresAt: 0, ...fields }],
  };
}

function textOf({ result, failure }: Reply): string {
  if (result?.kind === 'get') return result.values.map((found) => (found ? text(found.value) : '-')).join();
  if (result?.kind === 'scan') return result.rows.map(({ value }) => text(value)).join() || '-';
  if (result?.kind === 'write') return result.unmet < 0 ? 'valid' : 'changed';
  return failure?.code ?? '';
}

/** `known.issuedUpTo` is the highest timestamp that the store has received from PD. */
function queueOf(leader: LeaderState, issued = ISSUED, known = { issuedUpTo: 0, term: 2 }) {
  const { env, db, clock, order, reader, proposals } = leader;
  const timestamps = {
    latest: issued,
    isIssued: (timestamp: number) => timestamp <= issued,
  } as unknown as StoreTimestamps;
  const contexts: Uint8Array[] = [];
  const calls = {
    wantTimestamp: vi.fn(),
    catchUp: vi.fn(),
    replicateTime: vi.fn(),
    retry: vi.fn<ReadQueueHost['retry']>(),
  };
  const host = {
    ...{ env, db, clock, order, reader, proposals, ...calls },
    get region() {
      return leader.region;
    },
    cluster: { restore: { revision: 0, atMs: 0 } },
    rowSeq: 0,
    rules: new ReadRules(leader.locks, proposals, order, () => timestamps),
    usesPdTimestamps: true,
    leaderTerm: () => known.term,
    issuedUpTo: () => known.issuedUpTo,
    mayServeStaleReads: () => true,
    readIndex: (context: Uint8Array) => contexts.push(context),
    timestamp: () => Promise.resolve(issued),
  };
  const queue = new ReadQueue(host as unknown as ReadQueueHost);
  const pendingOf = (call: Call) => {
    const read = {
      answer: WAITS,
      request: requestFor(call, { rangeVersion: leader.region.epochVersion }),
      untilMs: Infinity,
      isGone: () => false,
      resolve: (reply: Reply): void => void (read.answer = textOf(reply)),
    };
    return read;
  };
  /** Queues a read, and starts its ReadIndex request. */
  const send = (call: Call) => {
    const read = pendingOf(call);
    queue.take(read);
    queue.requestReadIndex();
    return read;
  };
  /** Confirms the oldest ReadIndex request. */
  const confirm = (index = leader.region.applied): void => queue.confirm([new ReadState(index, contexts.shift()!)]);
  const read = (call: Call): string => {
    const sent = send(call);
    confirm();
    return sent.answer;
  };
  const readOnFollower = (call: Call): string => {
    const sent = pendingOf(call);
    return queue.serveStaleRead(sent) ? sent.answer : 'declined';
  };
  return { queue, calls, contexts, send, confirm, read, readOnFollower };
}

describe('a linearizable read', () => {
  it('waits for its own ReadIndex, and then until that index is applied', async () => {
    await using leader = await openLeader();
    const { queue, send, confirm } = queueOf(leader);
    leader.write(TS + 1, put('c', 'new'));
    const [first, second] = [send(get()), send(get())];
    queue.answer();
    confirm(leader.region.applied + 1);
    expect(first.answer).toBe(WAITS);
    await leader.apply();
    queue.answer();
    expect([first.answer, second.answer]).toEqual(['new', WAITS]);
    queue.refuseAll();
    confirm();
    expect(second.answer).toBe('NOKV_NOT_LEADER');
  });

  it('shares a ReadIndex of its term that began after its timestamp was issued', async () => {
    await using leader = await openLeader();
    const known = { issuedUpTo: TS + 5, term: 2 };
    const { send, confirm } = queueOf(leader, ISSUED, known);
    const early = [get(), get(snapshotAt(TS + 5))].map(send);
    known.issuedUpTo = TS + 6;
    expect(early.map(({ answer }) => answer)).toEqual([WAITS, WAITS]);
    confirm();
    expect(early.map(({ answer }) => answer)).toEqual(['-', '-']);
    expect(send(get(snapshotAt(TS + 5))).answer).toBe('-');
    expect(send(get(snapshotAt(TS + 6))).answer).toBe(WAITS);
    confirm();
    known.term = 3;
    expect(send(get(snapshotAt(TS + 5))).answer).toBe(WAITS);
  });

  it('joins a ReadIndex in flight, and shares its end', async () => {
    await using leader = await openLeader();
    const { send, confirm, queue, contexts } = queueOf(leader, ISSUED, { issuedUpTo: TS, term: 2 });
    const reads = [get(), get(snapshotAt(TS))].map(send);
    expect(contexts).toHaveLength(1);
    queue.refuseAll();
    expect(reads.map(({ answer }) => answer)).toEqual(['NOKV_NOT_LEADER', 'NOKV_NOT_LEADER']);
    const later = send(get(snapshotAt(TS)));
    // The result of the refused request arrives late, and confirms nothing.
    confirm();
    expect(later.answer).toBe(WAITS);
    confirm();
    expect(later.answer).toBe('-');
  });

  it('shares no ReadIndex without keys, or at a version of one region', async () => {
    await using leader = await openLeader();
    const { send, confirm } = queueOf(leader, ISSUED, { issuedUpTo: TS, term: 2 });
    for (const call of [
      get(),
      { ...get(snapshotAt(TS)), keys: [] },
      get({ version: TS, timeMs: NOW_MS, regionId: 1 }),
      get(),
    ]) {
      const read = send(call);
      expect(read.answer).toBe(WAITS);
      confirm();
      expect(read.answer).not.toBe(WAITS);
    }
  });

  it('waits for a new ReadIndex when it is queued again, although it has shared one', async () => {
    await using leader = await openLeader();
    const { send, confirm, queue } = queueOf(leader, ISSUED, { issuedUpTo: TS, term: 2 });
    send(get());
    confirm();
    leader.order.isSyncedWithPd = false;
    const read = send(get(snapshotAt(TS)));
    leader.order.isSyncedWithPd = true;
    queue.requestReadIndex();
    expect(read.answer).toBe(WAITS);
    confirm();
    expect(read.answer).toBe('-');
  });

  it.each([
    ['a split', { epochVersion: 5 }, 'NOKV_EPOCH'],
    ['the loss of its keys', { end: utf8('c') }, 'NOKV_EPOCH'],
    ['a prepared merge', { dependsOn: { regionId: 2, version: 4, index: 21 } }, 'NOKV_BUSY'],
  ])('is refused after %s during its wait', async (_, fields, code) => {
    await using leader = await openLeader();
    const { send, confirm } = queueOf(leader);
    const reads = [get(), scan(), validate(TS + 5)].map(send);
    leader.change(fields);
    reads.forEach(() => confirm());
    expect(reads.map(({ answer }) => answer)).toEqual([code, code, code]);
  });

  it.each([
    [30_000, '-'],
    [30_001, WAITS],
  ])('of a region whose last version is %i ms old: %s', async (ageMs, answer) => {
    await using leader = await openLeader();
    const { read, calls } = queueOf(leader, timestampOf(NOW_MS + ageMs));
    expect(read(get())).toBe(answer);
    expect(calls.catchUp).toHaveBeenCalledTimes(answer === WAITS ? 1 : 0);
  });

  it("hides a row at its expiry time, but only once an entry has replicated the leader's time", async () => {
    await using leader = await openLeader();
    leader.write(TS + 1, {
      type: 'put',
      family,
      ...KEY,
      value: utf8('old'),
      ttlMs: 10,
      expiresAt: 0,
    });
    await leader.apply();
    const readBoth = (): string[] => [get(), scan()].map((call) => queueOf(leader).read(call));
    leader.env.clock.advance(9);
    expect(readBoth()).toEqual(['old', 'old']);
    leader.env.clock.advance(1);
    expect(readBoth()).toEqual([WAITS, WAITS]);
    leader.change({ nowMs: NOW_MS + 10, maxVersion: timestampOf(NOW_MS + 10) });
    expect(readBoth()).toEqual(['-', '-']);
  });
});

describe.each([
  ['a get', (version: number) => get(snapshotAt(version)), '-', 'new'],
  ['a scan', (version: number) => scan(snapshotAt(version)), '-', 'new'],
  ['the validation of a key', (version: number) => validate(version), 'valid', 'changed'],
  ['the validation of a range', (version: number) => validate(version, { rows: RANGE }), 'valid', 'changed'],
])('%s at a timestamp', (_, callAt, before, after) => {
  const id = transactionOf(TS + 10, 'c');

  it('meets a lock from its startTs on, also during a heartbeat, and waits for the entry that removes it', async () => {
    await using leader = await openLeader();
    const { queue, read, send, confirm } = queueOf(leader);
    leader.lock(TS + 11, id, 'c');
    await leader.apply();
    expect([TS + 9, TS + 10].map(callAt).map(read)).toEqual([before, LOCKED]);
    leader.propose(TS + 12, (context) => heartbeat(context, stepOf(id)));
    expect(read(callAt(TS + 20))).toBe(LOCKED);
    leader.propose(TS + 21, (context) => commit(context, stepOf(id, TS + 20)));
    const waiting = send(callAt(TS + 20));
    confirm();
    expect(waiting.answer).toBe(WAITS);
    await leader.apply();
    queue.answer();
    expect(waiting.answer).toBe(after);
  });

  it('waits for a write in flight from its version on', async () => {
    await using leader = await openLeader();
    const { queue, read, send, confirm } = queueOf(leader);
    leader.write(TS + 10, put('c', 'new'));
    expect(read(callAt(TS + 9))).toBe(before);
    const waiting = send(callAt(TS + 10));
    confirm();
    queue.answer();
    expect(waiting.answer).toBe(WAITS);
    await leader.apply();
    queue.answer();
    expect(waiting.answer).toBe(after);
  });

  it('makes all later writes get higher versions', async () => {
    await using leader = await openLeader();
    expect(queueOf(leader).read(callAt(TS + 50))).toBe(before);
    expect(leader.order.next(leader.region, true).version).toBe(TS + 51);
  });

  it('is refused in the refused interval, and above the timestamps that PD has issued', async () => {
    await using leader = await openLeader();
    leader.order.refused = { from: TS + 10, to: TS + 20 };
    const answers = [TS + 9, TS + 10, TS + 19, TS + 20, ISSUED, ISSUED + 1].map(callAt).map(queueOf(leader).read);
    expect(answers).toEqual([before, 'NOKV_CONFLICT', 'NOKV_CONFLICT', before, before, 'NOKV_CONFLICT']);
  });

  it('waits until a new leader has received a timestamp from PD', async () => {
    await using leader = await openLeader();
    const { read, calls } = queueOf(leader);
    leader.order.reset(leader.region);
    expect(read(callAt(TS + 5))).toBe(WAITS);
    expect(calls.wantTimestamp).toHaveBeenCalledOnce();
  });
});

describe('a snapshot', () => {
  it.each([
    [0, 'NOKV_CONFLICT'],
    [1, 'NOKV_CHANGED'],
  ])('with the region id %i is refused below the safe point', async (regionId, code) => {
    await using leader = await openLeader();
    leader.change({ safePoint: TS });
    expect([TS - 1, TS].map((version) => queueOf(leader).read(get(snapshotAt(version, regionId))))).toEqual([
      code,
      '-',
    ]);
  });

  it('of another region is valid only up to the version at which this region inherited its keys', async () => {
    await using leader = await openLeader();
    leader.change({ parents: [{ regionId: 7, version: TS - 1 }] });
    const snapshots = [snapshotAt(TS - 1, 7), snapshotAt(TS, 7), snapshotAt(TS - 1, 8)];
    expect(snapshots.map(get).map(queueOf(leader).read)).toEqual(['-', 'NOKV_CHANGED', 'NOKV_CHANGED']);
  });

  it.each([get, scan])(
    'of the region is refused for a row that was locked then, and committed later (%#)',
    async (callAt) => {
      await using leader = await openLeader();
      const id = transactionOf(TS + 1, 'c');
      leader.lock(TS + 10, id, 'c');
      leader.propose(TS + 21, (context) => commit(context, stepOf(id, TS + 20)));
      await leader.apply();
      const answers = [9, 10, 19, 20].map((n) => queueOf(leader).read(callAt(snapshotAt(TS + n, 1))));
      expect(answers).toEqual(['-', 'NOKV_CHANGED', 'NOKV_CHANGED', 'new']);
    },
  );
});

describe('the page of a scan', () => {
  it.each([
    ['forward', { rowsMax: 1 }, 'bc'],
    ['reverse', { rowsMax: 1, isReverse: true }, 'fg'],
    ['complete', {}, 'bcdefg'],
    ['complete reverse', { isReverse: true }, 'bcdefg'],
  ])('meets exactly the locks up to its last row: %s', async (_, fields, met) => {
    await using leader = await openLeader();
    leader.write(TS + 1, put('c', 'old'), put('f', 'old'));
    let [found, version] = ['', TS + 1];
    for (const key of 'abcdefgh') {
      const id = transactionOf(++version, key);
      leader.lock(++version, id, key);
      await leader.apply();
      if (queueOf(leader).read(scan(snapshotAt(ISSUED), fields)) === LOCKED) found += key;
      leader.propose(++version, (context) => commit(context, stepOf(id, 0)));
    }
    expect(found).toBe(met);
  });

  it('moves from the newest state to a timestamp if a later page would meet a lock', async () => {
    await using leader = await openLeader();
    const { read, calls } = queueOf(leader);
    leader.write(TS + 1, put('c', 'old'), put('f', 'old'));
    leader.lock(TS + 3, transactionOf(TS + 2, 'g'), 'g');
    await leader.apply();
    expect([read(scan()), read(scan(undefined, { rowsMax: 1 }))]).toEqual([LOCKED, WAITS]);
    await leader.env.clock.nextTurn();
    expect(calls.retry.mock.calls[0]?.[0].request.call).toMatchObject({ at: snapshotAt(ISSUED) });
  });
});

describe.each([KEY, RANGE])('the validation of a read (%#)', (rows) => {
  it('ignores the locks of its own transaction', async () => {
    await using leader = await openLeader();
    leader.lock(TS + 11, transactionOf(TS + 10, 'c'), 'c');
    await leader.apply();
    const calls = [TS + 10, TS + 9].map((startTs) => validate(TS + 20, { rows }, startTs));
    expect(calls.map(queueOf(leader).read)).toEqual(['valid', LOCKED]);
  });

  it('fails after a later write, below the safe point, in the refused interval and at the expiry time', async () => {
    await using leader = await openLeader();
    const check = (since: number, expiresAt = 0): string =>
      queueOf(leader).read(validate(TS + 50, { rows, since, expiresAt }, TS + 40));
    leader.write(TS + 5, put('c', 'old'));
    await leader.apply();
    expect([check(TS + 4), check(TS + 5)]).toEqual(['changed', 'valid']);
    leader.change({ safePoint: TS + 10 });
    expect([check(TS + 9), check(TS + 10)]).toEqual(['changed', 'valid']);
    leader.order.refused = { from: TS + 15, to: TS + 20 };
    expect([check(TS + 19), check(TS + 20)]).toEqual(['changed', 'valid']);
    expect([check(TS + 20, NOW_MS), check(TS + 20, NOW_MS + 1)]).toEqual(['changed', 'valid']);
  });
});

describe('a stale read', () => {
  it('waits on the leader until the replicated time has passed its time', async () => {
    await using leader = await openLeader();
    leader.order.observe(lastTimestampOf(NOW_MS));
    const answers = [-1, 0, 1].map((ms) => queueOf(leader).read(get(asOf(NOW_MS + ms))));
    expect(answers).toEqual(['-', WAITS, 'NOKV_INVALID']);
  });

  it('is served only if no later write can get a version within its snapshot', async () => {
    await using leader = await openLeader();
    const [call, closed] = [get(asOf(NOW_MS + 5)), lastTimestampOf(NOW_MS + 5)];
    leader.env.clock.advance(10);
    const answers = [closed - 1, closed].map((maxVersion) => {
      leader.change({ nowMs: NOW_MS + 10, maxVersion });
      const { read, readOnFollower } = queueOf(leader);
      return [read(call), readOnFollower(call)];
    });
    expect(answers).toEqual([
      [WAITS, 'declined'],
      ['-', '-'],
    ]);
  });

  it.each([
    ['has not passed its time', { nowMs: NOW_MS - 1 }],
    ['is a merge source', { dependsOn: { regionId: 2, version: 4, index: 21 } }],
    ['lacks its key', { end: utf8('c') }],
    ['had no timestamps from PD then', { refused: { from: TS - 1, to: TS } }],
  ])('is declined by a follower whose region %s', async (_, fields) => {
    await using leader = await openLeader();
    const read = (): string => queueOf(leader).readOnFollower(get(asOf(NOW_MS - 1)));
    expect(read()).toBe('-');
    leader.change(fields);
    expect(read()).toBe('declined');
  });
});
