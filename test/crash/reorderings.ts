/**
 * Enumerates power losses in which few operations are reordered: either up to three unsynced operations reach the disk,
 * or all but up to three do. Most recovery bugs need no more.
 *
 * An operation is a write, a truncation, or a change of a directory. Here it reaches the disk atomically, with all its
 * sectors and its change of size. The random power losses cover partial operations.
 */

import type { Prng } from '../../src/base/prng.js';
import type { ChosenCrash, CrashPiece } from '../../src/tools/sim/env/mem-crash.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';

/** How many operations may be out of order. */
const OPERATIONS_MAX = 3;

/** A summary of the cases that fewOperations has enumerated. */
export interface Reordered {
  /** Unsynced operations. */
  readonly operations: number;
  /** True if every set of one to three operations was tried, and not only a sample. */
  readonly isComplete: boolean;
}

/**
 * Calls `crash` with every policy that keeps one to three unsynced operations, and every one that loses them, as long
 * as there are at most `limit` of each; with a sample of `limit` otherwise.
 */
export function fewOperations(
  fs: MemFs,
  random: Prng,
  limit: number,
  crash: (policy: ChosenCrash, how: string) => void,
): Reordered {
  const operations = unsyncedOperations(fs);
  const count = operations.length;
  const isComplete = subsetCount(count) <= limit;
  if (count > 0) {
    for (const isKept of [true, false]) {
      for (const set of isComplete ? allSubsets(count) : someSubsets(count, limit, random)) {
        const chosen = new Set(set.map((index) => operations[index] as number));
        const how = `${isKept ? 'keeps only' : 'loses only'} operations ${set.join(' ')} of ${count}`;
        crash(
          withOperations((operation) => chosen.has(operation) === isKept),
          how,
        );
      }
    }
  }
  return { operations: count, isComplete };
}

/**
 * Numbers the unsynced operations. File changes have their stamps, and directory changes have negative numbers, in
 * order.
 */
function unsyncedOperations(fs: MemFs): number[] {
  const found = new Set<number>();
  fs.crashClone(
    withOperations((operation) => {
      found.add(operation);
      return true;
    }, 'all'),
  );
  return [...found];
}

/**
 * Returns a policy that leaves each piece in its newest state whose operation reached the disk. If `ask` is 'all',
 * older states are queried too.
 */
function withOperations(isThere: (operation: number) => boolean, ask: 'newest' | 'all' = 'newest'): ChosenCrash {
  let changes = 0;
  const choose = ({ kind, stamps = [] }: CrashPiece): number => {
    if (kind === 'directory') return isThere(-++changes) ? 1 : 0;
    let choice = 0;
    for (let state = stamps.length - 1; state > 0; state--) {
      if (!isThere(stamps[state] as number)) continue;
      choice = Math.max(choice, state);
      if (ask === 'newest') break;
    }
    return choice;
  };
  return { choose };
}

function subsetCount(count: number): number {
  return count + (count * (count - 1)) / 2 + (count * (count - 1) * (count - 2)) / 6;
}

/** All sets of one to OPERATIONS_MAX numbers below `count`. */
function allSubsets(count: number): number[][] {
  const sets: number[][] = [];
  for (let a = 0; a < count; a++) {
    sets.push([a]);
    for (let b = a + 1; b < count; b++) {
      sets.push([a, b]);
      for (let c = b + 1; c < count; c++) sets.push([a, b, c]);
    }
  }
  return sets;
}

function someSubsets(count: number, limit: number, random: Prng): number[][] {
  return Array.from({ length: limit }, () => {
    const size = 1 + random.below(OPERATIONS_MAX);
    return [...new Set(Array.from({ length: size }, () => random.below(count)))];
  });
}
