/**
 * The empty key of Redis in a digest. Its value lies among rows of ours (docs/internals/redis-storage.md), and moves when a
 * database becomes part of a cluster. Wherever it lies, it counts as a row of the default family with an empty key. Its version is no part
 * of the digest, since it moves by being written again.
 */
import { SEQ_MAX } from '../../base/limits.js';
import type { EntryReader } from '../read/entry-reader.js';
import { FAMILY_DEFAULT, FAMILY_NOTES, FAMILY_SYSTEM, KEY_TERMINATOR } from '../key.js';
import { NO_ROWS, RowDigest, type RowTotals } from './row-digest.js';

export const REDIS_EMPTY_KEY = new TextEncoder().encode('redis/empty');
/** Where it may lie, one of them at a time: in a cluster, and in a database of its own. */
export const EMPTY_KEY_PLACES = [
  { family: FAMILY_NOTES, key: REDIS_EMPTY_KEY },
  { family: FAMILY_SYSTEM, key: REDIS_EMPTY_KEY },
] as const;

const ENCODED = Uint8Array.of(FAMILY_DEFAULT, KEY_TERMINATOR);

/** One row, or none. */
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
