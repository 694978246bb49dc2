/**
 * Leader transfer. There are four triggers:
 *
 * - An operator or PD sends a `lead` command that names a store (`transferLeader`).
 * - A configuration change is about to replace the leader's own replica (conf-change.ts).
 * - The store is shutting down (`drainLeaders`). Each of its leaders then picks its most up-to-date follower.
 * - The leader has a follower that is fitter to lead (handover.ts).
 *
 * The Raft core does the rest, and no log entry is involved. The leader stops accepting proposals, brings the target up
 * to date, and tells it to campaign at once. If the target has not won after an election timeout, the leader abandons
 * the transfer and resumes its work.
 */

import type { Clock } from '../../../base/env.js';
import { Poller } from '../../../base/time/poll.js';
import type { Fitness } from '../fitness/fitness.js';
import { describeHandicap, rankOf } from '../fitness/handicaps.js';
import type { Peer, RaftTimes } from '../peer.js';
import { refused, type Reply } from '../responses.js';

const POLL_MS = 10;

/**
 * Starts the transfer to the voter on a store. Returns the refusal if that store has no voter, or would hand the
 * leadership back.
 */
export function transferLeader(leader: Peer, storeId: number, fitness: Fitness): Reply | undefined {
  const { confState, stores, peerId } = leader.region;
  const target = confState.voters.find((id) => stores.get(id) === storeId);
  if (target === undefined) {
    const voters = confState.voters.map((id) => stores.get(id)).join(', ');
    const message = `Cannot transfer the leadership: store ${storeId} has no voter; the voters are on stores ${voters}`;
    return refused('NOKV_INVALID', message);
  }
  const handicap = fitness.handicapOf(storeId, leader.regionId) ?? 0;
  const own = fitness.ownHandicap(leader.regionId);
  if (rankOf(handicap) > rankOf(own)) {
    const message = `Cannot transfer the leadership: store ${storeId} ${describeHandicap(handicap & ~own, leader.regionId)}`;
    return refused('NOKV_BUSY', message, {
      hint: 'Check the store with: nokv doctor --cluster',
      isRetryable: true,
    });
  }
  leader.callRaft(() => {
    if (target !== peerId) leader.node.transferLeader(target);
  });
  return undefined;
}

export interface DrainLeadersHost {
  readonly clock: Clock;
  readonly times: RaftTimes;
  /** Returns the leaders on this store that are connected to at least one other replica. */
  leading(): readonly Peer[];
  /** Schedules an iteration of the Raft loop for these peers. */
  wake(peers: readonly Peer[]): void;
}

/**
 * Moves all leaders away before a shutdown, so that their regions need not wait for an election timeout. Resolves when
 * no leader with a possible successor is left, and at the latest after one election timeout.
 */
export async function drainLeaders({ clock, times, leading, wake }: DrainLeadersHost): Promise<void> {
  const timeoutMs = times.tickMs * times.electionTicks;
  const poller = new Poller(clock, { timeoutMs, delayMs: POLL_MS });
  for (; !poller.isOver; await poller.sleep()) {
    const peers = leading();
    if (peers.length === 0) return;
    for (const peer of peers) peer.giveUpLeadership();
    wake(peers);
  }
}
