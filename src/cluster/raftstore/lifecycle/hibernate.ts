/**
 * Hibernation: the peers of an idle region take no ticks and send no heartbeats, so that a store can hold very many
 * regions.
 *
 * 1. A leader hibernates when it has been idle for a while and its followers have caught up. On a store with many
 *    replicas, that while is a few ticks. The leader sends each follower a hibernate message with its term and last
 *    index, and repeats that message every 20 s.
 * 2. A follower hibernates if it has the same term, and its log is committed and ends at that index. It may still be
 *    applying the log.
 * 3. In place of per-region heartbeats, the leader's store sends one keepalive message per heartbeat interval to each
 *    follower's store. A follower's election timeout runs from the last message of that store, so hibernation does not
 *    delay a failover.
 * 4. A Raft message or a request wakes a peer, except for a stale read that a follower serves.
 *    A follower also wakes if the leader's store falls silent, or if the hibernate message is not repeated.
 *    Its leader may still hibernate, so a follower that misses a heartbeat wakes the leader.
 *    It then hears from its leader within an election timeout, or starts an election.
 * 5. A leader does not wait for a minority of followers whose stores are disconnected. When such a store returns, the
 *    leaders wake a few at a time. Each first sends its hibernate message, so that a follower that knows no leader
 *    waits for its turn and does not campaign.
 * 6. The safe point advances without waking the region. For that, followers confirm their store's floor
 *    (txn/safe-point-floor.ts).
 * 7. The poll of a watcher wakes no leader, and a deposed leader that hibernates would answer "no changes" for ever. A
 *    leader with watchers therefore hibernates only if a majority has answered it within the last 20 s, and since the
 *    store of any follower fell silent. Otherwise it stays awake until a majority answers, or until Raft's quorum check
 *    makes it step down.
 */

import type { Env } from '../../../base/env.js';
import { Message, MSG_PRE_VOTE_RESP } from '../../../raft/core/index.js';
import type { HibernateMessage } from '../../rpc/messages/peer.js';
import type { Transport } from '../../rpc/services.js';
import type { Peer, RaftTimes } from '../peer.js';
import type { SafePointFloor } from '../txn/safe-point-floor.js';

/** The interval at which a leader repeats its hibernate message. */
const REPEAT_MS = 20_000;
/** A follower wakes if the hibernate message is not repeated within this time. */
const HIBERNATE_MS_MAX = 65_000;
/**
 * A follower that knows no leader waits this long for its turn. It is less than REPEAT_MS, so that repeats cannot
 * prolong the wait.
 */
const TURN_MS_MAX = 15_000;
/**
 * A store counts as silent after this time without a message. Even an idle one reports its fitness every second
 * (fitness/fitness.ts).
 */
const STORE_SILENCE_MS = 2_500;
/** If an idle leader cannot hibernate yet, it is checked again after this many ticks. */
const RECHECK_TICKS = 10;
/**
 * On a store with more replicas than this, heartbeats would cost more than the requests, so leaders hibernate after
 * SHORT_IDLE_TICKS.
 */
const FEW_REPLICAS = 32;
/** One tick sends the commit index, and the followers have applied it by their next tick. */
const SHORT_IDLE_TICKS = 3;
/** The leaders that wake per tick for the stores that have returned. */
const WAKES_PER_TICK = 32;

export interface HibernationHost {
  readonly env: Pick<Env, 'clock' | 'simulation'>;
  readonly times: RaftTimes;
  readonly floor: SafePointFloor;
  readonly activity: {
    isSilent(leader: Peer, peerId: number): boolean;
    hasQuorumSince(leader: Peer, sinceMs: number): boolean;
  };
  readonly peers: ReadonlyMap<number, Peer>;
  readonly transport: Pick<Transport, 'send' | 'isConnected'>;
  sendRaftMessage(peer: Peer, message: Message): void;
}

export class Hibernation {
  readonly #host: HibernationHost;
  readonly #fewReplicas: number;
  /** The value of `#ticks` at the last message from each store. */
  readonly #lastMessageTicks = new Map<number, number>();
  /** The stores with hibernating followers of local leaders. They get the next keepalive. */
  #followerStores = new Set<number>();
  /** The disconnected stores on which hibernating leaders have followers. */
  readonly #absentStores = new Set<number>();
  /** The leaders that have yet to wake for a store that has returned, in the order of their turns. */
  readonly #leadersToWake = new Set<Peer>();
  /** The value of `#ticks` at which each follower last tried to wake its leader. */
  readonly #lastWakeUpTicks = new WeakMap<Peer, number>();
  #ticks = 0;
  /** The monotonic time of the current tick. */
  #nowMs = 0;
  /** True during a tick that has sent the keepalives. `shouldSkipTick` then rebuilds `#followerStores`. */
  #isKeepaliveTick = false;
  /** The store's floor at the current tick, and whether it has risen since the previous one. */
  #floor = 0;
  #isFloorNew = false;

