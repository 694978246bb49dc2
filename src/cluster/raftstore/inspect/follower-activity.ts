/**
 * Tracks which followers answer the Raft messages of the leaders on this store. An open connection proves nothing: a
 * store that restarted with an empty disk is connected, and drops every message for its former replicas.
 *
 * Silence is counted in ticks during which the leader was awake, because a hibernating leader sends nothing that a
 * follower could answer.
 */

import type { Clock } from '../../../base/env.js';
import { type Message, MSG_APP_RESP, MSG_HEARTBEAT_RESP } from '../../../raft/core/index.js';
import type { Peer } from '../peer.js';

/** A follower is silent when it has not answered for this many election timeouts. */
export const SILENT_ELECTIONS = 2;

interface Activity {
  readonly term: number;
  /** Ticks of this term during which the leader was awake. */
  ticks: number;
  /** The last answer of each follower, by peer id. */
  readonly answers: Map<number, Answer>;
}

/** The value of `Activity.ticks` and the monotonic time at which an answer arrived. */
interface Answer {
  ticks: number;
  ms: number;
}

export class FollowerActivity {
  readonly #clock: Clock;
  readonly #silentTicks: number;
  readonly #byLeader = new WeakMap<Peer, Activity>();

  constructor(clock: Clock, electionTicks: number) {
    this.#clock = clock;
    this.#silentTicks = SILENT_ELECTIONS * electionTicks;
  }

  /** The store calls this for each leader at every tick. */
  tick(leader: Peer): void {
    if (leader.hibernateUntilMs === 0) this.#activityOf(leader).ticks++;
  }

  /** The store calls this for each Raft message that `peer` receives. */
  receive(peer: Peer, { type, from }: Message): void {
    if (!peer.isLeader || (type !== MSG_APP_RESP && type !== MSG_HEARTBEAT_RESP)) return;
    const { answers, ticks } = this.#activityOf(peer);
    let answer = answers.get(from);
    if (answer === undefined) answers.set(from, (answer = { ticks: 0, ms: 0 }));
    answer.ticks = ticks;
    answer.ms = this.#clock.monotonicMs();
    if (answers.size <= peer.region.stores.size) return;
    for (const id of answers.keys()) if (!peer.region.stores.has(id)) answers.delete(id);
  }

  /** True if the leader and the voters that have answered it since this monotonic time are a majority. */
  hasQuorumSince(leader: Peer, sinceMs: number): boolean {
    const { confState, peerId } = leader.region;
    const { answers } = this.#activityOf(leader);
    const answering = confState.voters.filter((id) => id === peerId || (answers.get(id)?.ms ?? -Infinity) >= sinceMs);
    return 2 * answering.length > confState.voters.length;
  }

  /** True if the follower has ignored the leader for a while. At the start of a term no follower is silent yet. */
  isSilent(leader: Peer, peerId: number): boolean {
    if (peerId === leader.region.peerId) return false;
    const { answers, ticks } = this.#activityOf(leader);
    return ticks - (answers.get(peerId)?.ticks ?? 0) >= this.#silentTicks;
  }

  #activityOf(leader: Peer): Activity {
    const known = this.#byLeader.get(leader);
    if (known?.term === leader.term) return known;
    const activity = { term: leader.term, ticks: 0, answers: new Map<number, Answer>() };
    this.#byLeader.set(leader, activity);
    return activity;
  }
}
