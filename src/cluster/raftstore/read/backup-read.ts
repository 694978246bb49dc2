/**
 * The part of a backup call that one region serves. The read queue admits the call like a scan, and the engine then
 * reads the table.
 */

import { NokvError } from '../../../base/errors.js';
import { FIRST_KEY, intersectRanges } from '../../../base/key-range.js';
import type { ClusterDb } from '../../../engine/region/cluster-db.js';
import { BACKUP_BYTES_MAX, type BackupCall } from '../../rpc/messages/backup.js';
import type { ScanCall } from '../../rpc/messages/kv.js';
import { familyNameOf } from '../mvcc/region-reader.js';
import { checkKeyInRegion } from '../region-checks.js';
import type { RegionMeta } from '../region/metadata.js';
import { found, refused, refusedFor, type Reply } from '../responses.js';

/** A store holds at most this many tables that are being read or wait for the worker. */
const TABLES_MAX = 8;
/** A worker spends at most this long on one table, so that the calls in its queue meet their deadlines. */
const TABLE_MS_MAX = 1_000;

/** It is not OVERLOADED, which would make the client slow down its other calls. */
const BUSY = refused('NOKV_BUSY', 'Cannot back up: the store is busy with other backups', {
  isRetryable: true,
});

/** Returns the scan that covers the call's rows in this region. @throws NokvError NOKV_INVALID, NOKV_EPOCH */
export function scanOf(region: RegionMeta, { family, start, end, at }: BackupCall): ScanCall {
  familyNameOf(family);
  if (at.version === 0 || at.regionId !== 0) {
    throw new NokvError('NOKV_INVALID', 'Cannot back up: the snapshot must be a timestamp');
  }
  checkKeyInRegion(region, start ?? FIRST_KEY);
  const range = { family, start, end: intersectRanges({ start, end }, region).end };
  return {
    kind: 'scan',
    ...range,
    at,
    isReverse: false,
    isKeysOnly: false,
    rowsMax: 0,
    bytesMax: 0,
  };
}

/**
 * Reads the table of an admitted call, from the state that the engine has now. `scan` comes from `scanOf`. Never
 * rejects.
 */
export async function readBackupTable(db: ClusterDb, call: BackupCall, scan: ScanCall): Promise<Reply> {
  if (db.rangeTablesPending >= TABLES_MAX) return BUSY;
  const { at, offsetMs } = call;
  const limits = { bytesMax: Math.min(call.bytesMax, BACKUP_BYTES_MAX), msMax: TABLE_MS_MAX };
  try {
    const plan = { version: at.version, timeMs: at.timeMs, offsetMs, ...limits };
    const { table, next } = await db.readRangeTable(scan, plan);
    return found({
      kind: 'backup',
      table,
      next: next ?? (scan.end === call.end ? undefined : scan.end),
    });
  } catch (error) {
    return refusedFor(error);
  }
}