  constructor(host: HibernationHost) {
    this.#host = host;
    this.#fewReplicas = host.env.simulation?.knob('fewReplicas', FEW_REPLICAS) ?? FEW_REPLICAS;
  }

  /** Records that a message has arrived from a store. */
  recordMessageFrom(storeId: number): void {
    this.#lastMessageTicks.set(storeId, this.#ticks);
  }

  /** Handles a hibernate message. A keepalive has region id 0, and so no peer. */
  receive(fromStore: number, payload: HibernateMessage, peer: Peer | undefined): void {
    if (peer === undefined || payload.term < peer.term) return;
    if (payload.floor !== undefined) {
      if (peer.isLeader && peer.term === payload.term) this.#host.floor.confirm(peer, fromStore, payload);
      return;
    }
    if (peer.isLeader || peer.requests.needsTicks) return;
    const nowMs = this.#host.env.clock.monotonicMs();
    if (peer.leader === 0) {
      const isFromPeer = [...peer.region.stores.values()].includes(fromStore);
      if (isFromPeer) peer.hibernateUntil(nowMs + TURN_MS_MAX, fromStore);
      return;
    }
    const isFromLeader = peer.term === payload.term && peer.storeOf(peer.leader) === fromStore;
    if (!isFromLeader || !peer.hasCommittedAllUpTo(payload.index)) return;
    peer.hibernateUntil(nowMs + HIBERNATE_MS_MAX, fromStore);
    this.#confirmFloor(peer);
  }

