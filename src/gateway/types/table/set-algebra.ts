/** Intersection, union and difference of one or more sets. Each gives its members once, and reads as it goes. */
import { NameSet } from './member-ref.js';
import type { MemberTable } from './member-table.js';
import { slotRange } from './members.js';

const FIRST_PORTION = 512;
/** With up to so many sets, members are looked up in each of them. With more, they are remembered in memory. */
const FEW_SETS = 4;

export function intersection(sets: readonly MemberTable[]): Iterable<Uint8Array> {
  const [smallest, ...others] = [...sets].sort((a, b) => a.size - b.size);
  return filtered(smallest as MemberTable, others, true);
}

export function* union(sets: readonly MemberTable[]): Generator<Uint8Array> {
  if (sets.length <= FEW_SETS) {
    const sorted = [...sets].sort((a, b) => b.size - a.size);
    for (const [i, set] of sorted.entries()) yield* filtered(set, sorted.slice(0, i), false);
    return;
  }
  const seen = new NameSet();
  for (const set of sets) for (const name of set.names()) if (seen.add(name)) yield name;
}

export function* difference(sets: readonly MemberTable[]): Generator<Uint8Array> {
  const first = sets[0] as MemberTable;
  const lookedUp: MemberTable[] = [];
  const excluded = new NameSet();
  for (const set of sets.slice(1)) {
    if (sets.length <= FEW_SETS || set.size >= first.size) lookedUp.push(set);
    else for (const name of set.names()) excluded.add(name);
  }
  for (const name of filtered(first, lookedUp, false)) if (!excluded.has(name)) yield name;
}

/** The members of `set` that are in all `others`, or in none. Portions grow, because the caller may stop early. */
function* filtered(
  set: MemberTable,
  others: readonly MemberTable[],
  isInOthers: boolean,
): Generator<Uint8Array> {
  for (let start = 0, end = FIRST_PORTION; start < set.size; start = end, end *= 8) {
    const portion = (): Iterable<Uint8Array> =>
      set.namesAt(() => slotRange(start, Math.min(end, set.size)));
    for (const other of others) other.rows?.prefetch(portion);
    for (const name of portion()) {
      if (others.every((other) => other.has(name) === isInOthers)) yield name;
    }
  }
}
