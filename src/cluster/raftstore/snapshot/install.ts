/**
 * Installs a received Raft snapshot, the last step of the transfer that send.ts describes.
 *
 * 1. The store stops stepping the peer, and waits until the applier has finished the peer's entries.
 * 2. The engine atomically replaces the data in the region's range with the snapshot's tables, and writes the new
 *    metadata.
 * 3. The store replaces the peer with a new one that starts at the snapshot's index. After a failure it restarts the
 *    old peer instead.
 *
 * The snapshot may be from after a merge whose source still has a peer here. That peer is marked `gone` in the same
 * atomic step, so that even after a crash each key belongs to exactly one region. An overlap with any other region
 * blocks the installation.
 */

import { AssertionError } from '../../../base/assert.js';
import { ClosedError, NokvError } from '../../../base/errors.js';
import type { Failpoints } from '../../../base/failpoints.js';
import { containsRange } from '../../../base/key-range.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { LossRefusedError, type QuarantinedFile } from '../../../engine/region/salvager.js';
import { regionPut } from '../cluster/initial-metadata.js';
import { hasValueOf } from '../ingest/apply-ingest.js';
import type { Destroyer } from '../lifecycle/destroy.js';
import type { OrphanedDataCleaner } from '../lifecycle/orphaned-data.js';
import type { Peer } from '../peer.js';
import { assertAdvances } from '../region/invariants.js';
import type { RegionMeta } from '../region/metadata.js';
import type { Regions } from '../regions.js';

/** The store of the leader that has offered a snapshot, and that leader's term. */
export interface SnapshotOrigin {
  readonly store: number;
  readonly term: number;
}

export interface SnapshotInstallerHost {
  readonly db: ClusterDb;
  readonly failpoints?: Failpoints | undefined;
  readonly regions: Regions;
  readonly destroyer: Destroyer;
  readonly orphanedData: OrphanedDataCleaner;
  /** False once the store has closed or failed. */
  isRunning(): boolean;
  /** True while a recovery is writing new regions, whose ranges no snapshot may take. */
  isRebuilding(): boolean;
  /** Resolves when the applier has no more entries of the peer. */
  drained(peer: Peer): Promise<void>;
  /** See `Applier.pieceWaitOf` and `Applier.skipUnreadable`. */
  pieceWaitOf(peer: Peer): Uint8Array | undefined;
  skipUnreadable(peer: Peer, snapshot: RegionMeta): void;
  /**
   * Reports a verified snapshot. It is installed, unless there are `files`: corrupt ones with unreadable rows of other
   * regions too.
   */
  onVerified(snapshot: RegionMeta, origin: SnapshotOrigin, files: readonly QuarantinedFile[]): void;
  /** Called after the peers have been restarted, whether or not the installation succeeded. */
  onEnd(): void;
  /** Stops the store. */
  onFailure(error: unknown): void;
}

export type InstallOutcome = 'installed' | 'no longer needed' | 'deferred';

export class SnapshotInstaller {
  readonly #host: SnapshotInstallerHost;
  /** The peers whose data is being replaced. The store neither delivers messages to them nor sends theirs. */
  readonly #paused = new Set<Peer>();

  constructor(host: SnapshotInstallerHost) {
    this.#host = host;
  }

  /** True while a snapshot is replacing the data of this peer. */
  isInstallingFor(peer: Peer): boolean {
    return this.#paused.has(peer);
  }

  get isBusy(): boolean {
    return this.#paused.size > 0;
  }

