/**
 * Measures the approximate sizes of a store's regions, which it caches for a few seconds, and the free space of its
 * disk.
 */

import type { Env } from '../../../base/env.js';
import { ClosedError } from '../../../base/errors.js';
import type { RangeSizes } from '../../../engine/estimate/range-sizes.js';
import { freeBytes } from '../../../engine/files/free-bytes.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { RegionMeta } from '../region/metadata.js';

const FRESH_MS = 5_000;

interface KnownSize {
  readonly epochVersion: number;
  readonly bytes: number;
}

export class StoreSizes {
  readonly #env: Env;
  readonly #db: ClusterDb;
  #sizes: RangeSizes | undefined = undefined;
  /** The cached sizes, by region id. */
  #known = new Map<number, KnownSize>();
  /**
   * True if the cached sizes may be guesses. Other callers refresh `#sizes` too, so `#sizes.isGuessing` may be newer.
   */
  #isGuessing = false;
  #refreshedMs: number = Number.NEGATIVE_INFINITY;

  constructor(env: Env, db: ClusterDb) {
    this.#env = env;
    this.#db = db;
  }

  /** The free space of the disk, or 0 if it is unknown. It is not cached, because PD adds it to the store's size. */
  get freeBytes(): number {
    const free = freeBytes(this.#env, this.#db.db.workdir);
    return Number.isFinite(free) ? free : 0;
  }

  /** @see RangeSizes.isGuessing */
  get isGuessing(): boolean {
    this.#refresh();
    return this.#isGuessing || this.#sizes?.isGuessing === true;
  }

  /** The approximate size of a region's data. */
  bytesOf({ regionId, epochVersion, start, end }: RegionMeta): number {
    // An uninitialized peer has no bounds, and would count all the data of the store.
    if (epochVersion === 0) return 0;
    this.#refresh();
    const known = this.#known.get(regionId);
    if (known?.epochVersion === epochVersion) return known.bytes;
    const bytes = Math.round(this.#sizes?.bytesIn(start, end) ?? 0);
    this.#known.set(regionId, { epochVersion, bytes });
    this.#isGuessing ||= this.#sizes?.isGuessing === true;
    return bytes;
  }

  #refresh(): void {
    const nowMs = this.#env.clock.monotonicMs();
    if (nowMs - this.#refreshedMs < FRESH_MS) return;
    this.#refreshedMs = nowMs;
    try {
      this.#sizes = this.#db.sizes();
      this.#known = new Map();
      this.#isGuessing = this.#sizes.isGuessing;
    } catch (error) {
      // Keep the previous estimates.
      if (!(error instanceof ClosedError)) throw error;
    }
  }
}
