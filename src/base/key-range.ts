/** Whether keys and ranges lie within the range of a region. Pure; clients and stores share it. */
import { compareArrays } from './bytes/bytes.js';

/** `end` is exclusive. Undefined means no bound. */
export interface Range {
  readonly start: Uint8Array | undefined;
  readonly end: Uint8Array | undefined;
}

export function containsKey({ start, end }: Range, key: Uint8Array): boolean {
  if (start !== undefined && isLess(key, start)) return false;
  return end === undefined || isLess(key, end);
}

export function containsRange(region: Range, { start, end }: Range): boolean {
  const part = partIn(region, start, end);
  return part.start === start && part.end === end;
}

export function containsRead(
  region: Range,
  read: Range | { readonly keys: readonly Uint8Array[] },
): boolean {
  return 'keys' in read
    ? read.keys.every((key) => containsKey(region, key))
    : containsRange(region, read);
}

/** True if the two ranges have a key in common. */
export function overlaps(a: Range, b: Range): boolean {
  return startsBeforeEnd(a, b) && startsBeforeEnd(b, a);
}

/** Returns the part of a key range that lies within a region. A bound that the region does not move is returned as the same array. */
export function partIn(
  region: Range | undefined,
  start: Uint8Array | undefined,
  end: Uint8Array | undefined,
): Range {
  if (region === undefined) return { start, end };
  const isBefore =
    region.start !== undefined && (start === undefined || isLess(start, region.start));
  const isBehind = region.end !== undefined && (end === undefined || isLess(region.end, end));
  return { start: isBefore ? region.start : start, end: isBehind ? region.end : end };
}

const startsBeforeEnd = ({ start }: Range, { end }: Range): boolean =>
  start === undefined || end === undefined || isLess(start, end);

const isLess = (a: Uint8Array, b: Uint8Array): boolean => compareArrays(a, b) < 0;
