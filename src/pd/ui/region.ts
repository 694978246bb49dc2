/** A region, as the page works with it. */
import type { RegionView } from '../dashboard/view-types.js';

export interface Region {
  readonly id: number;
  /** '': no bound. */
  readonly start: string;
  readonly end: string;
  /** 0: none. */
  readonly leader: number;
  readonly stores: readonly number[];
  readonly bytes: number;
  /** Rows a second. */
  readonly writes: number;
  readonly reads: number;
  /** '': none. */
  readonly problem: string;
}

export function regionOf(view: RegionView): Region {
  const [id, start, end, leader, stores, bytes, writes, reads, , , problem] = view;
  return { id, start, end, leader, stores, bytes, writes, reads, problem };
}
