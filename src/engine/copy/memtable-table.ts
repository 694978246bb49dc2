/**
 * Writes a snapshot of a memtable to a table of a backup. Unlike a flush, it keeps every entry up to a sequence number.
 * The memtable may take more writes meanwhile. The work is done in steps, because it runs on the main thread.
 */

import { compareBytes } from '../../base/bytes/bytes.js';
import { CHECKSUM_XXH64, checksum } from '../../base/bytes/checksum.js';
import { CHECKSUM_CRC32 } from '../../base/bytes/crc32.js';
import type { Fs } from '../../base/env.js';
import type { JobSteps } from '../../base/files/job-steps.js';
import { MIB } from '../../base/limits.js';
import { hex32 } from '../../base/text/hex.js';
import { entryKeyLength, entryKeyStart, entrySeq, entryValueLength, entryValueStart, entryVersion } from '../entry.js';
import type { EntryCursor } from '../iterators/entry-cursor.js';
import { FIRST_RECORD_AT, type LoggedMemtable } from '../memtable/logged-memtable.js';
import type { Memtable } from '../memtable/memtable.js';
import { TableBuilder, type TableBuilderOptions } from '../sst/table-builder.js';
import type { TableMeta } from '../sst/table-meta.js';

/** The work per step, in bytes. */
const STEP_BYTES = MIB / 2;
const ENTRY_COST = 64;
/** Both checksums of a whole memtable would block the event loop for tens of milliseconds. */
const CHECKSUM_STEP_BYTES = MIB;

/**
 * Creates and syncs the table at `path`. Returns undefined, and leaves no file, if there is nothing to write. @throws
 * IoError
 */
export function* writeMemtableSteps(
  memtable: Memtable,
  seqMax: number,
  fs: Pick<Fs, 'open' | 'remove'>,
  path: string,
  options: TableBuilderOptions,
): JobSteps<TableMeta | undefined> {
  const file = fs.open(path, 'create');
  const cursor = memtable.openCursor();
  let isDone = false;
  try {
    const builder = new TableBuilder(file, options);
    const tombstones = addTombstones(memtable, seqMax, builder);
    yield* addEntries(cursor, seqMax, builder);
    if (builder.entries + tombstones === 0) return undefined;
    const meta = builder.finish();
    yield file;
    isDone = true;
    return meta;
  } finally {
    cursor.close();
    file.close();
    if (!isDone) fs.remove(path);
  }
}

function* addEntries(cursor: EntryCursor, seqMax: number, builder: TableBuilder): Generator<void, void, void> {
  let key = new Uint8Array(256);
  let keyLength = -1;
  let [version, seq, work] = [0, 0, 0];
  for (cursor.first(); cursor.valid; cursor.next()) {
    if (cursor.seq > seqMax) continue;
    const { keyBytes, keyStart } = cursor;
    const isSameKey = keyLength >= 0 && compareBytes(key, 0, keyLength, keyBytes, keyStart, cursor.keyLength) === 0;
    // A batch may write a key twice. The later write comes first here, and wins.
    if (isSameKey && cursor.version === version && cursor.seq === seq) continue;
    ({ version, seq, keyLength } = cursor);
    if (!isSameKey) {
      if (key.length < keyLength) key = new Uint8Array(2 * keyLength);
      key.set(keyBytes.subarray(keyStart, keyStart + keyLength));
    }
    const { kind, expiresAt, valueBytes, valueStart, valueLength } = cursor;
    builder.add(keyBytes, keyStart, keyLength, version, seq, kind, expiresAt, valueBytes, valueStart, valueLength);
    work += ENTRY_COST + keyLength + valueLength;
    if (work < STEP_BYTES) continue;
    work = 0;
    yield;
  }
}

/** Adds the range deletes; returns how many there are. */
function addTombstones(memtable: Memtable, seqMax: number, builder: TableBuilder): number {
  const { data, view, rangeTombstones } = memtable;
  let count = 0;
  for (const at of rangeTombstones) {
    const seq = entrySeq(view, at);
    if (seq > seqMax) continue;
    const lower = data.subarray(entryKeyStart(view, at), entryKeyStart(view, at) + entryKeyLength(view, at));
    const upperAt = entryValueStart(view, at);
    const upper = data.subarray(upperAt, upperAt + entryValueLength(view, at));
    builder.addRangeTombstone(lower, upper, entryVersion(view, at), seq);
    count++;
  }
  return count;
}

/**
 * Derives the identity of the table from the memtable's contents, so that the backups of an idle database share the
 * same table. It covers the records that the memtable has at the call. Later writes only append to it.
 */
export function* memtableIdentitySteps(
  { data, cursor }: Pick<LoggedMemtable, 'data' | 'cursor'>,
  seq: number,
): JobSteps<string> {
  let [crc, hash] = [seq >>> 0, seq >>> 0];
  for (let at = FIRST_RECORD_AT; at < cursor; at += CHECKSUM_STEP_BYTES) {
    if (at > FIRST_RECORD_AT) yield;
    const length = Math.min(CHECKSUM_STEP_BYTES, cursor - at);
    crc = checksum(CHECKSUM_CRC32, data, at, length, crc);
    hash = checksum(CHECKSUM_XXH64, data, at, length, hash);
  }
  return hex32(crc) + hex32(hash);
}
