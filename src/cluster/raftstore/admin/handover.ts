/**
 * The rule that keeps leadership on healthy stores: a replica that has a fitter peer hands its leadership over, and
 * lets that peer campaign first. fitness.ts says which peers are fitter.
 *
 * The rule compares replicas, so a fault that all of them share moves nothing, and an unfit replica still leads if no
 * other can. Leadership only ever moves towards a lower handicap, and `transferLeader` refuses the opposite direction,
 * so it cannot go back and forth.
 */

import type { Env } from '../../../base/env.js';
import type { Fitness } from '../fitness/fitness.js';
import { describeHandicap, rankOf } from '../fitness/handicaps.js';
import type { FollowerActivity } from '../inspect/follower-activity.js';
import type { Peer, RaftTimes } from '../peer.js';

/** An unfit replica waits this many election timeouts longer before it campaigns. A fit one waits for two at most. */
const DELAY_ELECTIONS = 2;
/**
 * A leader takes no writes during a transfer, so after an attempt it works for a while. The unit is the election
 * timeout.
 */
const PAUSE_ELECTIONS = 3;
/**
 * A follower that lags by more entries than this is no successor, because the region takes no writes until it has
 * caught up.
 */
const LAG_ENTRIES_MAX = 1_000;
/** Limits the elections that one store causes at a time. */
const TRANSFERS_PER_TICK = 256;

export interface HandoverHost {
  readonly env: Pick<Env, 'log'>;
  readonly times: RaftTimes;
  readonly fitness: Fitness;
  readonly activity: FollowerActivity;
}

interface Attempt {
  readonly tick: number;
  /** The peer id of the chosen successor. */
  readonly to: number;
}

export class Handover {
  readonly #host: HandoverHost;
  readonly #lastAttempts = new WeakMap<Peer, Attempt>();
  #ticks = 0;
  #transfersLeft = 0;

  constructor(host: HandoverHost) {
    this.#host = host;
  }

  /** The store calls this before it visits the peers. */
  tick(): void {
    this.#ticks++;
    this.#transfersLeft = TRANSFERS_PER_TICK;
  }

  /** The number of ticks by which the peer's election timeout is extended. */
  electionDelayOf(peer: Peer): number {
    const { fitness, times } = this.#host;
    if (fitness.ownHandicap(peer.regionId) === 0 || this.#fitterVoters(peer).length === 0) return 0;
    return DELAY_ELECTIONS * times.electionTicks;
  }

  /**
   * Starts a leader transfer if the peer leads and a fitter follower can take over. This also wakes a hibernating
   * leader.
   */
  visit(peer: Peer): void {
    const { env, fitness, times } = this.#host;
    if (!peer.isLeader || this.#transfersLeft === 0) return;
    const handicap = fitness.ownHandicap(peer.regionId);
    if (handicap === 0) return;
    const last = this.#lastAttempts.get(peer);
    if (last !== undefined && this.#ticks - last.tick < PAUSE_ELECTIONS * times.electionTicks) return;
    const to = this.#successorOf(peer, last?.to ?? 0);
    if (to === undefined) return;
    this.#transfersLeft--;
    this.#lastAttempts.set(peer, { tick: this.#ticks, to });
    const reason = `this store ${describeHandicap(handicap, peer.regionId)}`;
    env.log.write('info', 'handing over the leadership', {
      region: peer.regionId,
      store: peer.storeOf(to),
      reason,
    });
    peer.callRaft(() => {
      peer.node.transferLeader(to);
    });
  }

  /** Returns the fittest follower that responds and has caught up. The target of the previous attempt comes last. */
  #successorOf(leader: Peer, previous: number): number | undefined {
    const { fitness, activity } = this.#host;
    const fitter = this.#fitterVoters(leader).filter((id) => !activity.isSilent(leader, id));
    if (fitter.length === 0) return undefined;
    const { progress, leadTransferee } = leader.node.status();
    if (leadTransferee !== 0) return undefined;
    const rankOfPeer = (id: number): number => rankOf(fitness.handicapOf(leader.storeOf(id), leader.regionId) ?? 0);
    const matchMin = Math.max(1, leader.log.offset, leader.log.hardState.commit - LAG_ENTRIES_MAX);
    const [best] = progress.all
      .filter(({ id, match }) => fitter.includes(id) && match >= matchMin)
      .sort(
        (a, b) =>
          Number(a.id === previous) - Number(b.id === previous) ||
          rankOfPeer(a.id) - rankOfPeer(b.id) ||
          b.match - a.match,
      );
    return best?.id;
  }

  #fitterVoters(peer: Peer): number[] {
    const { confState, peerId, regionId } = peer.region;
    return confState.voters.filter((id) => id !== peerId && this.#host.fitness.isFitter(peer.storeOf(id), regionId));
  }
}
