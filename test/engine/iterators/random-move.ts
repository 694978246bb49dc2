/** Moves a cursor at random, and with it an index into the sorted array that the cursor should match. */

import { compareArrays } from '../../../src/base/bytes/bytes.js';
import type { Prng } from '../../../src/base/prng.js';
import type { EntryCursor } from '../../../src/engine/iterators/entry-cursor.js';
import { keyName, keyOf, previousKeyAt } from '../model-entry.js';

type Cursor = Pick<EntryCursor, 'seek' | 'seekBefore' | 'first' | 'last' | 'next' | 'prev'> &
  Partial<Pick<EntryCursor, 'nextKey'>>;

/**
 * Seeks go to one of the first `keys` key names. The other fields are weights; each of the four absolute moves has
 * weight 1.
 */
export interface Moves {
  readonly keys: number;
  readonly next: number;
  readonly prev: number;
  readonly nextKey: number;
}

/** Makes one move from the index `at`, and returns the new index, which may be outside of `rows`. */
export function moveAtRandom(
  random: Prng,
  cursor: Cursor,
  rows: readonly { readonly key: Uint8Array }[],
  at: number,
  moves: Moves,
): number {
  const key = keyOf(keyName(random.below(moves.keys)));
  const current = rows[at];
  const choice = random.below(current ? 4 + moves.next + moves.prev + moves.nextKey : 4);
  const countBelow = rows.filter((row) => compareArrays(row.key, key) < 0).length;
  if (choice === 0) cursor.seek(key, 0, key.length);
  else if (choice === 1) cursor.seekBefore(key, 0, key.length);
  else if (choice === 2) cursor.first();
  else if (choice === 3) cursor.last();
  if (choice < 4) return [countBelow, previousKeyAt(rows, countBelow), 0, previousKeyAt(rows, rows.length)][choice]!;
  if (choice < 4 + moves.next) {
    cursor.next();
    return at + 1;
  }
  if (choice < 4 + moves.next + moves.prev) {
    cursor.prev();
    return previousKeyAt(rows, at);
  }
  cursor.nextKey!();
  return rows.findLastIndex((row) => compareArrays(row.key, current!.key) === 0) + 1;
}
