/**
 * Checks the values after an invalid record in a value-log segment. A crash can leave such a record at the end of a
 * segment, and then nothing points to it or past it. If a table does, the segment is corrupt, and the backup would be
 * too.
 */

import { KIND_VALUE_POINTER } from '../entry.js';
import type { OpenTable } from '../tree/tree-version.js';
import { pointerFileNumber, pointerStart } from '../value-pointer.js';
import type { ValueLogReader } from '../vlog/reader.js';

/** The number of entries per step. */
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
      let entries = 0;
      for (cursor.first(); cursor.valid; cursor.next()) {
        if (++entries % STEP_ENTRIES === 0) yield;
        const { kind, valueBytes, valueStart } = cursor;
        if (kind !== KIND_VALUE_POINTER) continue;
        if (pointerFileNumber(valueBytes, valueStart) !== fileNumber) continue;
        if (pointerStart(valueBytes, valueStart) >= from) valueLog.read(valueBytes, valueStart);
      }
    } finally {
      cursor.close();
    }
  }
}
