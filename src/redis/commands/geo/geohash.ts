/**
 * A position is the score of a member of a sorted set, as in Redis. The map is a grid of 2^26 columns and rows. The
 * score interleaves the bits of column and row, so each cell of a coarser grid is one range of scores.
 */

/** Degrees. */
export interface Position {
  readonly longitude: number;
  readonly latitude: number;
}

// On disk, frozen.
export const LONGITUDE_MAX = 180;
export const LATITUDE_MAX = 85.05112878;
export const GRID_BITS = 26;

const BASE32 = '0123456789bcdefghjkmnpqrstuvwxyz';

/** The column or row of a coordinate, where the axis from -max to max has 2^bits cells. */
export function cellOf(degrees: number, max: number, bits = GRID_BITS): number {
  return Math.floor(((degrees + max) / (2 * max)) * 2 ** bits);
}

export function interleave(column: number, row: number): number {
  const high = 2 * spread(column >>> 16) + spread(row >>> 16);
  return high * 2 ** 32 + (2 * spread(column & 0xffff) + spread(row & 0xffff));
}

export function encodePosition({ longitude, latitude }: Position, latitudeMax = LATITUDE_MAX): number {
  return interleave(cellOf(longitude, LONGITUDE_MAX), cellOf(latitude, latitudeMax));
}

/** The center of the cell. Any score gives a position on the map. */
export function decodePosition(score: number): Position {
  const high = Math.floor(Math.trunc(score) / 2 ** 32);
  const cell = (shift: number): number => gather(high >>> shift) * 2 ** 16 + gather(score >>> shift);
  return { longitude: centerOf(cell(1), LONGITUDE_MAX), latitude: centerOf(cell(0), LATITUDE_MAX) };
}

/** The standard geohash, whose grid reaches the poles. Redis pads its ten characters with a zero. */
export function geohashText(position: Position): string {
  const hash = encodePosition(position, 90);
  let text = '';
  for (let shift = 2 * GRID_BITS - 5; shift >= 0; shift -= 5) {
    text += BASE32.charAt(Math.floor(hash / 2 ** shift) % 32);
  }
  return `${text}0`;
}

function centerOf(cell: number, max: number): number {
  const edge = (at: number): number => (at / 2 ** GRID_BITS) * (2 * max) - max;
  return Math.min(max, (edge(cell) + edge(cell + 1)) / 2);
}

/** Moves 16 bits to the even positions of a word. */
function spread(bits: number): number {
  let word = 0;
  for (let i = 0; i < 16; i++) word |= (bits & (1 << i)) << i;
  return word;
}

/** The reverse of `spread`. */
function gather(word: number): number {
  let bits = 0;
  for (let i = 0; i < 16; i++) bits |= (word >>> i) & (1 << i);
  return bits;
}
