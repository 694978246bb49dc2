/** Idle regions hibernate, and wake up at once when a request arrives or a store dies. */

import { describe, expect, it, vi } from 'vitest';
import type { Peer } from '../../../../src/cluster/raftstore/peer.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { MSG_PRE_VOTE_RESP } from '../../../../src/raft/core/index.js';
import { MSG_PRE_VOTE } from '../../../../src/raft/core/messages.js';
import { utf8 } from '../../../support/utf8.js';
import { IDS, TICK_MS } from '../store-group.js';
import { TwoRegions } from '../two-regions.js';

const REST_TICKS = 20;

function peersOf(two: TwoRegions, regionId: number): Peer[] {
  return [...two.group.stores.values()].flatMap(({ store }) =>
    [...store.peers].filter((peer) => peer.regionId === regionId),
  );
}

const hibernatingIn = (two: TwoRegions, regionId: number): number =>
  peersOf(two, regionId).filter(({ hibernateUntilMs: restUntilMs }) => restUntilMs > 0).length;

const appliedIn = (two: TwoRegions, regionId: number): ReadonlySet<number> =>
  new Set(peersOf(two, regionId).map(({ region }) => region.applied));

/** A store that follows in the first region. */
const followerOf = async (two: TwoRegions): Promise<number> => ((await two.leaderOf(1)) % IDS.length) + 1;

async function rested(seed: number): Promise<TwoRegions> {
  const two = await new TwoRegions(seed, { hibernateTicks: REST_TICKS }).start();
  await two.write('a', '1');
  await two.write('z', '1');
  await two.group.until(() => hibernatingIn(two, 1) === 3 && hibernatingIn(two, 2) === 3);
  return two;
}

describe('an idle region', () => {
  it('sends no messages for minutes, and keeps its leader', async () => {
    await using two = await rested(1);
    const terms = peersOf(two, 1).map(({ term }) => term);
    let raftMessages = 0;
    two.group.isLost = (note) => {
      if (note.kind === 'raft') raftMessages++;
      return false;
    };
    await two.group.pass(180_000);
    expect(raftMessages).toBe(0);
    expect(hibernatingIn(two, 1)).toBe(3);
    expect(peersOf(two, 1).map(({ term }) => term)).toEqual(terms);
    expect([await two.read('a'), await two.write('a', '2'), await two.read('a')]).toEqual([...['1', 'done', '2']]);
    expect(hibernatingIn(two, 1)).toBe(0);
    expect(hibernatingIn(two, 2)).toBe(3);
  });

  it.each(['dies', 'is cut off'])('elects a new leader if the store of its leader %s', async (how) => {
    await using two = await rested(2);
    const leader = two.group.leader(1)?.store.options.storeId ?? 0;
    if (how === 'dies') two.group.kill(leader);
    else two.group.cutOff.add(leader);
    const isLed = (): boolean =>
      peersOf(two, 1).some((peer) => peer.isLeader && peer.storeOf(peer.region.peerId) !== leader);
    await two.group.until(isLed, 30);
    two.group.cutOff.clear();
    if (how === 'dies') await two.group.start(leader);
    // The old leader refuses writes once it learns of the new term.
    await two.group.until(() => peersOf(two, 1).filter(({ isLeader }) => isLeader).length === 1);
    expect(await two.write('a', '2')).toBe('done');
    await two.group.until(() => hibernatingIn(two, 1) === 3);
  });

  it('hibernates without a disconnected follower, and brings it up to date when it returns', async () => {
    await using two = await new TwoRegions(3, { hibernateTicks: REST_TICKS }).start();
    await two.write('a', '0');
    const away = IDS.find((id) => two.group.leader(1)?.store.options.storeId !== id) ?? 1;
    two.group.cutOff.add(away);
    await two.write('a', '1');
    await two.group.pass(10 * REST_TICKS * TICK_MS);
    expect(hibernatingIn(two, 1)).toBe(2);
    two.group.cutOff.clear();
    await two.group.until(() => hibernatingIn(two, 1) === 3 && appliedIn(two, 1).size === 1, 60);
  });

  it('does not hibernate while a connected follower lags', async () => {
    await using two = await rested(4);
    const deaf = await followerOf(two);
    two.group.isLost = (_, to) => to === deaf;
    await two.write('a', '2');
    await two.group.pass(10 * REST_TICKS * TICK_MS);
    expect(hibernatingIn(two, 1)).toBe(0);
  });

  it('lets a follower hibernate that is still applying the last entry', async () => {
    await using two = await rested(5);
    const slow = await followerOf(two);
    const { db } = two.group.stores.get(slow)!.db;
    let resume = (): void => undefined;
    const stall = new Promise<void>((resolve) => (resume = resolve));
    const commit = db.commit.bind(db);
    vi.spyOn(db, 'commit').mockImplementation((...all) => stall.then(() => commit(...all)));
    let preVotes = 0;
    two.group.isLost = (note) => {
      if (note.kind === 'raft' && note.envelope.message.type === MSG_PRE_VOTE) preVotes++;
      return false;
    };
    await two.write('a', '2');
    await two.group.pass(3 * REST_TICKS * TICK_MS);
    const indexes = appliedIn(two, 1).size;
    resume();
    await two.group.pass(REST_TICKS * TICK_MS);
    expect([indexes, appliedIn(two, 1).size]).toEqual([2, 1]);
    expect([preVotes, hibernatingIn(two, 1)]).toEqual([0, 3]);
  });

  it('counts the silence of its leader towards the election timeout', async () => {
    await using two = await rested(6);
    const leader = await two.leaderOf(1);
    const followers = peersOf(two, 1).filter(({ isLeader }) => !isLeader);
    // The connections stay open, as after a power loss. Without any messages, neither follower can influence the other.
    two.group.isLost = () => true;
    // The longest election timeout has 11 ticks.
    await two.group.pass(11 * TICK_MS);
    expect(followers.map((peer) => peer.storeOf(peer.leader) === leader)).toEqual([false, false]);
  });
});

