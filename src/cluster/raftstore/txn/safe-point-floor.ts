/**
 * Lets the safe point pass hibernating regions without waking them. A region that is awake records PD's safe point in a
 * Raft entry. For the others, the store records it once, as the floor of all its replicas:
 *
 * 1. The store persists PD's safe point as its floor.
 * 2. A replica whose recorded safe point is below the floor serves nothing. If it leads, it first proposes the floor
 *    (peer-requests.ts). The engine may therefore collect the history below the floor, and no old transaction gets a
 *    lock through this store.
 * 3. A hibernating follower confirms its floor to the leader, together with its term and last index
 *    (lifecycle/hibernate.ts).
 * 4. When all followers have confirmed, the leader reports the lowest floor to PD as the region's safe point. Whichever
 *    replica leads next is bound by rule 2, and the confirmations prove that no replica has a lock that the leader does
 *    not know.
 * 5. If a confirmation is overdue, the leader wakes and proposes the safe point. A store that is down cannot be
 *    excused, because it may return with a lower floor, and lead. All its regions are then overdue together, so the
 *    leaders wake a few at a time.
 * 6. A Raft snapshot from a replica below the floor carries the floor. The receiver stores it before it installs the
 *    snapshot.
 *
 * The end of a restore is a floor too, for all regions. So no replica shows a state from before it, not even one that
 * lags.
 *
 * A store without an identity may be connected to the PD of another cluster, so it stores no floor. All its regions
 * then propose the safe point.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { defaultHistoryMs, HISTORY_MS } from '../../rpc/messages/history-window.js';
import type { HibernateMessage } from '../../rpc/messages/peer.js';
import type { ClusterState } from '../cluster/cluster-state.js';
import { assignsOwnTimestamps, type RegionMeta } from '../region/metadata.js';
import { decodeNumberRow, encodeNumberRow, SAFE_POINT_KEY } from '../region/store-rows.js';

/**
 * The floor follows PD's safe point after this delay, in which the regions that are awake record it without delaying a
 * request.
 */
const DELAY_MS = 5_000;
/** A confirmation is overdue after this time. It is long enough for a follower to repeat a lost confirmation once. */
const OVERDUE_MS = 45_000;
/** The most leaders of a store that wake in a second to propose the safe point. */
const WAKES_PER_SECOND = 250;

export interface SafePointFloorHost {
  readonly env: Pick<Env, 'clock' | 'log' | 'simulation'>;
  readonly db: ClusterDb;
  readonly cluster: Pick<ClusterState, 'record' | 'restore'>;
}

/** The part of a peer that the floor reads. */
interface Peer {
  readonly region: RegionMeta;
  readonly term: number;
  readonly isLeader: boolean;
  readonly hibernateUntilMs: number;
}

/** A safe point, and the monotonic time since which it has been known. */
interface Dated {
  readonly safePoint: number;
  readonly sinceMs: number;
}

/** Returns the floor that a workdir has stored, or 0. @throws CorruptionError, FormatError */
export function storedFloor(db: ClusterDb): number {
  const bytes = db.reader.get(FAMILY_SYSTEM, SAFE_POINT_KEY, 1);
  return bytes === undefined ? 0 : decodeNumberRow(bytes, db.db.workdir);
}

export class SafePointFloor {
  readonly #host: SafePointFloorHost;
  /** The simulator shortens the history, and the delays here with it. */
  readonly #timeScale: number;
  /** The last confirmation of each follower of a local leader, by the follower's store id. */
  readonly #confirmations = new WeakMap<Peer, Map<number, HibernateMessage>>();
  #value: number;
  /** The safe point that becomes the floor after DELAY_MS. */
  #next: Dated | undefined;
  /**
   * A hibernating region must have passed `#required` by now, and must have passed `#requiredNext` after OVERDUE_MS.
   */
  #required = 0;
  #requiredNext: Dated = { safePoint: 0, sinceMs: 0 };
  /** The leaders that may still wake before the monotonic time `untilMs`. */
  #wakes = { left: 0, untilMs: Number.NEGATIVE_INFINITY };
  /** The running write of the floor. Never rejects. */
  saving: Promise<void> | undefined;

  /** @throws CorruptionError, FormatError */
  constructor(host: SafePointFloorHost) {
    this.#host = host;
    this.#timeScale = defaultHistoryMs(host.env.simulation) / HISTORY_MS;
    this.#value = storedFloor(host.db);
  }

  /** The durable floor of this store. */
  get value(): number {
    return this.#value;
  }

