/**
 * Tracks the key range for which each snapshot is valid.
 *
 * A timestamp from PD is valid for all keys. A snapshot that a region names is valid only for the range that the region
 * had at that time: the other half of an earlier split, or a neighbour that is merged in later, may hold acknowledged
 * writes with later versions. The read that takes such a snapshot therefore sends the epoch of its route, and every
 * later read at the snapshot must lie within that route.
 */

import { NokvError } from '../../../base/errors.js';
import { containsRead } from '../../../base/key-range.js';
import type { GetCall, ReadSnapshot, ScanCall } from '../../../cluster/rpc/messages/kv.js';
import type { Route } from './routes.js';

export class SnapshotScopes {
  readonly #routes = new WeakMap<ReadSnapshot, Route>();
  /** The snapshots given as a wall time whose read spans regions, possibly over several requests. */
  readonly #spanning = new WeakSet<ReadSnapshot>();

  /** Records that the read at a snapshot spans regions, even if some of its requests go to a single one. */
  markSpanning(at: ReadSnapshot): void {
    if (at.version === 0) this.#spanning.add(at);
  }

  /**
   * Binds a snapshot given as a wall time to the one region that the whole read touches. That region may then serve a
   * time at which PD was down. A read that spans regions is never bound, because their versions have no common order at
   * such a time.
   */
  bindToRegion(at: ReadSnapshot | undefined, route: Route | undefined): ReadSnapshot | undefined {
    if (at?.version !== 0 || this.#spanning.has(at)) return at;
    return { ...at, regionId: route?.regionId ?? 0 };
  }

  /** Records the route of the region that has named a snapshot. */
  add(at: ReadSnapshot, route: Route): void {
    const isPartial = route.start !== undefined || route.end !== undefined;
    if (at.regionId !== 0 && isPartial) this.#routes.set(at, route);
  }

  /** True if the snapshot is valid for all keys. */
  isWhole(at: ReadSnapshot): boolean {
    return !this.#routes.has(at);
  }

  /** @throws NokvError NOKV_CHANGED if the read leaves the range of its snapshot */
  mustCover(call: GetCall | ScanCall): void {
    const route = call.at && this.#routes.get(call.at);
    if (route === undefined || containsRead(route, call)) return;
    throw new NokvError('NOKV_CHANGED', 'Cannot read: the snapshot belongs to another region', {
      hint: 'Begin again',
    });
  }
}
