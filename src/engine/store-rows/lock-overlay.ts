/**
 * Shows the committed writes that a store still holds in locks (stored-locks.ts) to a read-only database. They go into
 * a memtable that has no WAL, at their commitTs, so every kind of read finds them as if the store had resolved the
 * locks.
 */

import type { Core } from '../core/core.js';
import { entrySize, putEntryHeader } from '../entry.js';
import { encodeKey } from '../key.js';
import { ArenaPool } from '../memtable/arena-pool.js';
import { FIRST_RECORD_AT, LoggedMemtable } from '../memtable/logged-memtable.js';
import { indexBytesFor, Memtable } from '../memtable/memtable.js';
import type { DecidedLocks } from './stored-locks.js';

/** Returns a sealed memtable with `writes`, all of which have the sequence number `seq`. */
export function overlayOf({ options, env }: Core, writes: DecidedLocks['writes'], seq: number): LoggedMemtable {
  const entries = writes.map((write) => ({ ...write, key: encodeKey(write.family, write.key) }));
  const bytes = entries.reduce(
    (sum, { key, value }) => sum + entrySize(key.length, value.length, true, true),
    FIRST_RECORD_AT,
  );
  const pool = new ArenaPool(bytes, indexBytesFor(options.memtable, entries.length), 0);
  const memtable = Memtable.create(options.memtable, pool.acquire(), env.random);
  const overlay = new LoggedMemtable(memtable, 0, undefined, pool, Infinity, 0);
  for (const { kind, key, value, version, expiresAt } of entries) {
    const at = overlay.cursor;
    const keyAt = putEntryHeader(overlay.view, at, kind, key.length, value.length, seq, version, expiresAt);
    overlay.data.set(key, keyAt);
    overlay.data.set(value, keyAt + key.length);
    overlay.cursor = keyAt + key.length + value.length;
    memtable.insert(at);
  }
  overlay.isSealed = true;
  return overlay;
}
