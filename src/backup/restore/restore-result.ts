/** What a restore returns. */

import type { BackupTotals } from '../../engine/digest/backup-digest.js';
import { joinWarnings } from '../history/doubts.js';
import { type BackupInfo, clusterInfoOf, infoOf } from '../list-backups.js';
import type { RestoreSource } from './restore-source.js';

/** The description of the full backup that was restored. */
export interface RestoredBackup extends BackupInfo {
  /** The wall time of the restored state in milliseconds. Present for a restore to a point in time. */
  readonly atMs?: number;
  /**
   * The rows of the full backup whose digest this run has compared. Rows that have expired do not count. Absent if the
   * restore has only copied files and checked their checksums, or if an earlier run has compared the digests.
   */
  readonly compared?: BackupTotals;
  /**
   * Present if the source had later changes that no restore can reach, if nothing proves that the full backup and the
   * change log have the same history, or if an earlier release may have logged an ingest wrongly. Show it to the
   * operator.
   */
  readonly warning?: string;
  /** Present if the backup is of a cluster that had users, which the workdir has not received. */
  readonly usersLeftOut?: true;
  /** Present if an earlier call had finished this restore, so that nothing was written. */
  readonly wasRestored?: true;
}

/**
 * The result of a restore that an earlier run has finished. `difference` says how the destination has changed since.
 */
export function repeatedRestoreOf(source: RestoreSource, difference?: string): RestoredBackup {
  const result = restoredBackupOf(source, undefined);
  const warning = joinWarnings(difference, result.warning);
  return { ...result, ...(warning === undefined ? {} : { warning }), wasRestored: true };
}

export function restoredBackupOf(
  { backup, log, doubt }: RestoreSource,
  compared: BackupTotals | undefined,
): RestoredBackup {
  const warning = joinWarnings(log?.warning, doubt, log?.holeWarning);
  return {
    ...(backup.kind === 'cluster' ? clusterInfoOf(backup.record) : infoOf(backup.record)),
    ...(log === undefined ? {} : { atMs: log.timeMs }),
    ...(warning === undefined ? {} : { warning }),
    ...(compared === undefined ? {} : { compared }),
  };
}
