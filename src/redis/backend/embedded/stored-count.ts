/**
 * Loads the key counts when the gateway opens a database.
 *
 * The gateway ends every batch with a write of the counts. That row therefore has the database's newest sequence number
 * exactly when the gateway was the last writer. This also holds after a crash, which can cut the WAL only between
 * batches. If another program has written since, such as an import, or if the clock has been set back to before the
 * time of the counts, all keys are counted again and the expiry index is rebuilt.
 */

import { EMPTY_BYTES } from '../../../base/bytes/bytes.js';
import type { Clock } from '../../../base/env.js';
import type { BatchOperation } from '../../../engine/batch.js';
import type { Db } from '../../../engine/db.js';
import { NO_EXPIRY } from '../../../engine/entry.js';
import { FAMILY_SYSTEM } from '../../../engine/key.js';
import type { EntryReader } from '../../../engine/read/entry-reader.js';
import { DATABASES, databaseOf, spansOf } from '../../rows/row-keys.js';
import { fromReserve } from './full-disk.js';
import {
  addCount,
  COUNT_KEY,
  type Counts,
  decodeCount,
  EMPTY_KEY,
  encodeCount,
  EXPIRY_END,
  EXPIRY_PREFIX,
  expiryKey,
  EXPIRING,
  KEYS,
  noCounts,
  OWN_COUNT_KEY,
  rangeOfSpan,
} from './layout.js';
import { putOf, rangeDeleteOf } from './operations.js';
import { COLLECTION_ROWS, hasCollections } from './shared-range.js';

/** The number of keys that are counted in one turn of the event loop. */
const KEYS_PER_TURN = 4096;

/** Returns the key counts. It recounts if the stored counts are missing, stale, or in the format of an older build. */
export async function openCount(db: Db, reader: EntryReader, clock: Clock): Promise<Counts> {
  const nowMs = clock.nowMs();
  const stored = reader.get(FAMILY_SYSTEM, COUNT_KEY, nowMs);
  const found = stored === undefined ? undefined : decodeCount(stored);
  const isCurrent = found !== undefined && reader.seq === reader.visibleSeq && found.atMs <= nowMs;
  if (isCurrent && (reader.has(FAMILY_SYSTEM, OWN_COUNT_KEY, nowMs) || !hasCollections(db))) return found.counts;
  // The gateway has to start on a full disk too, or no client could delete anything.
  return fromReserve(db, () => recount(db, reader, clock));
}

async function recount(db: Db, reader: EntryReader, clock: Clock): Promise<Counts> {
  const nowMs = clock.nowMs();
  let writes: BatchOperation[] = [rangeDeleteOf(FAMILY_SYSTEM, EXPIRY_PREFIX, EXPIRY_END)];
  let keys = 0;
  const counts = noCounts();
  const add = (key: Uint8Array, expiresAt: number): void => {
    keys++;
    addCount(counts, KEYS + databaseOf(key), 1);
    if (expiresAt === NO_EXPIRY) return;
    addCount(counts, EXPIRING + databaseOf(key), 1);
    writes.push(putOf(FAMILY_SYSTEM, expiryKey(expiresAt, key), EMPTY_BYTES));
  };
  if (reader.has(FAMILY_SYSTEM, EMPTY_KEY, nowMs)) add(EMPTY_BYTES, reader.expiresAt);
  for (const span of Array.from({ length: DATABASES }, (_, i) => spansOf(i)).flat()) {
    const iterator = db.iterator(rangeOfSpan(span));
    iterator.hideForeign(COLLECTION_ROWS);
    try {
      for (let isRow = iterator.first(); isRow; isRow = iterator.next()) {
        add(iterator.key, iterator.expiresAt);
        if (keys % KEYS_PER_TURN !== 0) continue;
        await db.commit(writes, 'os');
        writes = [];
        await clock.nextTurn();
      }
    } finally {
      iterator.close();
    }
  }
  if (hasCollections(db)) writes.push(putOf(FAMILY_SYSTEM, OWN_COUNT_KEY, EMPTY_BYTES));
  writes.push(putOf(FAMILY_SYSTEM, COUNT_KEY, encodeCount(counts, nowMs)));
  await db.commit(writes, 'os');
  return counts;
}
