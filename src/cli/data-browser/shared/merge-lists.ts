/**
 * A three-way merge of lists, as diff3 does it for lines. An element is never merged with another one, because nothing
 * proves that two different elements at one position describe the same thing.
 */

import { diffArrays } from 'diff';

/** The cost of a comparison grows with the square of the edits. Beyond this many, the whole list counts as replaced. */
const EDITS_MAX = 1000;

/** Replaces the elements [start, end) of the base. An insertion has an empty range. */
interface Hunk {
  readonly start: number;
  readonly end: number;
  readonly items: readonly string[];
}

/**
 * Returns `base` with the changes of both sides. Where they overlap and differ, `mine` wins and `hasConflict` is true.
 * If both sides insert at one position, the elements of `theirs` come first. If the changes have more than one reading,
 * the result is `mine` as a whole, with a conflict.
 */
export function mergeLists(
  base: readonly string[],
  mine: readonly string[],
  theirs: readonly string[],
): { items: string[]; hasConflict: boolean } {
  const own = hunksOf(base, mine);
  const all = hunksOf(base, theirs);
  const onlyTheirs = all.filter((other) => !own.some((hunk) => isSame(hunk, other)));
  const isEqual = onlyTheirs.length === 0 && all.length === own.length;
  if (all.length > 0 && !isEqual && isAmbiguous(base, own, onlyTheirs)) return { items: [...mine], hasConflict: true };
  let hasConflict = false;
  const others = onlyTheirs.filter((other) => {
    const overlaps = own.some(({ start, end }) => start < other.end && other.start < end);
    hasConflict ||= overlaps;
    return !overlaps;
  });
  const parts: (readonly string[])[] = [];
  let at = 0;
  for (const { start, end, items } of [...others, ...own].sort((a, b) => a.start - b.start || a.end - b.end)) {
    parts.push(base.slice(at, start), items);
    at = end;
  }
  return { items: [...parts, base.slice(at)].flat(), hasConflict };
}

/**
 * True if an element is removed and inserted again, or inserted by both sides. A diff shows a move in the first way, so
 * a merge could bring back an element that the other side has removed, or repeat one.
 */
function isAmbiguous(base: readonly string[], own: readonly Hunk[], others: readonly Hunk[]): boolean {
  const removed = new Set([...own, ...others].flatMap(({ start, end }) => base.slice(start, end)));
  const ownItems = new Set(own.flatMap(({ items }) => items));
  const otherItems = others.flatMap(({ items }) => items);
  return (
    [...ownItems, ...otherItems].some((item) => removed.has(item)) || otherItems.some((item) => ownItems.has(item))
  );
}

const isSame = (a: Hunk, b: Hunk): boolean =>
  a.start === b.start && a.end === b.end && a.items.join('\0') === b.items.join('\0');

function hunksOf(base: readonly string[], changed: readonly string[]): Hunk[] {
  const hunks = shortestHunks(base, changed);
  if (base.length === changed.length) {
    // With repeated elements, as in [0, 0, 0], a diff may explain a replacement as a shift.
    const inPlace = replacements(base, { start: 0, end: base.length, items: changed });
    if (inPlace.length <= hunks.reduce((sum, { start, end }) => sum + end - start, 0)) return inPlace;
  }
  return hunks.flatMap((hunk) => (hunk.end - hunk.start === hunk.items.length ? replacements(base, hunk) : hunk));
}

/** Splits a hunk that keeps its length into one hunk for each changed element. */
function replacements(base: readonly string[], { start, items }: Hunk): Hunk[] {
  return items.flatMap((item, i) =>
    item === base[start + i] ? [] : { start: start + i, end: start + i + 1, items: [item] },
  );
}

function shortestHunks(base: readonly string[], changed: readonly string[]): Hunk[] {
  const changes = diffArrays([...base], [...changed], { maxEditLength: EDITS_MAX });
  if (changes === undefined) return [{ start: 0, end: base.length, items: changed }];
  const hunks: Hunk[] = [];
  let at = 0;
  for (const { added, removed, value } of changes) {
    const end = added ? at : at + value.length;
    if (added || removed) {
      const open = hunks.at(-1)?.end === at ? hunks.pop() : undefined;
      hunks.push({ start: open?.start ?? at, end, items: [...(open?.items ?? []), ...(added ? value : [])] });
    }
    at = end;
  }
  return hunks;
}
