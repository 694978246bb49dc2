/**
 * The leader's side of an ingest (docs/internals/replication-safety.md): it validates the calls, so that every replica
 * can apply their entries, and evaluates them like blind writes.
 *
 * A value that is too large for an entry arrives in pieces. Each piece is one version of the row's own key in
 * FAMILY_PIECES, so all pieces stay with that key through splits, merges and Raft snapshots. They are readable until
 * the safe point passes them.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { NokvError } from '../../../base/errors.js';
import { VALUE_BYTES_MAX } from '../../../base/limits.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import { KIND_PUT } from '../../../engine/entry.js';
import type { KeySpan } from '../../../engine/external/plain-table.js';
import { FAMILY_DEFAULT, FAMILY_PIECES } from '../../../engine/key.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import {
  type AssembleCall,
  type BulkCall,
  INGEST_BYTES_MAX,
  INGEST_ROW_BYTES_MAX,
  INGEST_ROWS_MAX,
  type IngestCall,
  keysOfBulkCall,
  type PieceCall,
  PIECES_MAX,
} from '../../rpc/messages/ingest.js';
import { hasUpdate } from '../../rpc/messages/kv.js';
import { keyLocked } from '../mvcc/lock-view.js';
import type { Proposals } from '../mvcc/proposals.js';
import { checkKey, deletion, type Write } from '../mvcc/write-evaluator.js';
import { checkKeyInRegion } from '../region-checks.js';
import type { RegionEntry } from '../region/entry.js';
import { type Ingest, spanHolds, spanMeets } from '../region/ingest.js';
import { refused, refusedFor, type Reply } from '../responses.js';
import type { TxnContext } from '../txn/resolve-lock.js';

/** The pieces of an abandoned value are garbage after this time, once the safe point has passed it too. */
const PIECE_TTL_MS = 60_000;

/** Validates the fields of a call, and returns its size. @throws NokvError NOKV_INVALID */
export function checkBulkCall(call: BulkCall): number {
  const [first, last] = keysOfBulkCall(call);
  for (const key of [first, last]) checkKey(call.kind === 'piece' ? FAMILY_DEFAULT : call.family, key);
  if (compareArrays(first, last) > 0) throw invalid('the first key is above the last one');
  if (call.kind === 'assemble') {
    if (call.pieces.length > PIECES_MAX) throw invalid(`more than ${PIECES_MAX} pieces`);
    if (new Set(call.pieces).size < call.pieces.length) throw invalid('a piece is named twice');
    return first.length;
  }
  const { length } = call.kind === 'ingest' ? call.table : call.bytes;
  if (length > INGEST_BYTES_MAX) throw invalid(`${length} bytes exceed ${INGEST_BYTES_MAX}`);
  return first.length + last.length + length;
}

/**
 * Reads all rows of a table in a worker. Resolves to the refusal of a table that a replica could not ingest, or else to
 * undefined.
 */
export async function tableRefusal(db: ClusterDb, call: IngestCall): Promise<Reply | undefined> {
  const { family, first, last, table } = call;
  try {
    checkBulkCall(call);
    const limits = { rowsMax: INGEST_ROWS_MAX, rowBytesMax: INGEST_ROW_BYTES_MAX };
    await db.checkTable(table, { family, first, last }, limits);
    return undefined;
  } catch (error) {
    // The corruption is in the request, and must not be mistaken for that of a replica.
    const isBadTable = error instanceof NokvError && /^NOKV_(?:CORRUPTION|FORMAT)$/.test(error.code);
    return isBadTable ? refused('NOKV_INVALID', `Cannot ingest: ${error.message}`) : refusedFor(error);
  }
}

/**
 * Checks a call against the region, and returns the bytes that it adds to each replica.
 * @throws NokvError NOKV_EPOCH, NOKV_CHANGED, NOKV_INVALID
 */
