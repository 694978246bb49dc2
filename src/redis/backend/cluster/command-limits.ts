/** The limits on what one command, transaction or script may read and write on a cluster. See docs/reference/redis.md. */
import { MIB } from '../../../base/limits.js';
import type { MemorySize } from '../../../base/memory-size.js';
import type { AbortedError } from '../../protocol/reply.js';
import { TOO_MANY_ROWS, tooLargeForCluster } from '../../keyspace/write-limit.js';
import { WRITE_BYTES_MAX, WRITE_OPERATIONS_MAX } from '../../../rpc/messages/kv.js';
import type { Changes } from './changes.js';

/** The margin is for the few operations that the batch adds itself. */
export const WRITE_ROWS_MAX = WRITE_OPERATIONS_MAX - 100;
/** Fetched rows stay in memory between the runs of a closure, where MemoryGuard does not count them. */
const READ_ROWS_MAX = 2_500_000;
export const READ_BYTES_MAX = 1024 * MIB;
/** A command may read one row for this many bytes of heap. */
const HEAP_BYTES_PER_ROW = 800;

const TOO_MANY_BYTES = tooLargeForCluster(
  `keys and values exceed the ${WRITE_BYTES_MAX / MIB} MiB of one write`,
  'write them in smaller parts',
);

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

/** Checks that a command's changes and its read set (`dependencies`) fit into one write. @throws AbortedError */
export function checkWrite(changes: Changes, dependencies: ReadonlyMap<string, Uint8Array>): void {
  if (changes.isEmpty) return;
  let { bytes } = changes;
  for (const key of dependencies.values()) bytes += key.length;
  if (bytes > WRITE_BYTES_MAX) throw TOO_MANY_BYTES;
  if (changes.byName.size + dependencies.size > WRITE_ROWS_MAX) throw TOO_MANY_ROWS;
}

/**
 * Checks the changes of a running closure. The byte limit is doubled, because the closure may still delete what it has written.
 * @throws AbortedError
 */
export function checkChanges({ byName, bytes }: Changes): void {
  if (byName.size > WRITE_ROWS_MAX) throw TOO_MANY_ROWS;
  if (bytes > 2 * WRITE_BYTES_MAX) throw TOO_MANY_BYTES;
}
