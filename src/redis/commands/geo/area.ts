/** Circles and boxes on a sphere, and the ranges of scores that cover them. Lengths are meters. */

import { cellOf, GRID_BITS, interleave, LATITUDE_MAX, LONGITUDE_MAX, type Position } from './geohash.js';

/** These constants have the same values as in Redis. */
const EARTH_RADIUS = 6372797.560856;
const HALF_EQUATOR = 20037726.37;
const DEGREE = Math.PI / 180;

/** A cell and its neighbors, as steps east and north. Unsorted results have this order in Redis. */
const NEIGHBORS = [
  [0, 0],
  [0, 1],
  [0, -1],
  [1, 0],
  [-1, 0],
  [1, 1],
  [-1, 1],
  [1, -1],
  [-1, -1],
] as const;

/** A box or a circle. For a circle, both `halfWidth` and `halfHeight` are the radius. */
export interface Shape {
  readonly isBox: boolean;
  readonly halfWidth: number;
  readonly halfHeight: number;
}

/** Computes the distance with the haversine formula. */
export function distanceBetween(a: Position, b: Position): number {
  const [from, to] = [a.latitude * DEGREE, b.latitude * DEGREE];
  if (a.longitude === b.longitude) return EARTH_RADIUS * Math.abs(to - from);
  const north = Math.sin((to - from) / 2);
  const east = Math.sin((b.longitude * DEGREE - a.longitude * DEGREE) / 2);
  const haversine = north * north + Math.cos(from) * Math.cos(to) * east * east;
  return 2 * EARTH_RADIUS * Math.asin(Math.sqrt(Math.min(1, haversine)));
}

/** The distance from the center; undefined for a point outside of the shape. */
export function distanceWithin(center: Position, shape: Shape, point: Position): number | undefined {
  const distance = distanceBetween(center, point);
  if (!shape.isBox) return distance <= shape.halfWidth ? distance : undefined;
  const corner = { longitude: center.longitude, latitude: point.latitude };
  if (distanceBetween(center, corner) > shape.halfHeight) return undefined;
  return distanceBetween(corner, point) <= shape.halfWidth ? distance : undefined;
}

/** Ranges [min, max) that do not overlap: at most nine, and some more at the edge of the map. */
export function coveringRanges(center: Position, shape: Shape): (readonly [min: number, max: number])[] {
  const reach = reachOf(center, shape);
  for (let bits = finestGrid(center, shape); ; bits--) {
    const columns = spanOf(center.longitude, reach.longitude, LONGITUDE_MAX, bits);
    const rows = spanOf(center.latitude, reach.latitude, LATITUDE_MAX, bits);
    if (bits > 1 && [columns, rows].some((span) => span.has(-2) || span.has(2))) continue;
    const cells = NEIGHBORS.filter(([east, north]) => columns.has(east) && rows.has(north)).flatMap(([east, north]) =>
      columns.at(east).flatMap((column) => rows.at(north).map((row) => interleave(column, row))),
    );
    const scores = 4 ** (GRID_BITS - bits);
    return Array.from(new Set(cells), (cell) => [cell * scores, (cell + 1) * scores]);
  }
}

/** How many degrees a point of the shape can be from the center. */
function reachOf(center: Position, { halfWidth, halfHeight }: Shape): Position {
  const latitude = halfHeight / EARTH_RADIUS / DEGREE;
  const nearestToPole = Math.min(90, Math.abs(center.latitude) + latitude);
  const angle = Math.min(Math.PI, halfWidth / EARTH_RADIUS);
  const sine = Math.sin(angle / 2) / Math.cos(nearestToPole * DEGREE);
  return { latitude, longitude: (2 * Math.asin(Math.min(1, sine))) / DEGREE };
}

/** Bits of a grid whose cells are about as large as the shape. Cells are narrower near the poles. */
function finestGrid({ latitude }: Position, { isBox, halfWidth, halfHeight }: Shape): number {
  const radius = isBox ? Math.hypot(halfWidth, halfHeight) : halfWidth;
  const polar = [66, 80].filter((limit) => Math.abs(latitude) > limit).length;
  const bits = Math.ceil(Math.log2(HALF_EQUATOR / Math.abs(radius))) - 1 - polar;
  // Scores at longitude 180 are above 2^53, where a range of one score cannot be expressed.
  return Math.max(1, Math.min(GRID_BITS - 1, bits));
}

/** The cells of one axis that a shape touches, by their steps from the cell of its center. */
interface Span {
  has(step: number): boolean;
  at(step: number): number[];
}

function spanOf(degrees: number, reach: number, max: number, bits: number): Span {
  const center = cellOf(degrees, max, bits);
  const first = cellOf(degrees - reach, max, bits);
  const last = cellOf(degrees + reach, max, bits);
  return {
    has: (step) => first <= center + step && center + step <= last,
    at: (step) => {
      const cell = (center + step) & (2 ** bits - 1);
      // The largest coordinate is encoded in a cell of its own, just outside of the grid.
      return cell === 0 ? [0, 2 ** bits] : [cell];
    },
  };
}