export function admitBulkCall(context: TxnContext, call: BulkCall, proposals: Proposals): number {
  const { db, region } = context;
  for (const key of keysOfBulkCall(call)) checkKeyInRegion(region, key);
  db.lost.checkRange(region);
  if (call.kind !== 'assemble') return checkBulkCall(call);
  // No store collects garbage beyond a safe point that a leader has applied. So the pieces stay until a leader has
  // applied this entry.
  const safePoint = Math.max(region.safePoint, proposals.safePoint);
  let bytes = 0;
  for (const version of call.pieces) {
    const isKept = version > safePoint && version <= region.maxVersion;
    const length = isKept ? db.pieceBytes(call.key, version) : undefined;
    if (length === undefined) {
      throw new NokvError('NOKV_CHANGED', 'Cannot assemble the value: a piece is missing or too old', {
        hint: 'All pieces of a value must arrive within the history window. Raise the rate limit or the window',
      });
    }
    bytes += length;
  }
  if (bytes > VALUE_BYTES_MAX) throw invalid(`a value of ${bytes} bytes exceeds ${VALUE_BYTES_MAX}`);
  // A replica needs almost three times the value to apply it. Without that memory it would die at this entry after
  // every restart.
  const { totalBytes } = db.db.parts.core.env.host.memory ?? AMPLE_MEMORY;
  if (bytes > totalBytes / 4) throw invalid(`a value of ${bytes} bytes exceeds a quarter of the memory of the store`);
  return bytes;
}

/** Adds a piece to a draft that has no other. */
export function addPiece({ draft }: TxnContext, { key, bytes: value }: PieceCall): void {
  const { version, timeMs } = draft;
  const expiresAt = timeMs + PIECE_TTL_MS;
  draft.add({ kind: KIND_PUT, family: FAMILY_PIECES, key, value, expiresAt, version });
}

/** Makes an empty draft ingest rows. `bytes` is the result of `admitBulkCall`. @throws NokvError NOKV_KEY_LOCKED */
export function addIngest(context: TxnContext, call: IngestCall | AssembleCall, bytes: number): void {
  const { draft } = context;
  const [first, last] = keysOfBulkCall(call);
  const span = { family: call.family, first, last };
  checkNoLocks(context, span);
  const ingest: Ingest =
    call.kind === 'ingest'
      ? { ...span, table: call.table, expiryShiftMs: call.expiryShiftMs ?? 0 }
      : { ...span, pieces: call.pieces, bytes, expiresAt: call.expiresAt };
  if (call.kind === 'assemble') draft.add(deletion(FAMILY_PIECES, call.key, draft.version));
  else draft.bytes += bytes;
  draft.ingest = ingest;
}

/** The leader does not know the keys of a table, so every lock between its first and its last key counts. */
function checkNoLocks({ locks, draft }: TxnContext, span: KeySpan): void {
  const { family, first, last } = span;
  const ends = [first, last].map((key) => ({ family, key }));
  const lock =
    locks.ofOthers(draft.changes, 0).find((one) => spanHolds(span, one.family, one.key)) ??
    locks.ranges.find(ends, 0, draft.timeMs);
  if (lock !== undefined) throw keyLocked(lock, draft.timeMs);
}

/**
 * Returns the last entry in flight that ingests into keys which the evaluation of a write reads. The write has to wait
 * for that entry, because the leader does not know those rows until it has applied them.
 */
export function ingestInFlight(proposals: Proposals, write: Write): RegionEntry | undefined {
  if (!proposals.hasIngests) return undefined;
  const { conditions, unchanged = [], clears = [], operations } = write;
  const isRead = (span: KeySpan): boolean =>
    operations.some((one) => hasUpdate(one) && spanHolds(span, one.family, one.key)) ||
    conditions.some(({ family, key }) => spanHolds(span, family, key)) ||
    clears.some((range) => spanMeets(span, range)) ||
    unchanged.some(({ family, rows }) =>
      'key' in rows ? spanHolds(span, family, rows.key) : spanMeets(span, { family, ...rows }),
    );
  return proposals.lastIngest(isRead)?.entry;
}

function invalid(reason: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot ingest: ${reason}`);
}
