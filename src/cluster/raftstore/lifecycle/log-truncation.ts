/**
 * Raft log truncation: keeps the log of a store within the budget of log-budget.ts.
 *
 * 1. When a region's log grows long, its leader proposes `keepFrom`, the first index that some follower still lacks
 *    (peer-maintenance.ts).
 * 2. Each replica decides for itself how far to truncate. It keeps the entries from `keepFrom` on, unless the store
 *    exceeds its hard limit.
 * 3. The store syncs the engine first, because it may truncate only entries whose effects are durable there.
 * 4. The log deletes the segments that no region needs.
 *
 * A manual compaction *reclaims* the log: it ends the active segment, and truncates whatever all replicas have,
 * regardless of the budget.
 *
 * This file also starts a new segment when the current one is full, and evicts finished entries from the log's cache.
 */

import type { LogPosition } from '../../../base/record-log/record-log.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { RaftLogStore } from '../../../raft/log/raft-log-store.js';
import type { LogBudget } from '../fitness/log-budget.js';
import type { Peer } from '../peer.js';
import { encodeLogRow, LOG_KEY } from '../region/store-rows.js';
import { systemPut } from '../system-rows.js';

/** After a failed rotation, the log goes on in its segment for this many ticks. */
const ROTATION_PAUSE_TICKS = 10;

/** A reclaim rewrites the live entries of a segment if they take at most this share of a full one. */
const RECLAIM_LIVE_SHARE = 1 / 8;

interface Reclaim {
  /** The index up to which all replicas have the log, by region id. */
  readonly replicated: ReadonlyMap<number, number>;
  /** The number of the segment that was active at the start. */
  readonly segment: number;
  isTruncated: boolean;
}

export class LogTruncator {
  readonly #db: ClusterDb;
  readonly #log: RaftLogStore;
  readonly #share: LogBudget;
  readonly #limitOf: (peer: Peer) => number;
  #isTruncating = false;
  #rotationPauseTicks = 0;
  #reclaim: Reclaim | undefined;

  /** `limitOf` returns the highest index through which a peer's log may be truncated now, whatever the budget says. */
  constructor(
    db: ClusterDb,
    log: RaftLogStore,
    share: LogBudget,
    limitOf: (peer: Peer) => number = () => Number.POSITIVE_INFINITY,
  ) {
    this.#limitOf = limitOf;
    this.#db = db;
    this.#log = log;
    this.#share = share;
  }

  /**
   * Records durably in the engine that the log reaches this position, so that a restart detects a shorter log. @throws
   * IoError
   */
  async savePosition(position: LogPosition): Promise<void> {
    await this.#db.db.commit([systemPut(LOG_KEY, encodeLogRow(position))], 'disk');
  }

  /** Starts a new segment. The log holds its record back until this settles. @throws IoError */
  async rotate(): Promise<void> {
    try {
      await this.#log.rotate((position) => this.savePosition(position));
    } catch (error) {
      this.#rotationPauseTicks = ROTATION_PAUSE_TICKS;
      throw error;
    }
  }

  get isBusy(): boolean {
    return this.#log.isRotating || this.#isTruncating;
  }

  get mustRotate(): boolean {
    const log = this.#log;
    const isDue = log.isSegmentFull || this.#awaitsRotation;
    return isDue && !log.hasRecord && !this.isBusy && this.#rotationPauseTicks === 0;
  }

  /**
   * Makes the following ticks reclaim the log, until `endReclaim`. `replicated` is the index that all replicas have, by
   * region id.
   */
  beginReclaim(replicated: ReadonlyMap<number, number>): void {
    this.#reclaim = { replicated, segment: this.#activeSegment, isTruncated: false };
  }

  endReclaim(): void {
    this.#reclaim = undefined;
  }

  /** True while a reclaim has work left. */
  get isReclaiming(): boolean {
    if (this.#reclaim === undefined) return false;
    const isFreeing = this.#canReclaimSegment || this.#log.hasUnfinishedRemoval;
    return !this.#reclaim.isTruncated || this.#awaitsRotation || isFreeing;
  }

  get #activeSegment(): number {
    return this.#log.segmentFiles.at(-1)?.fileNumber ?? 0;
  }

  get #awaitsRotation(): boolean {
    return this.#reclaim !== undefined && this.#reclaim.segment === this.#activeSegment;
  }

  get #canReclaimSegment(): boolean {
    const log = this.#log;
    const isOld = (log.segmentFiles[0]?.fileNumber ?? 0) <= (this.#reclaim?.segment ?? -1);
    return isOld && log.canFree(RECLAIM_LIVE_SHARE * log.segmentBytes);
  }

  /** Frees the memory of the entries that a peer has applied and, if it leads, that all its followers have. */
  evictFinished({ log, node, region }: Peer): void {
    this.#log.evictFinished(log, () =>
      Math.min(region.applied, ...node.status().progress.all.map(({ match }) => match)),
    );
  }

  /**
   * Truncates the logs that are too long, and deletes unneeded segments. Does nothing while an earlier call
   * runs. @throws IoError
   */
  async truncate(peers: Iterable<Peer>): Promise<void> {
    if (this.#rotationPauseTicks > 0) this.#rotationPauseTicks--;
    if (this.isBusy) return;
    const all = [...peers];
    this.#share.refresh(all.map(({ log }) => log));
    const due = all.filter((peer) => this.#truncationOf(peer) > peer.log.offset);
    const { isSegmentUnrecorded, hasUnfinishedRemoval } = this.#log;
    const reclaim = this.#reclaim;
    const hasWaste = this.#log.isWasteful || this.#log.shouldFree || this.#canReclaimSegment;
    const hasWork = due.length > 0 || hasWaste || reclaim?.isTruncated === false;
    if (!hasWork && !isSegmentUnrecorded && !hasUnfinishedRemoval) return;
    this.#isTruncating = true;
    try {
      // This comes first, because the log may refuse to write until then.
      if (hasUnfinishedRemoval) await this.#log.finishRemoval();
      if (due.length > 0) await this.#truncate(due);
      if (reclaim !== undefined) reclaim.isTruncated = true;
      const liveBytesMax = RECLAIM_LIVE_SHARE * this.#log.segmentBytes;
      if (hasWork) await this.#log.free(this.#canReclaimSegment ? liveBytesMax : undefined);
      // This completes a failed rotation. It comes last, because the steps above may free the space that it has lacked.
      if (isSegmentUnrecorded) await this.#log.recordSegment((at) => this.savePosition(at));
    } finally {
      this.#isTruncating = false;
    }
  }

  async #truncate(due: readonly Peer[]): Promise<void> {
    const applied = new Map(due.map((peer) => [peer, peer.region.applied]));
    // The sync makes everything up to the applied indexes above durable.
    await this.#db.db.sync();
    for (const [peer, through] of applied) {
      // The region may have been merged away during the sync.
      if (!this.#log.knows(peer.regionId)) continue;
      const index = Math.min(through, this.#truncationOf(peer));
      this.#log.truncate(peer.regionId, index);
    }
    this.#log.write();
  }

  /** The index through which the peer's log may be truncated, or 0. */
  #truncationOf(peer: Peer): number {
    const limit = this.#limitOf(peer);
    if (limit <= peer.log.offset) return 0;
    const { keepFrom, applied } = peer.region;
    const reclaimed = Math.min(applied, this.#reclaim?.replicated.get(peer.regionId) ?? 0);
    return Math.min(limit, Math.max(reclaimed, this.#share.truncationOf(peer.log, keepFrom)));
  }
}
