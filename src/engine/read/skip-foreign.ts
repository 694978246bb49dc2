/** Moves the cursor of a scan or an iterator past the rows that are foreign to the root (base/rows/foreign-keys.ts). */

import type { ForeignRows } from '../../base/rows/foreign-keys.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { encodeKey, FAMILY_LOCK, userKeyOf } from '../key.js';

/** Leaves the cursor at the next row of the root, with one seek for each collection. @throws the errors of a seek */
export function skipForeign(cursor: EntryCursor, foreign: ForeignRows, isReverse: boolean): void {
  while (cursor.valid) {
    const { keyBytes, keyStart } = cursor;
    const family = keyBytes[keyStart] as number;
    if (keyBytes[keyStart + 1] !== 0xff && family !== FAMILY_LOCK) return;
    const span = foreign.spanFrom(userKeyOf(keyBytes.subarray(keyStart, keyStart + cursor.keyLength)), isReverse);
    if (span === undefined) return;
    const target = encodeKey(family, isReverse ? span.start : span.end);
    if (isReverse) cursor.seekBefore(target, 0, target.length);
    else cursor.seek(target, 0, target.length);
  }
}
