/** Converts the entries of an inspected WAL segment into the forms that a merge with tables needs. */

import { compareBytes } from '../../base/bytes/bytes.js';
import {
  entryKeyLength,
  entryKeyStart,
  entryKind,
  entrySeq,
  entryValueLength,
  entryValueStart,
  entryVersion,
  KIND_RANGE_DELETE,
} from '../entry.js';
import { ArenaPool } from '../memtable/arena-pool.js';
import { indexBytesFor, Memtable } from '../memtable/memtable.js';
import type { RangeTombstone } from '../range-tombstones.js';
import type { Inspection } from './open-inspection.js';
import type { WalInspection } from './wal-inspection.js';

/** The entries of a log in order; the bytes are copied into an arena of their own. */
export function memtableOf(wal: WalInspection, { env }: Inspection): Memtable {
  const pool = new ArenaPool(wal.length, indexBytesFor('skiplist', wal.entries.length), 0);
  const arena = pool.acquire();
  new Uint8Array(arena.data).set(wal.bytes.subarray(0, wal.length));
  const memtable = Memtable.create('skiplist', arena, env.random);
  for (const at of wal.entries) memtable.insert(at);
  return memtable;
}

/** Returns the range deletes of a log. */
export function tombstonesOfLog({ view, bytes, entries }: WalInspection): RangeTombstone[] {
  return entries
    .filter((at) => entryKind(view, at) === KIND_RANGE_DELETE)
    .map((at) => {
      const keyStart = entryKeyStart(view, at);
      const valueStart = entryValueStart(view, at);
      return {
        lower: bytes.slice(keyStart, keyStart + entryKeyLength(view, at)),
        upper: bytes.slice(valueStart, valueStart + entryValueLength(view, at)),
        version: entryVersion(view, at),
        seq: entrySeq(view, at),
      };
    })
    .filter(({ lower, upper }) => compareBytes(lower, 0, lower.length, upper, 0, upper.length) < 0);
}
