/** Finds the tables in a manifest whose rows did not come from the WAL, for the change history (watch/ledger-recovery.ts). */
import type { VersionEdit } from './version-edit.js';
import type { Version } from './version.js';

export interface UnloggedTable {
  readonly fileNumber: number;
  readonly maxSeq: number;
  /** The newest WAL segment when the table was added, or 0 if that is unknown. */
  readonly log: number;
}

/** Returns the tables through which an edit other than a flush adds new sequence numbers. For a snapshot, these are the ingested tables. */
export function unloggedTablesOf(before: Version, edit: VersionEdit): UnloggedTable[] {
  const isSnapshot = edit.snapshot === true;
  if (!isSnapshot && edit.minWalNumber !== undefined) return [];
  return (edit.addTables ?? [])
    .filter(({ meta }) => (isSnapshot ? meta.seqBase !== undefined : meta.maxSeq > before.lastSeq))
    .map(({ meta: { fileNumber, maxSeq } }) => ({
      fileNumber,
      maxSeq,
      log: Math.max(0, ...before.wals.keys()),
    }));
}
