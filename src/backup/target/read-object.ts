/** Reads an object of a backup piece by piece, and checks it against its record. */

import { crc32Of } from '../../base/bytes/crc32.js';
import { CorruptionError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { ObjectStore, RangeReader } from '../../base/object-store.js';
import type { NeededObject } from '../catalog.js';
import { locationOf } from './target.js';

/**
 * A file may be read on the calling thread, so its pieces are small. S3 needs large and concurrent requests to be fast.
 */
const DIRECTORY_READS = { pieceBytes: MIB, concurrency: 4 };
const S3_READS = { pieceBytes: 8 * MIB, concurrency: 4 };

/**
 * Passes the pieces of an object to `take`, in order. The checksum is known only at the end, so the caller must discard
 * what it has taken if this function fails. @throws (rejects) CorruptionError if the object is missing or differs; the
 * errors of the store
 */
export async function readObject(
  store: ObjectStore,
  { name, bytes, crc32 }: NeededObject,
  take: (piece: Uint8Array, offset: number) => Promise<void>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const { pieceBytes, concurrency } = store.directory === undefined ? S3_READS : DIRECTORY_READS;
  const file = locationOf(store, name);
  const getRange: RangeReader =
    store.sealing?.rangesOf(name) ?? ((start, length) => store.getRange(name, start, length, signal));
  const reads: Promise<Uint8Array | undefined>[] = [];
  let [requested, sum] = [0, 0];
  for (let offset = 0; offset < bytes; offset += pieceBytes) {
    for (; requested < bytes && reads.length < concurrency; requested += pieceBytes) {
      // The last read asks for one more byte, which only an object that is too long has. It thus reaches a sealed
      // object's last piece.
      const rest = bytes - requested;
      const read = getRange(requested, rest > pieceBytes ? pieceBytes : rest + 1, signal);
      // If an earlier piece fails, this read is never awaited.
      read.catch(() => undefined);
      reads.push(read);
    }
    const piece = await reads.shift();
    if (piece?.length !== Math.min(pieceBytes, bytes - offset)) {
      const what = piece === undefined ? MISSING_FILE : 'file has an unexpected length';
      throw new CorruptionError(what, { file, offset, expected: bytes }, { hint: HINT });
    }
    sum = crc32Of(piece, sum);
    await take(piece, offset);
  }
  if (sum === crc32) return;
  const place = { file, offset: 0, expected: crc32, actual: sum };
  throw new CorruptionError('file is not what was backed up', place, { hint: HINT });
}

/** True if a small object exists, even if it is corrupt. @throws (rejects) the errors of the store */
export async function exists(store: ObjectStore, name: string, signal: AbortSignal | undefined): Promise<boolean> {
  try {
    return (await store.get(name, signal)) !== undefined;
  } catch (error) {
    if (error instanceof CorruptionError) return true;
    throw error;
  }
}

export const MISSING_FILE = 'file is missing';

const HINT = 'Restore another backup; the next backup replaces the file, if the database still has it';
