/**
 * What the doctor says about backups. It is no finding, so it changes neither the exit status nor the list that scripts
 * read. A database knows only the backups that have left a record in it, so the words never claim that there is no
 * backup.
 */

import { recordedAgeMs } from '../../../cluster/pd/ui/format.js';
import type { BackupSurvey } from '../survey.js';

/** An age or a lag is negative if its time lies in the future, which shows that a clock is or was wrong. */
export interface BackupStatus {
  /** The wall time of the state in the last full backup, and its age. Null if none is recorded. */
  readonly last_full_ms: number | null;
  readonly last_full_age_ms: number | null;
  /** The age of the newest state that the change log can restore. Null if none is recorded. */
  readonly log_lag_ms: number | null;
  /** Says why the last full backup is unknown, and what to do. Null if it is known. */
  readonly notice: string | null;
}

const NO_BACKUP_RECORDED = 'No full backup is recorded.';

/** The doctor prints a command that follows a colon on a line of its own. */
const howToBackUp = (source: string): string =>
  `To take one, choose a directory for --to and run: nokv backup create ${source} --to ./backups`;

/** `path` and `cluster` are already quoted for the shell. */
export const BACKUP_NOTICES = {
  workdir: (path: string): string =>
    `${NO_BACKUP_RECORDED} A backup leaves no record here if it may not write to the workdir, uses another path, or runs release ` +
    `0.9.0 or earlier. ${howToBackUp(`--workdir ${path}`)}`,
  cluster: (cluster: string): string => `${NO_BACKUP_RECORDED} ${howToBackUp(`--cluster ${cluster}`)}`,
  unanswered: 'No node has said when the last full backup was taken.',
  process: 'This process does not know the last full backup. Run the doctor with --workdir or --cluster.',
} as const;

/** `notice` applies if the survey has no full backup. */
export function backupStatusOf({ nowMs, lastFullMs, logLagMs }: BackupSurvey, notice: string): BackupStatus {
  return {
    last_full_ms: lastFullMs ?? null,
    last_full_age_ms: lastFullMs === undefined ? null : recordedAgeMs(nowMs - lastFullMs),
    log_lag_ms: logLagMs === undefined ? null : recordedAgeMs(logLagMs),
    notice: lastFullMs === undefined ? notice : null,
  };
}
