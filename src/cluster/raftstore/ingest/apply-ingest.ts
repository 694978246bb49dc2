/**
 * A replica's side of an ingest: the slow work that precedes the apply batch of such an entry
 * (docs/internals/replication-safety.md).
 *
 * A table goes into the engine before the applied index does. Its rows have a version above all that the region has
 * applied, so no read sees them early. After a crash in between, the replica ingests the table again, which only adds
 * duplicates of the same versions.
 */

import type { Clock } from '../../../base/env.js';
import { CorruptionError, IoError } from '../../../base/errors.js';
import { containsKey } from '../../../base/key-range.js';
import type { BatchOperation } from '../../../engine/batch.js';
import { unreadableFileOf } from '../../../engine/corruption/bad-sectors.js';
import { KIND_PUT } from '../../../engine/entry.js';
import { encodeKey, FAMILY_DEFAULT, keySuccessor } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import type { Ingest, ValueIngest } from '../region/ingest.js';
import type { RegionMeta } from '../region/metadata.js';

export interface IngestHost {
  readonly clock: Clock;
  readonly db: ClusterDb;
}

/** A piece of a large value cannot be read now. */
export class UnreadablePieceError extends Error {
  constructor(override readonly cause: CorruptionError) {
    super(cause.message);
  }
}

/**
 * True if a snapshot includes the effect on `key` of the entry that follows the applied index of `replica`. The
 * snapshot of another region does so if that region has received the key in a later split or merge.
 */
export function hasValueOf(snapshot: RegionMeta, replica: RegionMeta, key: Uint8Array): boolean {
  const isLater =
    snapshot.regionId === replica.regionId
      ? snapshot.applied > replica.applied
      : snapshot.epochVersion > replica.epochVersion;
  return isLater && containsKey(snapshot, key);
}

/**
 * Returns the writes that the entry's apply batch must add. All earlier entries of the region must be applied. The call
 * may be repeated after an error.
 *
 * A read error or a wrong checksum may pass, and may strike all replicas at once. Such an error in a piece therefore
 * loses no key, and the entry must stay unapplied, unless `mayLose` says that another replica has proved that it has
 * the value.
 * @throws (rejects) the errors of a write; UnreadablePieceError
 */
export async function prepareIngest(
  host: IngestHost,
  ingest: Ingest,
  version: number,
  mayLose = false,
): Promise<readonly BatchOperation[]> {
  const { db } = host;
  if ('table' in ingest) {
    await db.ingestTable(ingest.table, { version, expiryShiftMs: ingest.expiryShiftMs });
    return [];
  }
  const { family, first: key, expiresAt } = ingest;
  const value = await assemble(host, ingest).catch((error: unknown) => {
    if (mayLose && error instanceof UnreadablePieceError) return undefined;
    throw error;
  });
  if (value !== undefined) return [{ kind: KIND_PUT, family, key, value, expiresAt, version }];
  // The replica refuses to read the key, and fetches a Raft snapshot (repair/repair.ts).
  const lower = encodeKey(FAMILY_DEFAULT, key);
  const place = { file: db.db.workdir, offset: 0 };
  const error = new CorruptionError('a piece of a large value is missing', place);
  db.lost.add([{ lower, upper: keySuccessor(lower) }], error, true);
  await db.lost.save();
  return [];
}

/**
 * Returns undefined if a piece is missing, because this replica has lagged so long that it has collected the piece as
 * garbage, or has given it up in a repair. @throws (rejects) UnreadablePieceError, IoError
 */
async function assemble({ clock, db }: IngestHost, ingest: ValueIngest): Promise<Uint8Array | undefined> {
  const value = new Uint8Array(ingest.bytes);
  let at = 0;
  for (const version of ingest.pieces) {
    const piece = readPiece(db, ingest.first, version);
    if (piece === undefined) return undefined;
    value.set(piece, at);
    at += piece.length;
    await clock.nextTurn();
  }
  return value;
}

function readPiece(db: ClusterDb, key: Uint8Array, version: number): Uint8Array | undefined {
  try {
    return db.readPiece(key, version);
  } catch (cause) {
    const error = cause instanceof IoError ? unreadableFileOf(cause) : cause;
    throw error instanceof CorruptionError ? new UnreadablePieceError(error) : cause;
  }
}
