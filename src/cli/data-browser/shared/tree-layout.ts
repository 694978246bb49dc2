/** Arranges the tables of the tree for drawing. It has no DOM, so tests can call it directly. */

import type { Span, TreeTable } from './tree-messages.js';

/** L0 is drawn in at most this many lanes. The top lane takes all tables that lie deeper. */
export const LANES_MAX = 24;
/**
 * Narrower tables are drawn together with their neighbors, so the number of elements depends only on the width of the
 * window.
 */
const BLOCK_PIXELS_MIN = 6;

/** The visible part of the key axis, which runs from 0 to 1. */
export interface Zoom {
  readonly start: number;
  readonly end: number;
}

export const WHOLE: Zoom = { start: 0, end: 1 };
/** A narrower view would show the rounding of the positions. */
const ZOOM_MIN = 1e-7;

/** Returns the zoom of this length around `middle`, moved so that it stays on the axis. */
export function zoomAround(middle: number, wanted: number): Zoom {
  const length = Math.max(ZOOM_MIN, Math.min(1, wanted));
  const start = Math.max(0, Math.min(1 - length, middle - length / 2));
  return { start, end: start + length };
}

export const overlap = (a: Span, b: Span): boolean => a.lower < b.upper && b.lower < a.upper;

/** True if the table is in its level after the edit with this index. */
export const isPresent = ({ added, removed = Infinity }: TreeTable, edit: number): boolean =>
  added <= edit && edit < removed;

export type Totals = Pick<TreeTable, 'bytes' | 'valueBytes' | 'entries' | 'deletes' | 'rangeDeletes'>;

export function totalsOf(tables: readonly TreeTable[]): Totals {
  const totals = { bytes: 0, valueBytes: 0, entries: 0, deletes: 0, rangeDeletes: 0 };
  for (const table of tables) {
    totals.bytes += table.bytes;
    totals.valueBytes += table.valueBytes;
    totals.entries += table.entries;
    totals.deletes += table.deletes;
    totals.rangeDeletes += table.rangeDeletes;
  }
  return totals;
}

/** Returns the number of leading items for which `isBefore` is true. It must be false for all later items. */
export function countBefore<T>(items: readonly T[], isBefore: (item: T) => boolean): number {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (isBefore(items[middle] as T)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/**
 * Stacks the tables of L0 like the sublevels of Pebble: a table lies above every older table that it overlaps. The top
 * lane comes first, and each lane is in key order.
 */
export function lanesOf(tables: readonly TreeTable[]): TreeTable[][] {
  const lanes: TreeTable[][] = [];
  for (const table of tables.toSorted((a, b) => a.maxSeq - b.maxSeq || a.number - b.number)) {
    const placeIn = (lane: readonly TreeTable[]): number => countBefore(lane, ({ upper }) => upper <= table.lower);
    const below = lanes
      .slice(0, LANES_MAX - 1)
      .findLastIndex((lane) => (lane[placeIn(lane)]?.lower ?? Infinity) < table.upper);
    const lane = (lanes[below + 1] ??= []);
    if (below + 1 === LANES_MAX - 1) lane.push(table);
    else lane.splice(placeIn(lane), 0, table);
  }
  lanes[LANES_MAX - 1]?.sort((a, b) => a.lower - b.lower);
  return lanes.reverse();
}

/** Maps bounds to the pixels of the drawing. */
export interface Scale {
  readonly positions: readonly number[];
  readonly zoom: Zoom;
  readonly width: number;
}

export function pixelOf({ positions, zoom, width }: Scale, bound: number): number {
  return (((positions[bound] as number) - zoom.start) / (zoom.end - zoom.start)) * width;
}

/** One or more neighboring ranges that are drawn as one element. `left` and `right` are pixels within the drawing. */
export interface Block<T> {
  readonly items: T[];
  readonly lower: number;
  upper: number;
  readonly left: number;
  right: number;
}

/** Returns the visible blocks of a lane. `items` are ordered by their lower bounds. */
export function blocksOf<T extends Span>(items: readonly T[], scale: Scale): Block<T>[] {
  const blocks: Block<T>[] = [];
  for (const item of items) {
    const left = Math.max(0, pixelOf(scale, item.lower));
    const right = Math.min(scale.width, pixelOf(scale, item.upper));
    if (left >= scale.width) break;
    if (right <= 0) continue;
    const last = blocks.at(-1);
    const isCrowded = last !== undefined && left - last.left < BLOCK_PIXELS_MIN && right - left < BLOCK_PIXELS_MIN;
    if (last !== undefined && (isCrowded || item.lower < last.upper)) {
      last.items.push(item);
      last.upper = Math.max(last.upper, item.upper);
      last.right = Math.max(last.right, right);
    } else {
      blocks.push({ items: [item], lower: item.lower, upper: item.upper, left, right });
    }
  }
  return blocks;
}
