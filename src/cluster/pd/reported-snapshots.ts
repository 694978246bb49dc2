/**
 * The Raft snapshots in the latest reports of the stores, and the time at which each last advanced. All times are
 * monotonic.
 */

import type { SnapshotStatus } from '../rpc/messages/status.js';
import { byProgress, findSnapshot, SnapshotWatch } from '../rpc/snapshot-watch.js';
import { SILENT_MS } from './schedule/snapshot.js';

/**
 * A snapshot that no store reports any more is remembered for this long, while its replica catches up or its leader
 * tries again.
 */
const KEPT_MS = 1_800_000;

interface Watched {
  readonly watch: SnapshotWatch;
  seenMs: number;
  advancedMs: number;
}

export class ReportedSnapshots {
  /** The latest report of each store that has snapshots, by store id. */
  readonly #reports = new Map<number, { snapshots: readonly SnapshotStatus[]; ms: number }>();
  /** By region and target store. The entry that was seen longest ago comes first. */
  readonly #watched = new Map<string, Watched>();

  record(storeId: number, snapshots: readonly SnapshotStatus[], nowMs: number): void {
    for (const [key, { seenMs }] of this.#watched) {
      if (nowMs - seenMs <= KEPT_MS) break;
      this.#watched.delete(key);
    }
    if (snapshots.length === 0) {
      this.#reports.delete(storeId);
      return;
    }
    this.#reports.set(storeId, { snapshots, ms: nowMs });
    const all = this.#recent(nowMs);
    for (const own of snapshots) {
      if (findSnapshot(all, own.regionId, own.toStore) !== own) continue;
      const key = keyOf(own.regionId, own.toStore);
      const watched = this.#watched.get(key) ?? newWatched();
      watched.seenMs = nowMs;
      if (watched.watch.advances(own, all)) watched.advancedMs = nowMs;
      this.#watched.delete(key);
      this.#watched.set(key, watched);
    }
  }

  /**
   * The time at which the snapshot of a region for a store last advanced. It is -Infinity if no store has reported
   * that.
   */
  advancedMs(regionId: number, toStore: number): number {
    return this.#watched.get(keyOf(regionId, toStore))?.advancedMs ?? -Infinity;
  }

  /** Lists the snapshots of the stores that still report. Those that have come furthest are first. */
  list(nowMs: number): readonly SnapshotStatus[] {
    return this.#recent(nowMs).sort(byProgress);
  }

  #recent(nowMs: number): SnapshotStatus[] {
    const reports = [...this.#reports.values()];
    return reports.flatMap(({ snapshots, ms }) => (nowMs - ms <= SILENT_MS ? snapshots : []));
  }
}

const keyOf = (regionId: number, toStore: number): string => `${regionId} ${toStore}`;

const newWatched = (): Watched => ({
  watch: new SnapshotWatch(),
  seenMs: 0,
  advancedMs: -Infinity,
});
