/**
 * A digest of the rows of a replica at one moment, in pages: each is the short work of one turn, and nothing is held between them.
 * All replicas that have applied the log so far answer the same, leader or not.
 */
import type { Clock } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import { digestEmptyKey } from '../../engine/digest/empty-key.js';
import { sumOf } from '../../engine/digest/row-digest.js';
import { FAMILY_DEFAULT } from '../../engine/key.js';
import type { DigestCall } from '../../rpc/messages/calls.js';
import type { RegionRow } from '../region/metadata.js';
import { wallMsOf } from '../region/timestamp.js';
import { found, refused, refusedFor, type Reply } from '../responses.js';
import type { Peer } from '../peer.js';
import { familyNameOf } from './region-reader.js';

/** A page ends after so long, */
const PAGE_MS = 5;
/** or so many steps of the walk. */
const PAGE_STEPS = 16;

/** `rangeVersion`: as the caller knows the region; 0: whichever it has. Else replicas would answer for different ranges. */
export function digestPage(
  clock: Clock,
  db: ClusterDb,
  { row, locks }: Pick<Peer, 'row' | 'locks'>,
  call: DigestCall,
  rangeVersion: number,
): Reply {
  if (rangeVersion !== 0 && row.rangeVersion > rangeVersion) {
    return refused('NOKV_EPOCH', 'Cannot compute a digest: the region has another range by now');
  }
  if (row.state !== 'live' || row.applied < call.applied) {
    const message = 'Cannot compute a digest: the replica is behind';
    return refused('NOKV_BUSY', message, { isRetryable: true });
  }
  try {
    const { version, timeMs } = call.at;
    // Who wrote before the moment may have settled some rows, and others not yet: not on every replica the same.
    if (locks.oldest !== 0 && locks.oldest <= version) {
      const message = 'Cannot compute a digest: a transaction is about to write rows';
      return refused('NOKV_BUSY', message, { isRetryable: true });
    }
    if (version < row.safePoint || timeMs < wallMsOf(row.safePoint)) throw tooLongAgo(row);
    return found({ kind: 'digest', ...readPage(clock, db, row, call) });
  } catch (error) {
    return refusedFor(error);
  }
}

function readPage(clock: Clock, db: ClusterDb, row: RegionRow, call: DigestCall) {
  const { family, rowsMax, at } = call;
  const [start, end] = [call.start ?? row.start, call.end ?? row.end];
  const range = {
    columnFamily: familyNameOf(family),
    ...(start === undefined ? {} : { gte: start }),
    ...(end === undefined ? {} : { lt: end }),
    version: at.version,
  };
  const walk = db.reader.digest(range, at.timeMs);
  try {
    const endMs = clock.monotonicMs() + PAGE_MS;
    let isMore = walk.step(rowsMax);
    for (let steps = 1; isMore && steps < PAGE_STEPS; steps++) {
      if (walk.digest.rows >= rowsMax || clock.monotonicMs() >= endMs) break;
      isMore = walk.step(rowsMax);
    }
    const next = isMore ? walk.nextKey : undefined;
    if (start !== undefined || family !== FAMILY_DEFAULT) return { totals: walk.digest, next };
    return { totals: sumOf(walk.digest, digestEmptyKey(db.reader, at.timeMs, at.version)), next };
  } finally {
    walk.close();
  }
}

function tooLongAgo({ safePoint }: RegionRow): NokvError {
  return new NokvError('NOKV_CHANGED', 'Cannot compute a digest: the moment is too long ago', {
    details: { oldest_ms: wallMsOf(safePoint) },
    hint: 'Old versions, and rows that have expired, are kept for ten minutes: begin anew, with a later time',
  });
}
