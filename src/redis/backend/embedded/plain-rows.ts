/** Lists and deletes spans of internal rows, such as the elements of collections, in an embedded database. */
import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import { KIND_DELETE, KIND_RANGE_DELETE, NO_EXPIRY } from '../../../engine/entry.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { encodeKey } from '../../../engine/key.js';
import { AT_END, AT_KEY } from '../../../engine/read/key-walk.js';
import type { RowPage } from '../../backend.js';
import type { BoundedSpan, RowSpan } from '../../keyspace/row-keys.js';
import { rangeOfSpan } from './layout.js';
import { type KeySource, PASSED_MAX } from './live-keys.js';
import { nameOfFamily } from '../../../engine/requests.js';
import { familyOfRow, rowOfStored, storedKeyOfRow, storedSpanOf } from '../local-rows.js';

/** Up to this many rows are deleted individually, because a range tombstone for each small collection would slow down all reads. */
const ONE_BY_ONE_MAX = 256;

export function listStoredRows(reader: EntryReader, span: RowSpan, max: number): RowPage {
  const keys: Uint8Array[] = [];
  const expiries: number[] = [];
  const { family, ...stored } = storedSpanOf(span);
  const walk = reader.walk({ ...rangeOfSpan(stored), columnFamily: nameOfFamily(family) });
  try {
    let step = walk.step(PASSED_MAX);
    for (; step === AT_KEY && keys.length < max; step = walk.step(PASSED_MAX)) {
      keys.push(rowOfStored(family, walk.key));
      expiries.push(walk.expiresAt);
    }
    return { keys, expiries, next: step === AT_END ? undefined : rowOfStored(family, walk.key) };
  } finally {
    walk.close();
  }
}

/** Deletes a span as part of the current closure. The span must have no pending writes. */
export function dropStoredRows({ reader, pending }: KeySource, span: BoundedSpan): void {
  const { keys, next } = listStoredRows(reader, span, ONE_BY_ONE_MAX);
  const family = familyOfRow(span.start);
  if (next === undefined) {
    for (const key of keys)
      pending.write(KIND_DELETE, family, storedKeyOfRow(key), EMPTY_BYTES, NO_EXPIRY);
    return;
  }
  const upper = encodeKey(family, storedKeyOfRow(span.end));
  pending.write(KIND_RANGE_DELETE, family, storedKeyOfRow(span.start), upper, NO_EXPIRY);
}
