/** A region as the dashboard page uses it. */

import type { RegionView } from '../dashboard/view-types.js';

export interface Region {
  readonly id: number;
  /** An empty string means that the range is unbounded on that side. */
  readonly start: string;
  readonly end: string;
  /** The store id of the leader, or 0 if there is none. */
  readonly leader: number;
  readonly stores: readonly number[];
  readonly bytes: number;
  /** In rows per second. */
  readonly writes: number;
  readonly reads: number;
  /** An empty string means that the region is healthy. */
  readonly problem: string;
}

export function regionOf(view: RegionView): Region {
  const [id, start, end, leader, stores, bytes, writes, reads, , , problem] = view;
  return { id, start, end, leader, stores, bytes, writes, reads, problem };
}
