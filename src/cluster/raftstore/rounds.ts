/**
 * Collects writes while a store has a round of replication in flight.
 *
 * A round is a batch of writes with one timestamp request to PD, one log record and sync on each store, and one frame
 * to each follower. Its cost hardly depends on the number of its writes. Writes that arrive during a round may
 * therefore wait, and the leaders of all regions start the next round together as soon as one region has committed its
 * part of the current one.
 *
 * Waiting pays only while a round consists of computation and syncs, which are serial anyway. A region whose followers
 * or PD are further away takes no part. region-write-queue.ts exempts full batches, and the requests that
 * `mayWaitForRound` rejects.
 */

import type { Env } from '../../base/env.js';
import type { Transport } from '../rpc/services.js';
import type { Peer } from './peer.js';

/** A round that takes longer holds back no further writes, so that a region without a quorum cannot stop the others. */
export const ROUND_MS_MAX = 25;
/** A store or PD counts as near if the minimum round-trip time of its connection is at most this long. */
export const NEAR_MS = 0.75;

export interface RoundsHost {
  readonly env: Pick<Env, 'clock' | 'simulation'>;
  readonly transport: Pick<Transport, 'roundTripMsTo'>;
}

export class Rounds {
  readonly #host: RoundsHost;
  readonly #wake: () => void;
  /** The leaders of the current round, each with a test that holds once its writes are committed or lost. */
  #participants: { readonly peer: Peer; readonly isOver: () => boolean }[] = [];
  /** The monotonic time at which the current round stops holding back writes. */
  #endMs = 0;
  /** True during an iteration that may start a round. */
  #isOpen = true;
  /** The leaders whose writes wait for the next round. */
  readonly #waiting = new Set<Peer>();
  /**
   * The leaders whose round has timed out, with their commit index at that time. They join no round until that index
   * has advanced.
   */
  readonly #stalled = new WeakMap<Peer, number>();
  #hasTimer = false;

  /** `wake` schedules an iteration of the Raft loop. */
  constructor(host: RoundsHost, wake: () => void) {
    this.#host = host;
    this.#wake = wake;
  }

  get isInFlight(): boolean {
    return this.#participants.length > 0;
  }

  get #isOver(): boolean {
    return this.#participants.some(({ isOver }) => isOver());
  }

  /** Ends the current round if it is over, and then adds the leaders that have waited for it to `due`. */
  beginIteration(due: Set<Peer>): void {
    this.#isOpen = !this.isInFlight || this.#isOver;
    if (!this.#isOpen && this.#host.env.clock.monotonicMs() >= this.#endMs) {
      for (const { peer } of this.#participants) this.#stalled.set(peer, peer.node.committed);
      this.#isOpen = true;
    }
    if (!this.#isOpen || !this.isInFlight) return;
    this.#participants = [];
    for (const peer of this.#waiting) due.add(peer);
    this.#waiting.clear();
  }

  /**
   * Schedules an iteration if the round is over. A round whose writes have yielded no entry ends without any message
   * from a follower.
   */
  endIteration(): void {
    if (this.#isOver) this.#wake();
  }

  /** Lets a peer propose its queued requests, except for the writes that have to wait for the next round. */
  propose(peer: Peer): void {
    const { requests } = peer;
    const isPaced = requests.hasUnstartedWrites && this.#isNear(peer);
    requests.propose(this.#isOpen || !isPaced);
    if (!isPaced) return;
    if (this.#isOpen) this.#join(peer);
    else if (requests.hasUnstartedWrites) this.#wait(peer);
  }

  #isNear({ region, requests }: Peer): boolean {
    const { transport } = this.#host;
    for (const [peerId, storeId] of region.stores) {
      if (peerId === region.peerId) continue;
      if ((transport.roundTripMsTo?.(storeId) ?? Infinity) > NEAR_MS) return false;
    }
    return (requests.timestamps?.roundTripMs ?? 0) <= NEAR_MS;
  }

  #join(peer: Peer): void {
    const isOver = peer.requests.commitBarrier();
    if (isOver() || this.#stalled.get(peer) === peer.node.committed) return;
    if (!this.isInFlight) this.#endMs = this.#host.env.clock.monotonicMs() + ROUND_MS_MAX;
    this.#participants.push({ peer, isOver });
  }

  #wait(peer: Peer): void {
    this.#host.env.simulation?.reach('write waits for a round');
    this.#waiting.add(peer);
    this.#setTimer();
  }

  /** Most rounds end in time, so their timer is not cancelled, but serves the later rounds too. */
  #setTimer(): void {
    if (this.#hasTimer) return;
    const { clock } = this.#host.env;
    this.#hasTimer = true;
    clock.setTimer(Math.max(0, this.#endMs - clock.monotonicMs()), () => {
      this.#hasTimer = false;
      if (this.#waiting.size === 0) return;
      if (clock.monotonicMs() < this.#endMs) this.#setTimer();
      else this.#wake();
    });
  }
}
