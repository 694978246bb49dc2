/**
 * Checks the values after an invalid record in a value-log segment. A crash can leave such a record at the end of a
 * segment, and then nothing points to it or past it. If a table does, the segment is corrupt, and the backup would be
 * too.
 */

import { SLICE_BYTES } from '../../base/time/sliced-work.js';
import { KIND_VALUE_POINTER } from '../entry.js';
import type { OpenTable } from '../tree/tree-version.js';
import { pointerFileNumber, pointerStart } from '../value-pointer.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** A step ends after this many entries, or after SLICE_BYTES bytes of entries and values. */
const STEP_ENTRIES = 4096;

/**
 * Reads every value of the tables that lies in the segment at or after `from`. @throws CorruptionError if one is
 * corrupt
 */
export function* checkValuesBehind(
  tables: readonly OpenTable[],
  valueLog: ValueLogReader,
  fileNumber: number,
  from: number,
): Generator<void, void, void> {
  for (const { meta, reader } of tables) {
    if (!meta.valueLog.some((reference) => reference.fileNumber === fileNumber)) continue;
    const cursor = reader.newCursor({ fillCache: false });
    try {
      let [entries, bytes] = [0, 0];
      for (cursor.first(); cursor.valid; cursor.next()) {
        if (++entries % STEP_ENTRIES === 0 || bytes >= SLICE_BYTES) {
          bytes = 0;
          yield;
        }
        const { kind, keyLength, valueBytes, valueStart, valueLength } = cursor;
        bytes += keyLength + valueLength;
        if (kind !== KIND_VALUE_POINTER) continue;
        if (pointerFileNumber(valueBytes, valueStart) !== fileNumber) continue;
        if (pointerStart(valueBytes, valueStart) >= from) bytes += valueLog.read(valueBytes, valueStart).length;
      }
    } finally {
      cursor.close();
    }
  }
}
