/**
 * Finds the tables in a manifest whose rows did not come from the WAL, for the change history
 * (changes/ledger-recovery.ts).
 */

import type { VersionEdit } from './version-edit.js';
import type { Version } from './version.js';

export interface UnloggedTable {
  readonly fileNumber: number;
  readonly maxSeq: number;
  /** The WAL segments up to this file number were created before the table was added. */
  readonly log: number;
}

/**
 * Returns the tables through which an edit other than a flush adds new sequence numbers. For a snapshot, these are the
 * ingested tables.
 */
export function unloggedTablesOf(before: Version, edit: VersionEdit): UnloggedTable[] {
  const isSnapshot = edit.snapshot === true;
  if (!isSnapshot && edit.minWalNumber !== undefined) return [];
  return (edit.addTables ?? [])
    .filter(({ meta }) => (isSnapshot ? meta.seqBase !== undefined : meta.maxSeq > before.lastSeq))
    .map(({ meta: { fileNumber, maxSeq } }) => ({
      fileNumber,
      maxSeq,
      // A snapshot does not say which segment was the newest, but tables and segments take their numbers from one
      // counter.
      log: isSnapshot ? fileNumber : Math.max(0, ...before.wals.keys()),
    }));
}