  /** The floor of a replica. PD's safe point counts only for a region that takes its safe point from PD. */
  of(region: RegionMeta): number {
    if (region.state !== 'live') return 0;
    const isSpared = this.#value === 0 || region.keepsHistory || assignsOwnTimestamps(region);
    return Math.max(isSpared ? 0 : this.#value, this.#host.cluster.restore.finishedTs);
  }

  /** True if the replica must serve nothing until its region has recorded the floor. */
  isAbove(region: RegionMeta): boolean {
    return this.of(region) > region.safePoint;
  }

  /** The store calls this at every tick with the last safe point from PD. */
  tick(safePoint: number): void {
    const { env, cluster } = this.#host;
    const nowMs = env.clock.monotonicMs();
    if (nowMs >= this.#wakes.untilMs) this.#wakes = { left: WAKES_PER_SECOND, untilMs: nowMs + 1000 };
    if (cluster.record.identity === 0) {
      this.#required = safePoint;
      return;
    }
    if (nowMs - this.#requiredNext.sinceMs >= OVERDUE_MS * this.#timeScale) {
      this.#required = this.#requiredNext.safePoint;
      this.#requiredNext = { safePoint, sinceMs: nowMs };
    }
    if (this.saving !== undefined || safePoint <= this.#value) return;
    this.#next ??= { safePoint, sinceMs: nowMs };
    if (nowMs - this.#next.sinceMs < DELAY_MS * this.#timeScale) return;
    void this.#startSaving(this.#next.safePoint);
  }

  /**
   * The floor up to which this replica may have collected its history, or 0 if the metadata tells how much history is
   * gone.
   */
  unrecordedBy(region: RegionMeta): number {
    // `of` can also be the end of a restore, which is not a safe point of PD.
    const floor = Math.min(this.#value, this.of(region));
    return floor > region.safePoint ? floor : 0;
  }

  /** Adopts the floor of another store without the delay. @throws (rejects) NokvError NOKV_BUSY if the write fails */
  async raiseTo(floor: number): Promise<void> {
    while (this.saving !== undefined) await this.saving;
    if (floor > this.#value) await this.#startSaving(floor);
    if (floor > this.#value) throw new NokvError('NOKV_BUSY', 'Cannot store the safe point', { retryable: true });
  }

  #startSaving(safePoint: number): Promise<void> {
    this.saving = this.#save(safePoint).finally(() => {
      this.saving = undefined;
      this.#next = undefined;
    });
    return this.saving;
  }

  async #save(safePoint: number): Promise<void> {
    const { db, env } = this.#host;
    try {
      const row = { family: FAMILY_SYSTEM, key: SAFE_POINT_KEY, value: encodeNumberRow(safePoint) };
      await db.db.commit([{ kind: KIND_PUT, ...row, expiresAt: 0, version: 0 }], 'disk');
      this.#value = safePoint;
    } catch (error) {
      env.log.write('warn', 'cannot store the safe point, retrying', { message: String(error) });
    }
  }

  /** Records the confirmation that a follower has sent to a local leader. */
  confirm(leader: Peer, fromStore: number, confirmation: HibernateMessage): void {
    const known = this.#confirmations.get(leader) ?? new Map<number, HibernateMessage>();
    this.#confirmations.set(leader, known.set(fromStore, confirmation));
  }

  /** The safe point of a region for the report to PD. */
  reportedFor(peer: Peer): number {
    const { region, term } = peer;
    // The lost rows may include locks. A healthy replica needs their commit records to resolve them, so PD must release
    // nothing.
    if (this.#host.db.lost.errorIn(region) !== undefined) return 0;
    if (!peer.isLeader || peer.hibernateUntilMs === 0) return region.safePoint;
    let lowest = this.of(region);
    for (const [peerId, storeId] of region.stores) {
      if (peerId === region.peerId) continue;
      const known = this.#confirmations.get(peer)?.get(storeId);
      const isCurrent = known?.term === term && known.index === region.applied;
      lowest = Math.min(lowest, isCurrent ? (known.floor ?? 0) : 0);
    }
    return Math.max(region.safePoint, lowest);
  }

  /**
   * True if a leader hibernates, and need not wake now to record PD's safe point. A leader that is not spared uses up
   * one of the wakes.
   */
  spares(leader: Peer): boolean {
    if (leader.hibernateUntilMs === 0) return false;
    // A replica with lost rows reports 0 whatever it has recorded.
    const passed = Math.max(leader.region.safePoint, this.reportedFor(leader));
    return passed >= this.#required || this.#wakes.left-- <= 0;
  }
}