  /** True if the transfer of a snapshot for this peer would serve a purpose now. */
  canUse(peer: Peer, snapshot: RegionMeta): boolean {
    if (this.#waitEndedBy(snapshot) !== undefined) return true;
    return this.#isRangeFree(snapshot) && !this.#dropsPieces(peer, snapshot);
  }

  /**
   * Returns the peer that waits for an unreadable piece of a large value which the snapshot has. It may be of another
   * region.
   */
  #waitEndedBy(snapshot: RegionMeta): Peer | undefined {
    return [...this.#host.regions.peers.values()].find((peer) => {
      const key = this.#host.pieceWaitOf(peer);
      return key !== undefined && hasValueOf(snapshot, peer.region, key);
    });
  }

  /**
   * True if the peer waits for an unreadable piece, and the snapshot lacks a part of its range, which may hold the only
   * pieces.
   */
  #dropsPieces(peer: Peer, snapshot: RegionMeta): boolean {
    return this.#host.pieceWaitOf(peer) !== undefined && !containsRange(snapshot, peer.region);
  }

  /** True if the range of a snapshot overlaps neither another region nor orphaned data that is being deleted. */
  #isRangeFree(snapshot: RegionMeta): boolean {
    const { regions, orphanedData, isRebuilding } = this.#host;
    if (isRebuilding()) return false;
    return regions.findOverlap(snapshot) === undefined && !orphanedData.isDeleting(snapshot);
  }

  /**
   * Installs the tables at `paths`. `snapshot` is the leader's metadata at the snapshot's index.
   * Unless the outcome is `installed`, the replica has its old data, and has only missed some messages. That holds
   * after a rejection too.
   * @throws (rejects) NokvError NOKV_BUSY if the range is not free; the errors of ClusterDb.installRows
   */
  async install(
    peer: Peer,
    snapshot: RegionMeta,
    paths: readonly string[],
    origin: SnapshotOrigin,
  ): Promise<InstallOutcome> {
    const { db, regions, isRunning, drained } = this.#host;
    // During the transfer the peer may have been removed, or may have caught up. Entries that it has acknowledged must
    // not be dropped.
    if (!regions.isCurrent(peer) || regions.isFrozen(peer) || peer.coversSnapshot(snapshot)) return 'no longer needed';
    const waiting = this.#waitEndedBy(snapshot);
    if (waiting !== undefined && !(waiting === peer && containsRange(snapshot, peer.region))) {
      this.#host.skipUnreadable(waiting, snapshot);
      return 'deferred';
    }
    // The snapshot proves nothing about keys that were split off, so a replica whose log has the split must keep them
    // by applying it.
    const isReachable = peer.log.matches(snapshot.applied, snapshot.appliedTerm);
    if (isReachable && peer.region.state === 'live' && !containsRange(snapshot, peer.region)) return 'deferred';
    this.#checkRangeFree(snapshot);
    let region = { ...snapshot, peerId: peer.region.peerId, origin: snapshot.applied };
    this.#pause(peer);
    let sources: readonly Peer[] = [];
    let isInstalled = false;
    try {
      await drained(peer);
      if (this.#dropsPieces(peer, snapshot)) return 'deferred';
      if (snapshot.applied > peer.region.applied) assertAdvances(peer.region, region);
      // This is a repair, and the replica keeps its log (fitness/lost-rows.ts). The entries just applied may have
      // changed its epoch.
      else if (peer.coversSnapshot(snapshot)) return 'no longer needed';
      else region = { ...region, origin: peer.region.origin };
      // The sources are looked up only now, because the entries just applied may have merged some of them.
      sources = regions.mergeSourcesOf(snapshot);
      for (const source of sources) this.#pause(source);
      for (const source of sources) await drained(source);
      if (!isRunning()) throw new ClosedError('install a snapshot');
      const gone = sources.map((source) => regionPut(mergedAway(source.region, region)));
      this.#host.failpoints?.hit('before-snapshot-install');
      await db.installRows(region.start, region.end, paths, [regionPut(region), ...gone]);
      isInstalled = true;
      // The installation for a replica without rows rewrites no table, so a corrupt one may still span the region.
      this.#host.onVerified(snapshot, origin, []);
      this.#host.failpoints?.hit('after-snapshot-install');
      return 'installed';
    } catch (error) {
      if (error instanceof LossRefusedError) {
        this.#host.onVerified(snapshot, origin, error.files);
        // A replica that cannot catch up without the snapshot fails it, so that the leader pauses before the next one.
        if (peer.log.matches(snapshot.applied, snapshot.appliedTerm)) return 'deferred';
      }
      if (error instanceof AssertionError) this.#host.onFailure(error);
      throw error;
    } finally {
      this.#paused.clear();
      // The entries after the index of a repair snapshot may have removed the peer meanwhile.
      if (isRunning() && regions.isCurrent(peer)) {
        this.#resume(isInstalled ? region : peer.region, sources, isInstalled);
      }
    }
  }

  /**
   * Replaces a peer with one that loads its state from the engine again, right after `prepare`. The installer must not
   * be busy.
   */
  async restart(peer: Peer, prepare: () => void): Promise<void> {
    const { regions, isRunning, drained } = this.#host;
    this.#pause(peer);
    await drained(peer);
    this.#paused.delete(peer);
    if (!isRunning() || !regions.isCurrent(peer)) return;
    prepare();
    this.#resume(peer.region, [], false);
  }

  /**
   * Replaces the paused peers. If a new peer cannot read its locks or its log, the store stops, because nothing else
   * would start it.
   */
  #resume(region: RegionMeta, sources: readonly Peer[], isInstalled: boolean): void {
    const { regions, destroyer, onEnd, onFailure } = this.#host;
    try {
      regions.startPeer(region);
      for (const source of sources) {
        if (isInstalled) destroyer.destroyMerged(source, true);
        else regions.startPeer(source.region);
      }
      onEnd();
    } catch (error) {
      onFailure(error);
    }
  }

  #checkRangeFree(snapshot: RegionMeta): void {
    if (this.isBusy) {
      throw new NokvError('NOKV_BUSY', 'Cannot install the snapshot: a replica is restarting', {
        retryable: true,
      });
    }
    if (this.#isRangeFree(snapshot)) return;
    const rivalId = this.#host.regions.findOverlap(snapshot)?.regionId;
    const why = rivalId === undefined ? 'are being deleted' : `still belong to region ${rivalId}`;
    const message = `Cannot install the snapshot: its keys ${why}`;
    throw new NokvError('NOKV_BUSY', message, { retryable: true });
  }

  #pause(peer: Peer): void {
    this.#paused.add(peer);
    peer.requests.beginSnapshotInstall();
  }
}

/**
 * The `gone` metadata of a merge source. It names the target even if this replica never applied the prepare step,
 * because that is how a restart tells a merged replica from a removed one.
 */
function mergedAway(source: RegionMeta, target: RegionMeta): RegionMeta {
  const dependency = source.dependsOn ?? {
    regionId: target.regionId,
    version: target.epochVersion,
    index: 0,
  };
  return { ...source, state: 'gone', dependsOn: dependency };
}
