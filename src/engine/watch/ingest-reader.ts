/**
 * Produces the change events of an ingest from its tables. For each table, the range deletes come first, and then the
 * rows in key order, with the oldest version of a key first. Rows that a range delete of the same table covers are
 * omitted.
 */

import { compareBytes, equalBytes } from '../../base/bytes/bytes.js';
import type { EncodedRange } from '../../base/key-range.js';
import { SEQ_MAX } from '../../base/limits.js';
import type { Change } from '../../base/rows/change.js';
import { ingestName } from '../changes/change-history.js';
import { KIND_DELETE, NO_EXPIRY } from '../entry.js';
import { userKeyOf } from '../key.js';
import type { DbParts } from '../parts.js';
import { RangeTombstones } from '../range-tombstones.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { rangeDeleted } from './change-of.js';
import { meets } from './range-index.js';

/** Placeholders. The caller fills in the token and marks the last change. */
const UNPLACED = { token: '', isWhole: false };

/** @throws CorruptionError, IoError */
export function* changesOfIngest(
  parts: DbParts,
  tables: readonly TableMeta[],
  range: EncodedRange,
): Generator<Change, void, undefined> {
  const { core, env } = parts;
  for (const meta of tables) {
    if (!meets(range, meta.lower, meta.upper)) continue;
    const path = core.history.pathOf(ingestName(meta.fileNumber));
    const table = TableReader.open(env.fs, path, meta, core.blockCache);
    try {
      yield* changesOf(table, range);
    } finally {
      table.close();
    }
  }
}

function* changesOf(table: TableReader, range: EncodedRange): Generator<Change, void, undefined> {
  const all = table.rangeTombstones();
  for (const { lower, upper, version, seq } of all) {
    if (meets(range, lower, upper)) yield rangeDeleted(lower, upper, versionOf(version, seq), UNPLACED);
  }
  const tombstones = new RangeTombstones(all);
  const cursor = table.newCursor();
  try {
    let key = new Uint8Array(0);
    let versions: Change[] = [];
    for (cursor.seek(range.lower, 0, range.lower.length); cursor.valid; cursor.next()) {
      const { keyBytes, keyStart, keyLength, version, seq } = cursor;
      const { upper } = range;
      if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) break;
      const isSame = keyLength === key.length && equalBytes(keyBytes, keyStart, key, 0, keyLength);
      if (!isSame) {
        yield* versions.reverse();
        versions = [];
        key = keyBytes.slice(keyStart, keyStart + keyLength);
      }
      if (tombstones.covers(key, 0, keyLength, version, seq, SEQ_MAX, SEQ_MAX)) continue;
      const origin = { ...versionOf(version, seq), ...UNPLACED };
      if (cursor.kind === KIND_DELETE) {
        versions.push({ type: 'del', key: userKeyOf(key), ...origin });
        continue;
      }
      const { valueBytes, valueStart, valueLength, expiresAt } = cursor;
      const value = valueBytes.slice(valueStart, valueStart + valueLength);
      const expiry = expiresAt === NO_EXPIRY ? {} : { expiresAt };
      versions.push({ type: 'put', key: userKeyOf(key), value, ...expiry, ...origin });
    }
    yield* versions.reverse();
  } finally {
    cursor.close();
  }
}

function versionOf(version: number, seq: number): { readonly version?: number } {
  return version === seq ? {} : { version };
}
