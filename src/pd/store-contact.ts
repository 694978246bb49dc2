/**
 * Notices that the stores cannot reach PD's leader, although they reach other members. The leader still has its quorum then, so Raft alone
 * would keep it. A member that is cut off counts as unfit to lead (raftstore/fitness/handover.ts).
 */
import type { Clock } from '../base/env.js';
import { NO_PD } from '../raftstore/fitness/handicaps.js';
import type { Regions } from '../raftstore/regions.js';
import { PD_REGION } from '../rpc/pd-region.js';

/** Each store sends a request at least once a second or two. */
const SILENCE_MS_MAX = 2_500;

export class StoreContact {
  readonly #clock: Clock;
  readonly #regions: Regions;
  /** The monotonic time of the last request, or of the last election that this member won. */
  #lastMs: number;
  #term = 0;

  constructor(clock: Clock, regions: Regions) {
    this.#clock = clock;
    this.#regions = regions;
    this.#lastMs = clock.monotonicMs();
    regions.fitness.isCutOff = () => this.#isCutOff();
  }

  /** Records a request for timestamps. A store sends those to the other members only when the leader does not answer. */
  record(): void {
    this.#lastMs = this.#clock.monotonicMs();
  }

  /** A follower normally gets no requests. Its silence means something only while the leader gets none either. */
  #isCutOff(): boolean {
    const { peers, fitness } = this.#regions;
    const peer = peers.get(PD_REGION);
    if (peer === undefined) return false;
    if (peer.isLeader && peer.term !== this.#term) {
      this.#term = peer.term;
      this.record();
    }
    if (this.#clock.monotonicMs() - this.#lastMs <= SILENCE_MS_MAX) return false;
    return (
      peer.isLeader ||
      ((fitness.handicapOf(peer.storeOf(peer.leader), PD_REGION) ?? 0) & NO_PD) !== 0
    );
  }
}
