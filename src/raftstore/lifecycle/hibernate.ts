/**
 * Regions that nobody uses rest: their replicas take no ticks and say nothing, so that a store can have very many of them. Any message or
 * request wakes a replica.
 *
 * A leader rests when all members have all that it has, and tells them so. It tells it again now and then, and its store says meanwhile
 * that it is there. A follower that misses either wakes up: then it hears of its leader within an election timeout, or looks for another
 * one.
 */
import type { Clock } from '../../base/env.js';
import type { Transport } from '../../rpc/services.js';
import type { RestNote } from '../../rpc/messages/peer.js';
import type { Peer, RaftTimes } from '../peer.js';

/** Between two times that a leader tells it. */
const TOLD_MS = 20_000;
/** A follower that has not been told again wakes up. */
const REST_MS_MAX = 65_000;
/** One that cannot rest yet is asked again after so many ticks. */
const AGAIN_TICKS = 10;

export interface RestingHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly times: RaftTimes;
  readonly transport: Pick<Transport, 'send' | 'isConnected'>;
}

export class Resting {
  readonly #host: RestingHost;
  /** When a store was last heard. */
  readonly #heardMs: Map<number, number>;
  /** Stores with followers that rest, of leaders here. */
  #followers: Set<number>;
  #ticks: number;
  /** Of this tick. */
  #nowMs: number;
  /** At some ticks it is found out anew which stores have followers that rest. */
  #isCounting: boolean;

  constructor(host: RestingHost) {
    this.#host = host;
    this.#heardMs = new Map();
    this.#followers = new Set();
    this.#ticks = 0;
    this.#nowMs = 0;
    this.#isCounting = false;
  }

  /** A store has said something. */
  heard(storeId: number): void {
    this.#heardMs.set(storeId, this.#host.clock.monotonicMs());
  }

  /** What the leader of `peer` says. */
  hear(fromStore: number, { term, index }: RestNote, peer: Peer | undefined): void {
    if (peer === undefined || peer.isLeader || peer.term !== term) return;
    const isMeant = peer.storeOf(peer.leader) === fromStore && peer.hasAllUpTo(index);
    if (isMeant) peer.hibernateUntil(this.#host.clock.monotonicMs() + REST_MS_MAX);
  }

  /** Before the replicas have theirs. */
  tick(): void {
    const { clock, transport, times } = this.#host;
    this.#nowMs = clock.monotonicMs();
    this.#isCounting = ++this.#ticks % times.heartbeatTicks === 0;
    if (!this.#isCounting) return;
    const note = { regionId: 0, term: 0, index: 0 };
    for (const storeId of this.#followers) transport.send(storeId, { kind: 'rest', note });
    this.#followers = new Set();
  }

  /** At a tick: does the replica rest on, or from now on? */
  keeps(peer: Peer): boolean {
    const nowMs = this.#nowMs;
    if (!peer.isLeader) {
      if (peer.restUntilMs === 0) return false;
      if (nowMs < peer.restUntilMs && this.#isThere(peer.storeOf(peer.leader), nowMs)) return true;
      peer.wake();
      return false;
    }
    if (peer.restUntilMs === 0 && !this.#mayRest(peer)) return false;
    const isTold = nowMs < peer.restUntilMs;
    if (isTold && !this.#isCounting) return true;
    const { regionId, term, row } = peer;
    const note = { regionId, term, index: row.applied };
    for (const [peerId, storeId] of row.stores) {
      if (peerId === row.peerId) continue;
      this.#followers.add(storeId);
      if (!isTold) this.#host.transport.send(storeId, { kind: 'rest', note });
    }
    if (!isTold) peer.hibernateUntil(nowMs + TOLD_MS);
    return true;
  }

  #mayRest(peer: Peer): boolean {
    const { restTicks = 0 } = this.#host.times;
    if (restTicks === 0 || peer.countIdleTick() < restTicks) return false;
    if (peer.isAtRest) return true;
    peer.postponeHibernation(AGAIN_TICKS);
    return false;
  }

  #isThere(storeId: number, nowMs: number): boolean {
    const { transport, times } = this.#host;
    const silentMs = nowMs - (this.#heardMs.get(storeId) ?? Number.NEGATIVE_INFINITY);
    return transport.isConnected(storeId) && silentMs < times.electionTicks * times.tickMs;
  }
}
