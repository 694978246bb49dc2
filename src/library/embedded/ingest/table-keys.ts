/**
 * Keeps an ingest from storing a row under a key that its fields contradict. Queries trust the `key` of a definition,
 * so `where` would return such a row for another tenant.
 */

import { compareArrays, compareBytes } from '../../../base/bytes/bytes.js';
import type { Env, Fs } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { prefixEnd, successorOf } from '../../../base/key-range.js';
import { runSliced, SLICE_BYTES, type SlicedWork } from '../../../base/time/sliced-work.js';
import { KIND_PUT, NO_EXPIRY } from '../../../engine/entry.js';
import type { EntryCursor } from '../../../engine/iterators/entry-cursor.js';
import { encodeKey, FAMILY_DEFAULT } from '../../../engine/key.js';
import { TableReader } from '../../../engine/sst/table-reader.js';
import type { CollectionKeys } from '../../indexes/collection-keys.js';
import { indexedValue } from '../../indexes/format/entries.js';
import { stepsOf } from '../../indexes/maintenance/steps.js';
import { keysAt } from '../../indexes/tools/stored-definitions.js';
import { keyAtPosition } from '../../indexes/upgrade/position.js';
import { keyOfRow } from './table-collections.js';
import type { CheckedCollection } from './table-versions.js';

/** Counts the fixed cost of checking a row towards the size of a slice. */
const BYTES_PER_ROW = 64;

interface RowBounds {
  readonly gte: Uint8Array;
  readonly lt: Uint8Array;
}

/**
 * Checks the rows of one collection against the key that it will have after the ingest. It reads nothing if the
 * collection has no key.
 * @throws (rejects) NokvError NOKV_INVALID, which names the first misplaced row; CorruptionError; the reason of
 * `signal`
 */
export async function mustMatchKeys(
  place: object,
  { fs, clock }: Pick<Env, 'fs' | 'clock'>,
  { path, files, definition, isNew }: CheckedCollection,
  signal: AbortSignal | undefined,
): Promise<void> {
  if (definition?.key === undefined) return;
  const { upgrading } = definition;
  // The key holds only for the rows that an upgrade has rewritten. The upgrade checks the others itself.
  if (upgrading !== undefined && upgrading.after === undefined) return;
  const keys = keysAt(place, path, definition);
  const { prefix } = keys.format;
  const end = upgrading?.after === undefined ? prefixEnd(prefix) : successorOf(keyAtPosition(keys, upgrading.after));
  const bounds = { gte: prefix, lt: end as Uint8Array };
  for (const file of files) await runSliced(checkTable(fs, file, keys, bounds, clock.nowMs()), clock, { signal });
  if (!isNew) return;
  // An earlier ingest or import may have left rows without a definition, which this one would make readable.
  for await (const step of stepsOf(keys.host, bounds, { signal })) {
    for (const { key, value } of step) {
      const refusal = keys.ownKey?.refusalOf(key, indexedValue(keys, value));
      if (refusal === undefined) continue;
      const hint =
        'The database already has this row, without a definition. Ingest correct tables into an empty database';
      throw cannotIngest(`the definition of collection "${keys.name}"`, refusal, hint);
    }
  }
}

/** Checks the newest entry of each key. Older and expired entries may date from before the collection had its key. */
function* checkTable(fs: Fs, file: string, keys: CollectionKeys, { gte, lt }: RowBounds, nowMs: number): SlicedWork {
  const [lower, upper] = [encodeKey(FAMILY_DEFAULT, gte), encodeKey(FAMILY_DEFAULT, lt)];
  const reader = TableReader.openAlone(fs, file);
  const row = reader.newCursor();
  try {
    let [bytes, sliceEnd] = [0, SLICE_BYTES];
    for (row.seek(lower, 0, lower.length); row.valid; row.nextKey()) {
      const { keyBytes, keyStart, keyLength, valueBytes, valueStart, valueLength } = row;
      if (compareBytes(keyBytes, keyStart, keyLength, upper, 0, upper.length) >= 0) break;
      if (row.kind === KIND_PUT && (row.expiresAt === NO_EXPIRY || row.expiresAt > nowMs)) {
        const value = indexedValue(keys, valueBytes.subarray(valueStart, valueStart + valueLength));
        const refusal = keys.ownKey?.refusalOf(keyOfRow(row), value);
        if (refusal !== undefined && !isDeleted(reader, row)) {
          const hint =
            'No row has been ingested. Correct the key or the fields of this row, and build the tables again';
          throw cannotIngest('the tables', refusal, hint);
        }
      }
      bytes += keyLength + valueLength + BYTES_PER_ROW;
      if (bytes < sliceEnd) continue;
      yield bytes;
      sliceEnd = bytes + SLICE_BYTES;
    }
    // Many small tables must not add up to one long slice.
    yield bytes;
  } finally {
    row.close();
    reader.close();
  }
}

/** True if a range delete of the same table hides the entry, as it may in an export with `allVersions`. */
function isDeleted(reader: TableReader, { keyBytes, keyStart, keyLength, version, seq }: EntryCursor): boolean {
  const key = keyBytes.subarray(keyStart, keyStart + keyLength);
  return reader.rangeTombstones().some((one) => {
    const isNewer = one.version > version || (one.version === version && one.seq > seq);
    return isNewer && compareArrays(one.lower, key) <= 0 && compareArrays(key, one.upper) < 0;
  });
}

function cannotIngest(what: string, { message, details }: NokvError, hint: string): NokvError {
  const problem = message.replace(/^Cannot/, 'cannot');
  return new NokvError('NOKV_INVALID', `Cannot ingest ${what}: ${problem}`, { details, hint });
}
