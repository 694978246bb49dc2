/**
 * The entries that a leader proposes by itself when they are due: a new GC safe point, a new `keepFrom`, and a closed timestamp. A closed
 * timestamp is the promise that later entries have higher versions, which lets followers serve stale reads.
 */
import type { SafePoints } from '../rpc/messages/pd.js';
import { NOT_LEADER, type Reply } from './responses.js';
import { SafePoint } from './txn/safe-point.js';
import type { PeerRequests, RaftParticipant, RequestsHost } from './peer-requests.js';

const MAINTENANCE_MS = 1000;
/**
 * `keepFrom` is the first log index that the slowest follower lacks. Replicas keep their logs from there on, unless the store
 * exceeds its log budget (lifecycle/log-truncation.ts). The leader proposes a new value only after an advance of this many
 * entries.
 */
const KEEP_FROM_STEP = 100;

export class PeerMaintenance {
  readonly #host: RequestsHost;
  readonly #peer: RaftParticipant;
  readonly #requests: PeerRequests;
  readonly #safePoint: SafePoint;
  /** The monotonic time before which `tick` does nothing. */
  #nextMs = 0;

  constructor(host: RequestsHost, peer: RaftParticipant, requests: PeerRequests) {
    this.#host = host;
    this.#peer = peer;
    this.#requests = requests;
    this.#safePoint = new SafePoint(host.cluster, host.env.simulation);
  }

  /** Runs on a leader at every tick, and acts at most once a second. */
  tick(): void {
    const nowMs = this.#host.env.clock.monotonicMs();
    if (nowMs < this.#nextMs) return;
    this.#nextMs = nowMs + MAINTENANCE_MS;
    const { region, log, term, clock, locks } = this.#peer;
    const { timestamps, held } = this.#requests;
    const safePoint =
      timestamps === undefined
        ? held.limit(term, nowMs, this.#safePoint.next(region, nowMs, clock.nowMs(), locks.oldest))
        : this.#safePointFromPd(timestamps.safePoints);
    let keepFrom = 0;
    if (this.#host.logShare.isLong(log)) {
      const { progress } = this.#peer.node.status();
      // A leader that has just been deposed tracks no progress, and the minimum is then Infinity.
      const slowest = Math.min(...progress.all.map(({ match }) => match));
      if (Number.isFinite(slowest) && slowest >= region.keepFrom + KEEP_FROM_STEP)
        keepFrom = slowest + 1;
    }
    if (safePoint > region.safePoint || keepFrom > 0)
      this.#requests.proposeSafePoint(safePoint, keepFrom);
    this.#requests.closeForStaleReads(nowMs);
  }

  /**
   * PD's safe point, or 0 if the region need not record it. PD may not have heard yet that a region keeps its history. A region with
   * watchers records every safe point, because their positions advance with its entries.
   */
  #safePointFromPd({ safePoint }: SafePoints): number {
    const isSpared = this.#requests.changes.count === 0 && this.#host.floor.spares(this.#peer);
    return this.#peer.region.keepsHistory || isSpared ? 0 : safePoint;
  }

  /**
   * Turns on garbage collection in a region that was migrated from an embedded database whose application chose its own versions.
   * Such a region keeps all versions until an operator asks for this. Returns a rejection, or undefined.
   */
  dropHistory(): Reply | undefined {
    if (!this.#peer.isLeader || this.#peer.region.appliedTerm !== this.#peer.term)
      return NOT_LEADER;
    // Any safe point clears `keepsHistory`. The value 1 does so without releasing a version yet.
    if (this.#peer.region.keepsHistory) this.#requests.proposeSafePoint(1, 0);
    return undefined;
  }
}
