/**
 * The entries that a leader proposes by itself when they are due: a new GC safe point, a new `keepFrom`, and a closed
 * timestamp. A closed timestamp is the promise that later entries have higher versions, which lets followers serve
 * stale reads.
 */

import type { SimulationHooks } from '../../base/simulation.js';
import { timestampOf } from '../../base/time/timestamp.js';
import type { ClusterRecord } from '../rpc/messages/cluster-record.js';
import { defaultHistoryMs, historyMsOf } from '../rpc/messages/history-window.js';
import type { SafePoints } from '../rpc/messages/pd.js';
import type { PeerRequests, RaftParticipant, RequestsHost } from './peer-requests.js';
import type { RegionMeta } from './region/metadata.js';
import { NOT_LEADER, type Reply } from './responses.js';

const MAINTENANCE_MS = 1000;
/**
 * `keepFrom` is the first log index that the slowest follower lacks. Replicas keep their logs from there on, unless the
 * store exceeds its log budget (lifecycle/log-truncation.ts). The leader proposes a new value only after an advance of
 * this many entries.
 */
const KEEP_FROM_STEP = 100;

/** The safe point advances this many times per default window. */
const STEPS = 10;

interface Mark {
  /** The monotonic time at which `version` was the newest one. */
  readonly ms: number;
  readonly version: number;
}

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
      if (Number.isFinite(slowest) && slowest >= region.keepFrom + KEEP_FROM_STEP) keepFrom = slowest + 1;
    }
    if (safePoint > region.safePoint || keepFrom > 0) this.#requests.proposeSafePoint(safePoint, keepFrom);
    this.#requests.closeForStaleReads(nowMs);
  }

  /**
   * PD's safe point, or 0 if the region need not record it. PD may not have heard yet that a region keeps its history.
   * A region with watchers records every safe point, because their positions advance with its entries.
   */
  #safePointFromPd({ safePoint }: SafePoints): number {
    if (this.#peer.region.keepsHistory) return 0;
    const isSpared = this.#requests.changes.count === 0 && this.#host.floor.spares(this.#peer);
    return isSpared ? 0 : safePoint;
  }

  /**
   * Turns on garbage collection in a region that was migrated from an embedded database whose application chose its own
   * versions. Such a region keeps all versions until an operator asks for this. Returns a rejection, or undefined.
   */
  dropHistory(): Reply | undefined {
    if (!this.#peer.isLeader || this.#peer.region.appliedTerm !== this.#peer.term) return NOT_LEADER;
    // Any safe point clears `keepsHistory`. The value 1 does so without releasing a version yet.
    if (this.#peer.region.keepsHistory) this.#requests.proposeSafePoint(1, 0);
    return undefined;
  }
}

/**
 * The GC safe point of a region that assigns its own versions; all other regions get theirs from PD. Compaction may
 * drop the MVCC history below the safe point. The leader proposes it in an entry, so all replicas agree on it.
 *
 * A read uses the newest version at its start as its snapshot, and may continue for the history window. The safe point
 * is therefore the version that was the newest one window ago. The timestamp of that moment would be too high: in a
 * region that had been idle for an hour, a read that began then still uses a version that is an hour old.
 *
 * A new leader knows no earlier versions. It waits for the default window at most, and then uses the oldest version
 * that it knows. If it waited for a window of a week, a region that changes its leader every day would never drop
 * anything. The safe point never passes the timestamp of one window ago, so a read at a time within the window is
 * always served.
 */
export class SafePoint {
  /** One mark per step, oldest first. Only the first one can be as old as the window. */
  readonly #marks: Mark[] = [];
  readonly #defaultMs: number;
  readonly #cluster: { readonly record: ClusterRecord };

  constructor(cluster: { readonly record: ClusterRecord }, simulation?: SimulationHooks) {
    this.#cluster = cluster;
    this.#defaultMs = defaultHistoryMs(simulation);
  }

  /**
   * Returns a higher safe point, or 0 if none is due. The leader calls this about once a second, with the monotonic and
   * the region time. The safe point stays below `oldestLock`, a startTs or 0, because resolving that lock needs its
   * commit record.
   */
  next({ keepsHistory, maxVersion, safePoint }: RegionMeta, nowMs: number, regionMs: number, oldestLock = 0): number {
    const marks = this.#marks;
    const last = marks.at(-1);
    if (last !== undefined && nowMs - last.ms < this.#defaultMs / STEPS) return 0;
    const historyMs = historyMsOf(this.#cluster.record, this.#defaultMs);
    marks.push({ ms: nowMs, version: maxVersion });
    marks.splice(0, marks.findIndex(({ ms }) => nowMs - ms < historyMs) - 1);
    const oldest = marks[0] as Mark;
    if (nowMs - oldest.ms < Math.min(historyMs, this.#defaultMs) || keepsHistory) return 0;
    // A version may lie in the future if the clock of an earlier leader was ahead.
    const unlocked = oldestLock === 0 ? Infinity : oldestLock - 1;
    const next = Math.min(oldest.version, timestampOf(regionMs - historyMs), unlocked);
    return next > safePoint ? next : 0;
  }
}
