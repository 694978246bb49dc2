/**
 * The placeholders that stand for the bounds of regions in the status for a user without any grant of keys.
 *
 *   start   "(hidden)+" and a tag
 *   end     "(hidden)-" and a tag
 *
 * A tag is a keyed hash of the bound in 16 hexadecimal digits. It is equal on all nodes, so a client can tell which
 * regions are adjacent, but learns nothing about their keys. Every start sorts before every end, so a client that takes
 * the placeholders for keys sees valid ranges without gaps.
 */

import { gapsBetween, type UserRange } from './key-range.js';

export const HIDDEN_BOUND = '(hidden)';

const TAG_BYTES = 8;
const PLACEHOLDER = /^\(hidden\)[+-]([0-9a-f]{16})$/;
const OPEN = '';

/** `hash` must have a key that the user cannot learn. An open bound stays open. */
export function hiddenRange({ start, end }: UserRange, hash: (bound: Uint8Array) => Uint8Array): UserRange {
  const placeholder = (sign: string, bound: Uint8Array): Uint8Array =>
    Buffer.from(HIDDEN_BOUND + sign + Buffer.from(hash(bound)).toString('hex', 0, TAG_BYTES));
  return { start: start && placeholder('+', start), end: end && placeholder('-', end) };
}

/** Returns undefined for a real key. */
const tagOf = (bound: Uint8Array | undefined): string | undefined =>
  bound === undefined ? OPEN : PLACEHOLDER.exec(Buffer.from(bound).toString('latin1'))?.[1];

export const isHiddenBound = (bound: Uint8Array | undefined): boolean => (tagOf(bound) ?? OPEN) !== OPEN;

export const hasHiddenBound = ({ start, end }: UserRange): boolean => isHiddenBound(start) || isHiddenBound(end);

/**
 * Like `gapsBetween`, for the ranges of regions in statuses. With hidden bounds, it returns only the first gap. It
 * returns none if just some nodes hide their bounds, as during an upgrade, because a tag cannot be compared with a key.
 */
export function gapsBetweenRegions(ranges: readonly UserRange[]): UserRange[] {
  if (!ranges.some(hasHiddenBound)) return gapsBetween(ranges);
  if (ranges.some(({ start, end }) => tagOf(start) === undefined || tagOf(end) === undefined)) return [];
  const byStart = Map.groupBy(ranges, ({ start }) => tagOf(start));
  // This list of the ends that can be reached from the first key grows while the loop walks it.
  const reached: (Uint8Array | undefined)[] = [undefined];
  for (const bound of reached) {
    for (const { end } of byStart.get(tagOf(bound)) ?? []) {
      if (end === undefined) return [];
      reached.push(end);
    }
    byStart.delete(tagOf(bound));
  }
  return [{ start: reached.at(-1), end: [...byStart.values()][0]?.[0]?.start }];
}
