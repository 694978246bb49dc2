/**
 * The entries of a table that can be read: a corrupt block becomes a finding, and reading goes on behind it.
 */

import { compareArrays, compareBytes } from '../../base/bytes/bytes.js';
import { CorruptionError } from '../../base/errors.js';
import { keySuccessor } from '../key.js';
import type { TableCursor } from '../sst/table-cursor.js';
import type { TableReader } from '../sst/table-reader.js';
import { type FindingList, reportedRangeOf } from './findings.js';

/** Encoded keys, half-open; undefined is no bound. */
export interface EntryRange {
  readonly lower: Uint8Array | undefined;
  readonly upper: Uint8Array | undefined;
}

export const ALL_ENTRIES: EntryRange = { lower: undefined, upper: undefined };

/** Receives an inclusive range of encoded keys whose entries are lost, before any later entry is yielded. */
type OnCorruption = (lower: Uint8Array, upper: Uint8Array) => void;

/** Entries in internal order: each is the cursor itself, borrowed until the next one is taken. */
export function* soundEntries(
  table: TableReader,
  range: EntryRange,
  findings: Pick<FindingList, 'addError'>,
  onCorruption: OnCorruption = () => undefined,
): Generator<TableCursor, void, void> {
  let from: Uint8Array | undefined = range.lower ?? new Uint8Array(0);
  while (from !== undefined) {
    from = yield* entriesUpToDamage(table, from, range.upper, findings, onCorruption);
  }
}

/** Yields entries from a key on, until corruption. Returns the key at which to resume, or undefined at the end. */
function* entriesUpToDamage(
  table: TableReader,
  from: Uint8Array,
  upper: Uint8Array | undefined,
  findings: Pick<FindingList, 'addError'>,
  onCorruption: OnCorruption,
): Generator<TableCursor, Uint8Array | undefined, void> {
  let cursor: TableCursor | undefined;
  try {
    cursor = table.newCursor({ fillCache: false });
    for (cursor.seek(from, 0, from.length); cursor.valid; cursor.next()) {
      if (upper !== undefined && isAtOrAbove(cursor, upper)) return undefined;
      yield cursor;
    }
    return undefined;
  } catch (error) {
    if (!(error instanceof CorruptionError) || error.file !== table.path) throw error;
    const damaged = table.rangeAt(error.offset);
    findings.addError(error, reportedRangeOf(damaged.lower, damaged.upper));
    onCorruption(damaged.lower, damaged.upper);
    // Reading can resume only if the corruption is confined to one block.
    const isOneBlock = compareArrays(damaged.upper, table.meta.upper) < 0;
    const next = keySuccessor(damaged.upper);
    return isOneBlock && compareArrays(next, from) > 0 ? next : undefined;
  } finally {
    cursor?.close();
  }
}

function isAtOrAbove(cursor: TableCursor, upper: Uint8Array): boolean {
  const { keyBytes, keyStart, keyLength } = cursor;
  return compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0;
}
