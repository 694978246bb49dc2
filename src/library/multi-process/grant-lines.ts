/**
 * Names the wait lines of a grant. A member and the owner use the same names, so that the member has one place in each
 * line of the owner.
 */

import type { EncodedRange } from '../../base/key-range.js';
import { CONTENDED_KEYS_MAX } from '../../engine/concurrency/wait-lines.js';
import { keyText } from '../../engine/concurrency/write-set.js';

/** The line of the grants that cover all keys. No encoded key is empty. */
const LINE_OF_ALL = '';

/** `written` has encoded keys as latin-1 strings, and `ranges` is sorted and disjoint. */
export function linesOf(
  written: readonly string[],
  ranges: readonly EncodedRange[],
  coversAll: boolean,
): readonly string[] {
  const lines = new Set(written.slice(0, CONTENDED_KEYS_MAX));
  // Transactions that scan from one position meet in its line, whichever rows they find.
  for (const { lower } of ranges.slice(0, CONTENDED_KEYS_MAX)) lines.add(keyText(lower, 0, lower.length));
  if (coversAll) lines.add(LINE_OF_ALL);
  return [...lines];
}
