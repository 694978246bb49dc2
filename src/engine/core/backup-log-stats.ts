/** The measurements of a change log's follower. The counters start with the follower. */

/** The result of `BackupFollower.stats`. */
export interface FollowerStats {
  /**
   * The age of the newest state that the target can restore. Until there is one, it is the time since the follower
   * started.
   */
  readonly lagMs: number;
  /** The wall time of that state. */
  readonly checkpointMs: number | undefined;
  /** The number of chunks that were written to the log. */
  readonly chunks: number;
  /** The size of those chunks. */
  readonly bytes: number;
  /** The number of full backups that were taken. */
  readonly fullBackups: number;
  /** How often the log had to start again from a new full backup. */
  readonly gaps: number;
  /** The failed attempts to write the log or a full backup. */
  readonly errors: number;
  /** The message of the last error or gap. Undefined once the log is written again. */
  readonly lastError: string | undefined;
}

/** Returns the fields under `backup_log` in a process's stats, from which the Prometheus metrics are made. */
export function backupLogStats(stats: FollowerStats) {
  return {
    lag_ms: stats.lagMs,
    checkpoint_ms: stats.checkpointMs ?? null,
    chunks: stats.chunks,
    bytes: stats.bytes,
    full_backups: stats.fullBackups,
    gaps: stats.gaps,
    errors: stats.errors,
    last_error: stats.lastError ?? null,
  };
}
