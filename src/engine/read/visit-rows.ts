/** Walks over the rows of a range synchronously, without a snapshot object or a read set. */

import { KIND_VALUE_POINTER } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import type { RangeOptions } from '../key-range.js';
import { userKeyOf } from '../key.js';
import type { ReadState } from '../read-state/read-view.js';
import type { ValueLogReader } from '../vlog/reader.js';
import { openFlat, rowQueryOf } from './open-visible.js';

/**
 * Visits the rows that are visible at `seq` and the wall time `nowMs`. `visit` borrows the bytes, and must not use the
 * database.
 */
export function visitRows(
  { valueLog }: { readonly valueLog: ValueLogReader },
  { state, seq, nowMs }: { readonly state: ReadState; readonly seq: number; readonly nowMs: number },
  range: RangeOptions,
  visit: (key: Uint8Array, value: Uint8Array) => void,
): void {
  const cursor: EntryCursor = openFlat(state, rowQueryOf(range, seq, nowMs));
  try {
    for (cursor.first(); cursor.valid; cursor.next()) {
      const { keyBytes, keyStart, keyLength, valueBytes, valueStart, valueLength } = cursor;
      visit(
        userKeyOf(keyBytes.subarray(keyStart, keyStart + keyLength)),
        cursor.kind === KIND_VALUE_POINTER
          ? valueLog.read(valueBytes, valueStart)
          : valueBytes.subarray(valueStart, valueStart + valueLength),
      );
    }
  } finally {
    cursor.close();
  }
}
