/**
 * Digests the empty Redis key. Its value is stored in a hidden column family (docs/internals/redis.md), and moves to
 * another one when a database is migrated to a cluster. In either place, it counts as a row of the default family with
 * an empty key. Its version is not digested, because the move rewrites it.
 */

import { isEmptyRange } from '../../base/key-range.js';
import { SEQ_MAX } from '../../base/limits.js';
import { NO_ROWS, RowDigest, type RowTotals } from '../digest/row-digest.js';
import { keyRangeOf } from '../key-range.js';
import { FAMILY_DEFAULT, FAMILY_REPLICATED_SYSTEM, FAMILY_SYSTEM, KEY_TERMINATOR } from '../key.js';
import type { RowRange } from '../requests.js';
import type { EntryReader } from './entry-reader.js';
import type { StoredRow } from './row.js';

export const REDIS_EMPTY_KEY = new TextEncoder().encode('redis/empty');
/** Where the key is stored in a cluster and in a standalone database. It exists in at most one of these places. */
export const EMPTY_KEY_PLACES = [
  { family: FAMILY_REPLICATED_SYSTEM, key: REDIS_EMPTY_KEY },
  { family: FAMILY_SYSTEM, key: REDIS_EMPTY_KEY },
] as const;

const ENCODED = Uint8Array.of(FAMILY_DEFAULT, KEY_TERMINATOR);

/** Returns the totals of the empty Redis key: one row if it exists, else none. */
export function digestEmptyKey(reader: EntryReader, atMs: number, versionMax = SEQ_MAX): RowTotals {
  for (const { family, key } of EMPTY_KEY_PLACES) {
    const value = reader.get(family, key, atMs, versionMax);
    if (value === undefined) continue;
    const digest = new RowDigest();
    digest.add(ENCODED, 0, ENCODED.length, 0, reader.expiresAt, value, 0, value.length);
    return digest;
  }
  return NO_ROWS;
}

/** True if an ascending scan of this range starts at the empty key of the default column family. */
export function coversEmptyKey(range: RowRange): boolean {
  const { columnFamily = 'default', limit } = range;
  const keys = keyRangeOf(range);
  return columnFamily === 'default' && limit !== 0 && !keys.start?.length && !isEmptyRange(keys);
}

/** The stored row as an export shows it. */
export function asRedisRow<R extends StoredRow>(row: R): R & { readonly isRedis: true } {
  return { ...row, key: new Uint8Array(0), isRedis: true };
}
