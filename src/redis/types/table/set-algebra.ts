/** Intersection, union and difference of one or more sets. Each gives its members once, and reads as it goes. */

import { portionsOf } from '../../keyspace/portions.js';
import { NameSet } from './member-ref.js';
import type { MemberTable } from './member-table.js';
import { slotRange } from './members.js';

const FIRST_PORTION = 512;
/** With up to this many sets, members are looked up in each of them. With more, they are remembered in memory. */
const FEW_SETS = 4;

/** Computes a lower bound for the size of a result from the sizes of the sets. */
export type LeastSize = (sizes: readonly number[]) => number;

export const LEAST_SIZES = {
  intersection: (sizes) => (sizes.length === 1 ? (sizes[0] as number) : 0),
  union: (sizes) => sizes.reduce((most, size) => Math.max(most, size)),
  difference: (sizes) => sizes.reduce((rest, size) => Math.max(0, rest - size)),
} satisfies Record<string, LeastSize>;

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

/** The members of `set` that are in all `others`, or in none. */
function* filtered(set: MemberTable, others: readonly MemberTable[], isInOthers: boolean): Generator<Uint8Array> {
  for (const [start, end] of portionsOf(0, set.size, set.isRemote, FIRST_PORTION)) {
    const names = set.namesAt(() => slotRange(start, end));
    // Only a cluster reads the portion more than once.
    const portion = set.isRemote ? [...names] : names;
    for (const other of others) other.rows?.prefetch(() => portion);
    for (const name of portion) {
      if (others.every((other) => other.has(name) === isInOthers)) yield name;
    }
  }
}