  /** Sends the store's floor to the leader of a hibernating follower, unless the region has recorded it. */
  #confirmFloor(follower: Peer): void {
    const { floor, transport } = this.#host;
    const { regionId, term, region, leader } = follower;
    if (leader === 0 || !floor.isAbove(region) || !follower.hasAllUpTo(region.applied)) return;
    const payload = { regionId, term, index: region.applied, floor: floor.value };
    transport.send(follower.storeOf(leader), { kind: 'hibernate', payload });
  }

  /**
   * Wakes leaders for the stores that have returned, and sends the keepalives when they are due. Call it before ticking
   * the peers.
   */
  tick(): void {
    const { env, transport, times, floor } = this.#host;
    this.#nowMs = env.clock.monotonicMs();
    this.#isFloorNew = floor.value > this.#floor;
    this.#floor = floor.value;
    this.#trackAbsentStores();
    this.#wakeNextLeaders();
    this.#isKeepaliveTick = ++this.#ticks % times.heartbeatTicks === 0;
    if (!this.#isKeepaliveTick) return;
    const payload = { regionId: 0, term: 0, index: 0 };
    for (const storeId of this.#followerStores) transport.send(storeId, { kind: 'hibernate', payload });
    this.#followerStores = new Set();
  }

  #trackAbsentStores(): void {
    const { transport, peers } = this.#host;
    for (const storeId of this.#followerStores) if (!transport.isConnected(storeId)) this.#absentStores.add(storeId);
    for (const storeId of this.#absentStores) {
      if (!transport.isConnected(storeId)) continue;
      this.#absentStores.delete(storeId);
      for (const peer of peers.values()) {
        if (!peer.isLeader || ![...peer.region.stores.values()].includes(storeId)) continue;
        this.#leadersToWake.add(peer);
        if (peer.hibernateUntilMs > 0) this.#announce(peer, storeId);
      }
    }
  }

  #wakeNextLeaders(): void {
    let left = WAKES_PER_TICK;
    for (const peer of this.#leadersToWake) {
      if (left-- === 0) return;
      this.#leadersToWake.delete(peer);
      if (peer.isLeader) peer.wake();
    }
  }

  /** Returns true if the peer hibernates during this tick. Starts, renews or ends its hibernation as needed. */
  shouldSkipTick(peer: Peer): boolean {
    if (!peer.isLeader) return peer.hibernateUntilMs > 0 && this.#staysAsleep(peer);
    if (peer.hibernateUntilMs === 0 && !this.#mayHibernate(peer)) return false;
    const isAnnounced = this.#nowMs < peer.hibernateUntilMs;
    if (isAnnounced && !this.#isKeepaliveTick) return true;
    if (peer.changes.count > 0 && this.#mayBeDeposed(peer)) {
      peer.wake();
      return false;
    }
    const { region } = peer;
    for (const [peerId, storeId] of region.stores) {
      if (peerId === region.peerId) continue;
      this.#followerStores.add(storeId);
      if (!isAnnounced) this.#announce(peer, storeId);
    }
    if (!isAnnounced) peer.hibernateUntil(this.#nowMs + REPEAT_MS);
    return true;
  }

  /**
   * Implements rule 7. It is not enough to hear the stores of a majority: they may have elected another leader during a
   * gap that was too short to count as silence, and they do not answer the hibernate messages of an earlier term.
   */
  #mayBeDeposed(leader: Peer): boolean {
    const { activity, times } = this.#host;
    const { stores, peerId } = leader.region;
    let doubtedSinceMs = this.#nowMs - REPEAT_MS;
    for (const [id, storeId] of stores) {
      if (id === peerId) continue;
      const quietMs = (this.#ticks - (this.#lastMessageTicks.get(storeId) ?? 0)) * times.tickMs;
      const silentMs = quietMs - STORE_SILENCE_MS;
      if (silentMs >= 0) doubtedSinceMs = Math.max(doubtedSinceMs, this.#nowMs - silentMs);
    }
    return !activity.hasQuorumSince(leader, doubtedSinceMs);
  }

  /**
   * Wakes the leader of an awake follower that has missed a heartbeat, before the follower campaigns against a healthy
   * leader. Call it before the peer's tick. The follower tries once per heartbeat interval, until the longest election
   * timeout is over.
   *
   * The message is a rejected pre-vote, which wakes a leader of any release and which its Raft core ignores. A
   * heartbeat response would not wake the leader. An append response would count as an answer, and could end the
   * probing of the follower at a wrong index. A former leader that is a pre-candidate in the same term counts the
   * message as a rejection, which may cost it one round.
   */
  wakeSilentLeader(peer: Peer): void {
    if (peer.isLeader || peer.leader === 0 || peer.problem !== '') return;
    const { heartbeatTicks, electionTicks } = this.#host.times;
    const silentTicks = peer.node.electionElapsed;
    if (silentTicks < heartbeatTicks || silentTicks >= 2 * electionTicks) return;
    if (this.#ticks - (this.#lastWakeUpTicks.get(peer) ?? -Infinity) < heartbeatTicks) return;
    this.#lastWakeUpTicks.set(peer, this.#ticks);
    const message = new Message(MSG_PRE_VOTE_RESP, peer.leader);
    message.from = peer.region.peerId;
    message.term = peer.term;
    message.reject = true;
    this.#host.sendRaftMessage(peer, message);
  }

  #announce({ regionId, term, region }: Peer, storeId: number): void {
    const payload = { regionId, term, index: region.applied };
    this.#host.transport.send(storeId, { kind: 'hibernate', payload });
  }

  /**
   * The election clock is set at every tick, because a request or a vote request may wake the follower before the next
   * one.
   */
  #staysAsleep(follower: Peer): boolean {
    const { transport, times } = this.#host;
    if (this.#isFloorNew) this.#confirmFloor(follower);
    const storeId = follower.hibernatesUnder;
    // A leader that was deposed while it hibernated names no store.
    const silentTicks = this.#ticks - (this.#lastMessageTicks.get(storeId) ?? this.#ticks - 1);
    const isConnected = transport.isConnected(storeId);
    const stays = isConnected && silentTicks < times.electionTicks && this.#nowMs < follower.hibernateUntilMs;
    // A follower that wakes takes the current tick itself. A closed connection counts as at least one missed heartbeat.
    const pastTicks = stays ? silentTicks : silentTicks - 1;
    follower.node.setElectionElapsed(isConnected ? pastTicks : Math.max(pastTicks, times.heartbeatTicks));
    if (!stays) follower.wake();
    return stays;
  }

  #mayHibernate(leader: Peer): boolean {
    const { times, peers } = this.#host;
    const { hibernateTicks = 0 } = times;
    const idleTicks = Math.min(hibernateTicks, peers.size > this.#fewReplicas ? SHORT_IDLE_TICKS : Infinity);
    if (idleTicks === 0 || leader.countIdleTick() < idleTicks) return false;
    if (this.#isSettled(leader)) return true;
    leader.postponeHibernation(RECHECK_TICKS);
    return false;
  }

  /**
   * True if the leader has nothing left to do for the followers that it can reach. Without a majority, it stays awake
   * to step down.
   */
  #isSettled(leader: Peer): boolean {
    const { transport, activity } = this.#host;
    const { stores, peerId } = leader.region;
    const absent = [...stores].filter(([id, storeId]) => id !== peerId && !transport.isConnected(storeId));
    if (2 * absent.length >= stores.size) return false;
    // Silence is counted only while the leader is awake, and repairs and leader transfers rely on it.
    const excused = absent.map(([id]) => id).filter((id) => activity.isSilent(leader, id));
    if (!leader.canHibernateWithout(excused)) return false;
    for (const [, storeId] of absent) this.#absentStores.add(storeId);
    return true;
  }
}
