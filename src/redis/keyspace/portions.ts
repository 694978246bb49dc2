/** Iteration over a collection reads it in portions. They start small and grow, because the caller may stop early. */

const PORTION_MAX = 65_536;

/**
 * Ranges that cover [start, end). On a cluster (`isRemote`) each fetch runs the command again. There the portions keep
 * growing, or the cost would be quadratic.
 */
export function* portionsOf(
  start: number,
  end: number,
  isRemote: boolean,
  firstSize = 16,
): Generator<[from: number, to: number]> {
  for (let from = start, size = firstSize; from < end;) {
    yield [from, Math.min(from + size, end)];
    from += size;
    size = Math.min(4 * size, Math.max(PORTION_MAX, isRemote ? from - start : 0));
  }
}
