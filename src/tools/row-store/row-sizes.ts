/** Walks the keys of a range and the lengths of their values, without reading the value log. */

import { SLICE_BYTES } from '../../base/time/sliced-work.js';
import type { Db } from '../../engine/db.js';
import type { EntryCursor } from '../../engine/iterators/entry-cursor.js';
import { ValueMemory } from '../../engine/iterators/value-memory.js';
import { SCAN_PAUSED } from '../../engine/read/async-steps.js';
import { userKey } from '../../engine/read/row.js';
import type { Scan } from '../../engine/read/scan.js';
import type { RowRange } from '../../engine/requests.js';
import { rowBytesOf } from '../../engine/sst/size-samples.js';

export interface RowSize {
  /** The stored key, which includes the prefix of its collection. */
  readonly key: Uint8Array;
  /** The size of the key's value. */
  readonly value_bytes: number;
}

const STEP_ROWS = 4096;

/**
 * Calls `visit` for each row in key order. It awaits `onStep` after STEP_ROWS rows or SLICE_BYTES bytes of table
 * entries, whichever comes first, and also among deleted and expired entries, which may be gigabytes.
 * @throws (rejects) the error of `onStep`; CorruptionError, IoError
 */
export async function visitRowSizes(
  db: Db,
  { columnFamily, prefix, gte, lt }: RowRange,
  visit: (row: RowSize) => void,
  onStep: () => Promise<void>,
): Promise<void> {
  const given = Object.entries({ columnFamily, prefix, gte, lt }).filter(([, value]) => value !== undefined);
  const scan = db.scan({ keysOnly: true, ...Object.fromEntries(given) });
  const memory = new ValueMemory();
  let [stepRows, stepBytes] = [0, 0];
  const rowOf = (cursor: unknown): RowSize => {
    const { kind, keyBytes, keyStart, keyLength, valueBytes, valueStart, valueLength } = cursor as EntryCursor;
    stepRows++;
    stepBytes += keyLength + valueLength;
    return {
      key: userKey(keyBytes, keyStart, keyLength, memory),
      value_bytes: rowBytesOf(keyLength, kind, valueBytes, valueStart, valueLength) - keyLength,
    };
  };
  scan.decodeCopiesWith(() => ({ rowOf }), false);
  scan.pauseAtDeadEntries();
  try {
    for (let row = nextOf(scan); row !== undefined; row = nextOf(scan)) {
      if (row !== 'paused') visit(row);
      if (row === 'paused' || stepRows === STEP_ROWS || stepBytes >= SLICE_BYTES) {
        [stepRows, stepBytes] = [0, 0];
        await onStep();
      }
    }
  } finally {
    scan.close();
  }
}

/** Returns the next row, 'paused' among dead entries, or undefined at the end. */
function nextOf(scan: Scan): RowSize | 'paused' | undefined {
  try {
    return scan.next() as RowSize | undefined;
  } catch (error) {
    if (error === SCAN_PAUSED) return 'paused';
    throw error;
  }
}
