/**
 * The limits on what one command, transaction or script may read and write on a cluster. See docs/reference/limits.md.
 */

import { KIB, MIB } from '../../../base/limits.js';
import type { MemorySize } from '../../../base/memory-size.js';
import { WRITE_BYTES_MAX, WRITE_OPERATIONS_MAX } from '../../../cluster/rpc/messages/kv.js';
import { TOO_MANY_ROWS, tooLargeForCluster } from '../../keyspace/write-limit.js';
import type { AbortedError } from '../../protocol/reply.js';
import type { Changes } from './changes.js';

/** The limit of one log entry. The margin is for the few operations that the batch adds itself. */
export const WRITE_ROWS_MAX = WRITE_OPERATIONS_MAX - 100;
/** A write may take several entries (client/write/large-commit.ts). */
const LARGE_ROWS_MAX = 1_000_000;
const LARGE_BYTES_MAX = 256 * MIB;
/** A command may write one row for this many bytes of heap. */
const HEAP_BYTES_PER_WRITTEN_ROW = 2 * KIB;
/**
 * A write that reads and writes more rows than this takes several entries, and a closure that touches more leaves the
 * gateway's thread.
 */
export const LARGE_WRITE_ROWS = 20_000;
/** Fetched rows stay in memory between the runs of a closure, where MemoryGuard does not count them. */
const READ_ROWS_MAX = 2_500_000;
export const READ_BYTES_MAX = 1024 * MIB;
/** A command may read one row for this many bytes of heap. */
const HEAP_BYTES_PER_ROW = 800;

const TOO_MANY_BYTES = tooLargeForCluster(
  `keys and values exceed the ${WRITE_BYTES_MAX / MIB} MiB of one write`,
  'write them in smaller parts',
);

const ROW_TOO_LARGE = tooLargeForCluster(
  `a key with its value, or an element, exceeds ${WRITE_BYTES_MAX / MIB} MiB`,
  'store it in smaller parts',
);

/** What one command may write. */
export interface WriteLimits {
  readonly rows: number;
  readonly bytes: number;
  readonly tooManyBytes: AbortedError;
}

/** The limits of a command that also flushes a database. The read set counts towards them. */
export const ONE_ENTRY: WriteLimits = {
  rows: WRITE_ROWS_MAX,
  bytes: WRITE_BYTES_MAX,
  tooManyBytes: TOO_MANY_BYTES,
};

export function largeWriteLimitsOf({ heapBytes, totalBytes }: MemorySize): WriteLimits {
  const rows = Math.min(LARGE_ROWS_MAX, Math.floor(heapBytes / HEAP_BYTES_PER_WRITTEN_ROW));
  const mib = Math.floor(Math.max(WRITE_BYTES_MAX, Math.min(LARGE_BYTES_MAX, totalBytes / 16)) / MIB);
  const what = `keys and values exceed the ${mib} MiB of one write`;
  return {
    rows: Math.max(WRITE_ROWS_MAX, rows),
    bytes: mib * MIB,
    tooManyBytes: tooLargeForCluster(what, 'write them in smaller parts'),
  };
}

/** What one command may read, and the error beyond that. */
export interface ReadLimits {
  readonly rows: number;
  readonly bytes: number;
  readonly error: AbortedError;
}

export function readLimitsOf({ heapBytes, totalBytes }: MemorySize): ReadLimits {
  const rows = Math.min(READ_ROWS_MAX, Math.floor(heapBytes / HEAP_BYTES_PER_ROW));
  const bytes = Math.min(READ_BYTES_MAX, MIB * Math.floor(totalBytes / 4 / MIB));
  const what = `one command reads up to ${rows} rows and ${bytes / MIB} MiB`;
  return {
    rows,
    bytes,
    error: tooLargeForCluster(what, 'read ranges, or use HSCAN, SSCAN or ZSCAN'),
  };
}

/** Checks that a command's changes and its read set (`dependencies`) are within the limits. @throws AbortedError */
export function checkWrite(changes: Changes, dependencies: ReadonlyMap<string, Uint8Array>, given: WriteLimits): void {
  if (changes.isEmpty) return;
  const limits = changes.cleared === 0 ? given : ONE_ENTRY;
  let [rows, bytes] = [changes.byName.size, changes.bytes];
  if (limits === ONE_ENTRY) {
    rows += dependencies.size;
    for (const key of dependencies.values()) bytes += key.length;
  }
  if (bytes > limits.bytes) throw limits.tooManyBytes;
  if (rows > limits.rows) throw TOO_MANY_ROWS;
  if (bytes <= WRITE_BYTES_MAX) return;
  for (const { key, value } of changes.byName.values()) {
    if (key.length + (value?.bytes.length ?? 0) > WRITE_BYTES_MAX) throw ROW_TOO_LARGE;
  }
}

/**
 * Checks the changes of a running closure. The byte limit is doubled, because the closure may still delete what it has
 * written.
 * @throws AbortedError
 */
export function checkChanges({ byName, bytes }: Changes, limits: WriteLimits): void {
  if (byName.size > limits.rows) throw TOO_MANY_ROWS;
  if (bytes > 2 * limits.bytes) throw limits.tooManyBytes;
}
