/**
 * Tracks which followers answer the Raft messages of the leaders on this store. An open connection proves nothing: a store that restarted
 * with an empty disk is connected, and drops every message for its former replicas.
 *
 * Silence is counted in ticks during which the leader was awake, because a hibernating leader sends nothing that a follower could answer.
 */
import { type Message, MSG_APP_RESP, MSG_HEARTBEAT_RESP } from '../../raft/core/index.js';
import type { Peer } from '../peer.js';

/** A follower is silent when it has not answered for this many election timeouts. */
export const SILENT_ELECTIONS = 2;

interface Activity {
  readonly term: number;
  /** Ticks of this term during which the leader was awake. */
  ticks: number;
  /** The value of `ticks` at the last answer, by peer id. */
  readonly answeredAt: Map<number, number>;
}

export class FollowerActivity {
  readonly #silentTicks: number;
  readonly #byLeader = new WeakMap<Peer, Activity>();

  constructor(electionTicks: number) {
    this.#silentTicks = SILENT_ELECTIONS * electionTicks;
  }

  /** The store calls this for each leader at every tick. */
  tick(leader: Peer): void {
    if (leader.hibernateUntilMs === 0) this.#activityOf(leader).ticks++;
  }

  /** The store calls this for each Raft message that `peer` receives. */
  receive(peer: Peer, { type, from }: Message): void {
    if (!peer.isLeader || (type !== MSG_APP_RESP && type !== MSG_HEARTBEAT_RESP)) return;
    const { answeredAt, ticks } = this.#activityOf(peer);
    answeredAt.set(from, ticks);
    if (answeredAt.size <= peer.region.stores.size) return;
    for (const id of answeredAt.keys()) if (!peer.region.stores.has(id)) answeredAt.delete(id);
  }

  /** True if the follower has ignored the leader for a while. At the start of a term no follower is silent yet. */
  isSilent(leader: Peer, peerId: number): boolean {
    if (peerId === leader.region.peerId) return false;
    const { answeredAt, ticks } = this.#activityOf(leader);
    return ticks - (answeredAt.get(peerId) ?? 0) >= this.#silentTicks;
  }

  #activityOf(leader: Peer): Activity {
    const known = this.#byLeader.get(leader);
    if (known?.term === leader.term) return known;
    const activity = { term: leader.term, ticks: 0, answeredAt: new Map<number, number>() };
    this.#byLeader.set(leader, activity);
    return activity;
  }
}
