/**
 * The part of the cluster record that describes how the cluster got rows without their history: by the restore of a
 * backup, or by the migration of an embedded database. See docs/internals/backups.md.
 */

import { checked, type Fields, int, struct } from '../../../base/bytes/schema.js';
import { NokvError } from '../../../base/errors.js';
import { TEXT_TIME_MS_MAX, timeText } from '../../../base/text/time-text.js';

export interface RestoreState {
  /**
   * The id of the restore that is filling the cluster, or 0 if there is none. Stores refuse ordinary clients while it
   * is set.
   */
  readonly value: number;
  /** Orders the changes of this state. */
  readonly revision: number;
  /**
   * Identifies the one process that the stores serve. A process that takes over from another one has a higher number.
   */
  readonly run: number;
  /** How far the restore has come, as one of the `STEP_` constants. At step 0 it has written nothing. */
  readonly step: number;
  /** The id of the backup that the operator has chosen. */
  readonly backup: number;
  /**
   * The point in time that is restored, or 0 for none. At revision 0, it is the time of the migration instead
   * (`migratedAt`).
   */
  readonly atMs: number;
  /** The id of the last restore that has ended, or 0. */
  readonly finishedId: number;
  /** The timestamp at which that restore ended. Stores serve no earlier state, because it may be incomplete. */
  readonly finishedTs: number;
}

/**
 * The fields in their order on the wire and on disk. Of two copies, the one with the higher value in the first
 * different field wins.
 */
const FIELDS: Fields<RestoreState> = {
  revision: int,
  finishedTs: int,
  step: int,
  run: int,
  value: int,
  finishedId: int,
  backup: int,
  atMs: checked(int, (atMs) => atMs <= TEXT_TIME_MS_MAX),
};
const NAMES = Object.keys(FIELDS) as (keyof RestoreState)[];

export const RESTORE_STATE = struct<RestoreState>(FIELDS);

/**
 * The gate is closed, but the restore has not confirmed yet that the cluster is empty. Any rows belong to the cluster's
 * users.
 */
export const STEP_CHECK = 0;
/** The tables are being loaded. */
export const STEP_TABLES = 1;
/** The tables are loaded and compared. A later step is this one plus the number of logged changes that are applied. */
export const STEP_LOG = 2;
/** All rows are written. */
export const STEP_DONE = 2 ** 52;

/** A run is the revision of its claim, followed by random bits that tell simultaneous claims apart. */
export const RUNS_PER_REVISION = 2 ** 20;

/** The `value` of a restore whose rows are being deleted again. */
export const ABANDONED_RESTORE = 1;

export const NO_RESTORE: RestoreState = Object.fromEntries(NAMES.map((name) => [name, 0])) as Record<
  keyof RestoreState,
  number
>;

/**
 * The state of a cluster whose rows are those that an embedded database had at `atMs`. Every release stores it and
 * passes it on, and a store accepts no replica before it has done so. A safe point cannot mark this time, because it
 * would also release the custom versions, and the expired rows that a digest from before the migration covers.
 */
export const migratedAt = (atMs: number): RestoreState => ({ ...NO_RESTORE, atMs });

/**
 * The time of the migration in milliseconds. It is 0 if there was none, if its release did not record it, or after a
 * restore.
 */
export const migrationTimeOf = ({ revision, atMs }: RestoreState): number => (revision === 0 ? atMs : 0);

/**
 * Refuses a read at a cluster time before the migration. The migrated rows have versions below all timestamps, so such
 * a read would show them as if they had always been there. @throws NokvError NOKV_CHANGED
 */
export function checkNotBeforeMigration(state: RestoreState, timeMs: number): void {
  const migratedMs = migrationTimeOf(state);
  if (timeMs >= migratedMs) return;
  const message = `Cannot read: the history of the cluster begins with its migration at ${timeText(migratedMs)}`;
  throw new NokvError('NOKV_CHANGED', message, {
    hint: 'For an earlier time, restore a backup of the embedded database',
  });
}

/** Returns `own` itself unless `other` wins. */
export function laterRestore(own: RestoreState, other: RestoreState): RestoreState {
  const field = NAMES.find((name) => own[name] !== other[name]);
  return field !== undefined && other[field] > own[field] ? other : own;
}

/** Describes a running restore, such as "backup 7 is being restored". */
export function restoreText({ value, backup, atMs }: RestoreState): string {
  if (value === ABANDONED_RESTORE) return 'the rows of an abandoned restore are being deleted';
  const what = atMs === 0 ? `backup ${backup}` : `the state of ${timeText(atMs)}`;
  return `${what} is being restored`;
}

/**
 * The state that keeps a restore from continuing after a recovery may have lost its rows. Undefined if there is no such
 * restore.
 */
export function abandonedAfterLoss(state: RestoreState): RestoreState | undefined {
  if (state.value === 0 || state.value === ABANDONED_RESTORE || state.step === STEP_CHECK) return undefined;
  const revision = state.revision + 1;
  return {
    ...state,
    value: ABANDONED_RESTORE,
    revision,
    run: revision * RUNS_PER_REVISION,
    backup: 0,
    atMs: 0,
  };
}
