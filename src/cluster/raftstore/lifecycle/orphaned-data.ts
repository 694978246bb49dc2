/**
 * Deletes orphaned data: keys in the engine that lie in no live region of this store, such as those of a removed
 * replica.
 *
 * The cleaner finds the gaps between the live regions, and deletes the data in one gap at a time. That is safe because
 * no Raft entry writes outside a live region or one that is still being destroyed, and because a snapshot for an
 * overlapping range waits until the deletion has finished.
 */

import type { Log } from '../../../base/env.js';
import { hasCode } from '../../../base/errors.js';
import { gapsBetween, isSameRange, overlaps, type UserRange } from '../../../base/key-range.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { WAITS_TO_BE_ADDED } from '../region/bootstrap-agreement.js';
import type { Regions } from '../regions.js';
import { OrphanedValueCollector } from './orphaned-values.js';

export interface OrphanedDataHost {
  readonly db: ClusterDb;
  readonly log: Log;
  readonly regions: Regions;
  /** True while a Raft snapshot is being installed. */
  isInstalling(): boolean;
}

/** The delay before a scan, so that a store that gives many regions away deletes their data together. */
const DELAY_TICKS = 50;
/** The interval of the periodic scan. It finds data that was still in a memtable during an earlier scan. */
const RESCAN_TICKS = 3_000;

export class OrphanedDataCleaner {
  readonly #host: OrphanedDataHost;
  readonly values: OrphanedValueCollector;
  /** Ticks until the next scan. */
  #ticksLeft: number;
  /**
   * The gaps deleted since a replica was last destroyed. Size estimates may still show data there, so scans skip them.
   */
  #cleared: readonly UserRange[] = [];
  #clearing: UserRange | undefined = undefined;

  constructor(host: OrphanedDataHost) {
    this.#host = host;
    this.values = new OrphanedValueCollector(host.db, host.log);
    // An earlier process may have left orphaned data behind.
    this.#ticksLeft = DELAY_TICKS;
  }

  get isClearing(): boolean {
    return this.#clearing !== undefined;
  }

  /** Schedules a scan, because a replica has been destroyed. */
  scheduleScan(): void {
    this.#cleared = [];
    // A store that loses one replica after another must not put the scan off for ever.
    this.#ticksLeft = Math.min(this.#ticksLeft, DELAY_TICKS);
  }

  /** True if data in this range is being deleted. */
  isDeleting(range: UserRange): boolean {
    return this.#clearing !== undefined && overlaps(this.#clearing, range);
  }

  tick(): void {
    this.values.tick();
    if (this.isClearing || --this.#ticksLeft > 0) return;
    this.#ticksLeft = RESCAN_TICKS;
    const { regions, isInstalling } = this.#host;
    // A bootstrapping region has no range yet, so its range would look like a gap.
    const isBootstrapping = [...regions.pending.values()].some(({ problem }) => problem !== WAITS_TO_BE_ADDED);
    if (isInstalling() || isBootstrapping) {
      this.#ticksLeft = DELAY_TICKS;
      return;
    }
    const [next] = this.#findOrphanedRanges();
    if (next !== undefined) void this.#clear(next);
  }

  #findOrphanedRanges(): readonly UserRange[] {
    const { db, regions } = this.#host;
    const live = [...regions.peers.values()].flatMap((peer) => (peer.region.state === 'live' ? [peer.region] : []));
    const gaps = gapsBetween([...live, ...regions.leaving]).filter(
      (gap) => !this.#cleared.some((one) => isSameRange(one, gap)),
    );
    if (gaps.length === 0) return [];
    const sizes = db.sizes();
    return gaps.filter(({ start, end }) => sizes.bytesIn(start, end) > 0);
  }

  async #clear(range: UserRange): Promise<void> {
    const { db, log } = this.#host;
    this.#clearing = range;
    try {
      await db.installRows(range.start, range.end, [], []);
      log.write('info', 'orphaned data deleted');
      this.values.onDataDeleted();
      this.#cleared = [...this.#cleared, range];
      // Look for another gap at the next tick.
      this.#ticksLeft = 1;
    } catch (error) {
      if (!hasCode(error, 'NOKV_CLOSED')) {
        log.write('warn', 'cannot delete orphaned data, retrying later', {
          message: String(error),
        });
      }
      this.#ticksLeft = DELAY_TICKS;
    } finally {
      this.#clearing = undefined;
    }
  }
}