describe('a follower of a hibernating leader', () => {
  it.each([1, 2])('wakes the leader and does not campaign, if %i of them wake', async (count) => {
    await using two = await rested(7);
    const peers = peersOf(two, 1);
    const terms = peers.map(({ term }) => term);
    let preVotes = 0;
    two.group.isLost = (note) => {
      if (note.kind === 'raft' && note.envelope.message.type === MSG_PRE_VOTE) preVotes++;
      return false;
    };
    for (const peer of peers.filter(({ isLeader }) => !isLeader).slice(0, count)) peer.wake();
    await two.group.pass(3 * REST_TICKS * TICK_MS);
    expect([preVotes, hibernatingIn(two, 1)]).toEqual([0, 3]);
    expect(peers.map(({ term }) => term)).toEqual(terms);
  });

  it('gets a heartbeat without waiting for a tick of the leader', async () => {
    await using two = await rested(7);
    const follower = peersOf(two, 1).find(({ isLeader }) => !isLeader)!;
    const leader = peersOf(two, 1).find(({ isLeader }) => isLeader)!;
    vi.spyOn(leader, 'tick').mockReturnValue();
    follower.wake();
    follower.node.setElectionElapsed(4);
    await two.group.pass(TICK_MS);
    expect(follower.node.electionElapsed).toBe(0);
  });

  it('tries to wake a silent leader only a few times, even if it cannot campaign', async () => {
    await using two = await rested(8);
    const leader = await two.leaderOf(1);
    for (const peer of peersOf(two, 1).filter(({ isLeader }) => !isLeader)) {
      const tick = peer.tick.bind(peer);
      vi.spyOn(peer, 'tick').mockImplementation(() => {
        tick(Infinity);
      });
    }
    let attempts = 0;
    two.group.isLost = (note, to) => {
      const isToLeader = note.kind === 'raft' && note.envelope.regionId === 1 && to === leader;
      if (isToLeader && note.envelope.message.type === MSG_PRE_VOTE_RESP) attempts++;
      return true;
    };
    await two.group.pass(100 * TICK_MS);
    // Each follower wakes after 6 ticks, and tries at every second tick until the 12th.
    expect(attempts).toBe(2 * 4);
  });

  it('serves a stale read without waking', async () => {
    await using two = await rested(9);
    const timeMs = peersOf(two, 1)[0]!.region.nowMs + 1;
    await two.write('a', '2');
    await two.group.until(() => hibernatingIn(two, 1) === 3);
    const follower = two.group.stores.get(await followerOf(two))!;
    const { result } = await two.group.ask(follower, {
      kind: 'get',
      family: FAMILY_DEFAULT,
      keys: [utf8('a')],
      bytesMax: 100,
      at: { version: 0, timeMs, regionId: 1 },
    });
    expect([result?.kind, hibernatingIn(two, 1)]).toEqual(['get', 3]);
  });
});

describe('a hibernating leader with a watcher', () => {
  /** Starts a long poll at the leader of the first region. `code` is set when the leader answers it. */
  async function watched(seed: number): Promise<[TwoRegions, number, { code?: string }]> {
    const two = await rested(seed);
    const opened = two.group.leader(1)!;
    const after = { version: peersOf(two, 1)[0]!.region.maxVersion, key: undefined };
    const range = { family: FAMILY_DEFAULT, start: undefined, end: utf8('m') };
    const limits = { sinceMs: 0, upTo: 0, waitMs: 600_000, bytesMax: 100 };
    const call = { kind: 'changes', ...range, after, ...limits } as const;
    const poll: { code?: string } = {};
    void two.group.ask(opened, call, undefined, 600_000, 0, 1).then(({ failure }) => {
      poll.code = failure?.code ?? '';
    });
    return [two, opened.store.options.storeId, poll];
  }

  it('steps down soon after it has lost its followers', async () => {
    const [started, leader, poll] = await watched(10);
    await using two = started;
    two.group.cutOff.add(leader);
    await two.group.pass(3_000 + 2 * 6 * TICK_MS);
    expect(poll.code).toBe('NOKV_NOT_LEADER');
  });

  it('steps down if it still hears the other stores, but no message of its successor', async () => {
    const [started, leader, poll] = await watched(11);
    await using two = started;
    two.group.isLost = (note, to) => note.kind === (to === leader ? 'raft' : 'hibernate');
    await two.group.pass(21_000 + 2 * 6 * TICK_MS);
    expect(poll.code).toBe('NOKV_NOT_LEADER');
  });

  it('keeps its term and mostly hibernates while one follower is away', async () => {
    const [started, , poll] = await watched(12);
    await using two = started;
    const leader = peersOf(two, 1).find(({ isLeader }) => isLeader)!;
    const { term } = leader;
    const tick = vi.spyOn(leader, 'tick');
    two.group.cutOff.add(await followerOf(two));
    await two.group.pass(60_000);
    expect([poll.code, leader.isLeader, leader.term]).toEqual([undefined, true, term]);
    // The leader wakes once for the silence, and then every 20 seconds.
    expect(tick.mock.calls.length).toBeLessThanOrEqual(4 * REST_TICKS);
  });
});
