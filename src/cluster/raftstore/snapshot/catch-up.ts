/**
 * Keeps a leader's log for a follower that receives a Raft snapshot, from the start of the transfer until the follower
 * has caught up. The ordinary log budget (fitness/log-budget.ts) would truncate the entries that were written during
 * a long transfer. The follower would then need another snapshot, and under steady writes it would never catch up.
 *
 * The retention ends early if the retained logs exceed their limit, if the disk is nearly full, or if the follower
 * stops advancing.
 */

import type { Env } from '../../../base/env.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { LogBudget } from '../fitness/log-budget.js';
import type { Peer } from '../peer.js';

/** After its transfer, a follower that acknowledges nothing for this long loses the retention. */
const STALLED_TICKS = 600;

/** The log that one leader keeps for one follower. */
export interface Retention {
  readonly leader: Peer;
  /** The peer id of the follower, or 0 while the snapshot is in transfer. */
  follower: number;
  /** The follower has, or is receiving, everything up to this index. */
  index: number;
  stalledTicks: number;
}

export interface CatchUpHost {
  readonly env: Pick<Env, 'log'>;
  readonly db: Pick<ClusterDb, 'hasRoomToSpare'>;
  readonly budget: LogBudget;
}

export class CatchUps {
  readonly #host: CatchUpHost;
  readonly #retentions = new Set<Retention>();

  constructor(host: CatchUpHost) {
    this.#host = host;
  }

  /** Starts to keep the entries after the leader's applied index, which is the index of the new snapshot. */
  begin(leader: Peer): Retention {
    const retention = { leader, follower: 0, index: leader.region.applied, stalledTicks: 0 };
    this.#retentions.add(retention);
    return retention;
  }

  /** Records the end of a transfer. `follower` is the peer that has installed the snapshot, or 0 after a failure. */
  endTransfer(retention: Retention, follower: number): void {
    retention.follower = follower;
    if (follower === 0) this.#retentions.delete(retention);
  }

  /** The highest index through which the peer's log may be truncated. Infinity if no follower is catching up. */
  truncationLimitOf(peer: Peer): number {
    let limit = Number.POSITIVE_INFINITY;
    for (const { leader, index } of this.#retentions) {
      if (leader === peer) limit = Math.min(limit, index);
    }
    return limit;
  }

  tick(): void {
    if (this.#retentions.size === 0) return;
    const { db, budget } = this.#host;
    for (const retention of this.#retentions) {
      if (!advance(retention)) this.#retentions.delete(retention);
    }
    const leaders = new Set(Array.from(this.#retentions, ({ leader }) => leader));
    const hasRoom = db.hasRoomToSpare;
    let bytes = 0;
    for (const leader of leaders) {
      bytes += budget.sizeOf(leader.log);
      if (hasRoom && bytes <= budget.catchUpBytesMax) continue;
      bytes -= budget.sizeOf(leader.log);
      this.#giveUp(leader, hasRoom ? 'the log has reached its limit' : 'the disk is nearly full');
    }
  }

  #giveUp(leader: Peer, reason: string): void {
    for (const one of this.#retentions) if (one.leader === leader) this.#retentions.delete(one);
    const details = { region: leader.regionId, reason };
    this.#host.env.log.write('warn', 'cannot keep the log for a replica that catches up', details);
  }
}

/** Moves a retention forward to the follower's match index. Returns false if the retention is no longer needed. */
function advance(retention: Retention): boolean {
  const { leader, follower } = retention;
  // The transfer outlives a leadership, and the peer may be elected again before the transfer ends.
  if (follower === 0) return true;
  const match = leader.isLeader ? leader.node.status().progress.get(follower)?.match : undefined;
  if (match === undefined || match >= leader.region.applied) return false;
  retention.stalledTicks = match > retention.index ? 0 : retention.stalledTicks + 1;
  retention.index = Math.max(retention.index, match);
  return retention.stalledTicks <= STALLED_TICKS;
}
