/**
 * Hibernation: the peers of an idle region take no ticks and send no heartbeats, so that a store can hold very many regions.
 *
 * 1. A leader hibernates when it has been idle for a while and all followers have caught up. It sends each follower a hibernate
 *    message with its term and last index, and repeats that message every 20 s.
 * 2. A follower hibernates if it has the same term, and has applied exactly that index.
 * 3. In place of per-region heartbeats, the leader's store sends one keepalive message per heartbeat interval to each follower's
 *    store.
 * 4. Any request or Raft message wakes a peer. A follower also wakes if the leader's store falls silent, or if the hibernate
 *    message is not repeated. It then hears from its leader within an election timeout, or starts an election.
 * 5. The safe point advances without waking the region. For that, followers confirm their store's floor (txn/safe-point-floor.ts).
 */
import type { Clock } from '../../base/env.js';
import type { Transport } from '../../rpc/services.js';
import type { HibernateMessage } from '../../rpc/messages/peer.js';
import type { Peer, RaftTimes } from '../peer.js';
import type { SafePointFloor } from '../txn/safe-point-floor.js';

/** The interval at which a leader repeats its hibernate message. */
const REPEAT_MS = 20_000;
/** A follower wakes if the hibernate message is not repeated within this time. */
const HIBERNATE_MS_MAX = 65_000;
/** If an idle leader cannot hibernate yet, it is checked again after this many ticks. */
const RECHECK_TICKS = 10;

export interface HibernationHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly times: RaftTimes;
  readonly floor: SafePointFloor;
  readonly transport: Pick<Transport, 'send' | 'isConnected'>;
}

export class Hibernation {
  readonly #host: HibernationHost;
  /** The monotonic time of the last message from each store. */
  readonly #lastMessageMs = new Map<number, number>();
  /** The stores with hibernating followers of local leaders. They get the next keepalive. */
  #followerStores = new Set<number>();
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
  }

  /** Records that a message has arrived from a store. */
  recordMessageFrom(storeId: number): void {
    this.#lastMessageMs.set(storeId, this.#host.clock.monotonicMs());
  }

  /** Handles a hibernate message. A keepalive has region id 0, and so no peer. */
  receive(fromStore: number, note: HibernateMessage, peer: Peer | undefined): void {
    if (peer?.term !== note.term) return;
    if (note.floor !== undefined) {
      if (peer.isLeader) this.#host.floor.confirm(peer, fromStore, note);
      return;
    }
    if (peer.isLeader || peer.storeOf(peer.leader) !== fromStore || !peer.hasAllUpTo(note.index))
      return;
    peer.hibernateUntil(this.#host.clock.monotonicMs() + HIBERNATE_MS_MAX);
    this.#confirmFloor(peer);
  }

  /** Sends the store's floor to the leader of a hibernating follower, unless the region has recorded it. */
  #confirmFloor(follower: Peer): void {
    const { floor, transport } = this.#host;
    const { regionId, term, region } = follower;
    if (!floor.isAbove(region) || !follower.hasAllUpTo(region.applied)) return;
    const note = { regionId, term, index: region.applied, floor: floor.value };
    transport.send(follower.storeOf(follower.leader), { kind: 'hibernate', note });
  }

  /** Sends the keepalives when they are due. The store calls this before it ticks the peers. */
  tick(): void {
    const { clock, transport, times, floor } = this.#host;
    this.#nowMs = clock.monotonicMs();
    this.#isFloorNew = floor.value > this.#floor;
    this.#floor = floor.value;
    this.#isKeepaliveTick = ++this.#ticks % times.heartbeatTicks === 0;
    if (!this.#isKeepaliveTick) return;
    const note = { regionId: 0, term: 0, index: 0 };
    for (const storeId of this.#followerStores)
      transport.send(storeId, { kind: 'hibernate', note });
    this.#followerStores = new Set();
  }

  /** Returns true if the peer hibernates during this tick. Starts, renews or ends its hibernation as needed. */
  shouldSkipTick(peer: Peer): boolean {
    const nowMs = this.#nowMs;
    if (!peer.isLeader) {
      if (peer.hibernateUntilMs === 0) return false;
      if (this.#isFloorNew) this.#confirmFloor(peer);
      if (nowMs < peer.hibernateUntilMs && this.#isStoreAlive(peer.storeOf(peer.leader), nowMs))
        return true;
      peer.wake();
      return false;
    }
    if (peer.hibernateUntilMs === 0 && !this.#mayHibernate(peer)) return false;
    const isAnnounced = nowMs < peer.hibernateUntilMs;
    if (isAnnounced && !this.#isKeepaliveTick) return true;
    const { regionId, term } = peer;
    const region = peer.region;
    const note = { regionId, term, index: region.applied };
    for (const [peerId, storeId] of region.stores) {
      if (peerId === region.peerId) continue;
      this.#followerStores.add(storeId);
      if (!isAnnounced) this.#host.transport.send(storeId, { kind: 'hibernate', note });
    }
    if (!isAnnounced) peer.hibernateUntil(nowMs + REPEAT_MS);
    return true;
  }

  #mayHibernate(peer: Peer): boolean {
    const { hibernateTicks = 0 } = this.#host.times;
    if (hibernateTicks === 0 || peer.countIdleTick() < hibernateTicks) return false;
    if (peer.canHibernate) return true;
    peer.postponeHibernation(RECHECK_TICKS);
    return false;
  }

  #isStoreAlive(storeId: number, nowMs: number): boolean {
    const { transport, times } = this.#host;
    const silentMs = nowMs - (this.#lastMessageMs.get(storeId) ?? Number.NEGATIVE_INFINITY);
    return transport.isConnected(storeId) && silentMs < times.electionTicks * times.tickMs;
  }
}
