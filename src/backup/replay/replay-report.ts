/** The result of the replay check, as `verifyBackups` returns it. */

/** The result of the option `replay` of `verifyBackups`. */
export interface ReplayReport {
  /** The stretches that were replayed and compared, in the order of their second backups. */
  readonly stretches: readonly ReplayedStretch[];
  /** The parts of the change log that were not compared with a full backup. */
  readonly unchecked: readonly UncheckedStretch[];
}

/** The change log between two full backups, compared with the second one. */
export interface ReplayedStretch {
  /** The id of the backup to which the log was applied. */
  readonly fromId: number;
  /** The id of the backup with which the result was compared. */
  readonly toId: number;
  /** The wall time of the first backup, in milliseconds. */
  readonly fromMs: number;
  /** The wall time of the second backup, in milliseconds. */
  readonly toMs: number;
  /**
   * The number of rows in the second backup. Rows that expire within 5 seconds after the backup are neither counted nor
   * compared.
   */
  readonly rows: number;
  /**
   * True if the replay has exactly the keys, values and expiry times of the second backup, and its users if the log
   * records them.
   */
  readonly isEqual: boolean;
  /**
   * The rows that differ. Absent if none does, or if the temporary directory has no room for the second copy that
   * finding them takes.
   */
  readonly difference?: ReplayDifference;
}

/** How the result of a replay differs from the full backup. */
export interface ReplayDifference {
  /** The number of rows that only the backup has. */
  readonly missing: number;
  /** The number of rows that only the replay has. */
  readonly surplus: number;
  /** The number of rows that have another value or expiry time. */
  readonly changed: number;
  /** The first three keys of each kind. */
  readonly keys: readonly DifferingKey[];
}

/** A key whose row differs between a replay and the full backup. */
export interface DifferingKey {
  /** The count of `ReplayDifference` that includes the row. */
  readonly kind: 'missing' | 'surplus' | 'changed';
  /**
   * The name of the column family. The rows of Redis collections may be in the hidden families `elements` and `owners`.
   * The users of a workdir are the row `access/catalog` in `system`.
   */
  readonly columnFamily: string;
  /** The key as it is stored. */
  readonly key: Uint8Array;
}

/** A part of the change log that the replay check has not compared with a full backup. */
export interface UncheckedStretch {
  /** The wall time at which the part begins, in milliseconds. */
  readonly fromMs: number;
  /** The wall time at which the part ends, in milliseconds. */
  readonly toMs: number;
  /**
   * `no-later-backup`: the log has not reached another full backup of its history. `unproven`: nothing proves that the
   * backup at the start has the history of the log. `damaged`: a file is corrupt or missing. `not-selected`: the
   * options name another stretch. `backdated`: the clock may have been set back before the backup at the end. `no-log`:
   * the log ends before the newest full backup.
   */
  readonly reason: 'no-later-backup' | 'unproven' | 'damaged' | 'not-selected' | 'backdated' | 'no-log';
}
