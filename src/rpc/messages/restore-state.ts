/** The part of the cluster record that describes the restore of a backup into the cluster. See docs/internals/backups.md. */
import { checked, type Fields, int, struct } from '../../base/bytes/schema.js';
import { TEXT_TIME_MS_MAX, timeText } from '../../base/text/time-text.js';

export interface RestoreState {
  /** The id of the restore that is filling the cluster, or 0 if there is none. Stores refuse ordinary clients while it is set. */
  readonly value: number;
  /** Orders the changes of this state. */
  readonly revision: number;
  /** Identifies the one process that the stores serve. A process that takes over from another one has a higher number. */
  readonly run: number;
  /** How far the restore has come, as one of the `STEP_` constants. At step 0 it has written nothing. */
  readonly step: number;
  /** The id of the backup and the point in time (0 for none) that the operator has chosen. Only messages use them. */
  readonly backup: number;
  readonly atMs: number;
  /** The id of the last restore that has ended, or 0. */
  readonly finishedId: number;
  /** The timestamp at which that restore ended. Stores serve no earlier state, because it may be incomplete. */
  readonly finishedTs: number;
}

/** The fields in their order on the wire and on disk. Of two copies, the one with the higher value in the first different field wins. */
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

/** The gate is closed, but the restore has not confirmed yet that the cluster is empty. Any rows belong to the cluster's users. */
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

export const NO_RESTORE: RestoreState = Object.fromEntries(
  NAMES.map((name) => [name, 0]),
) as Record<keyof RestoreState, number>;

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

/** The state that keeps a restore from continuing after a recovery may have lost its rows. Undefined if there is no such restore. */
export function abandonedAfterLoss(state: RestoreState): RestoreState | undefined {
  if (state.value === 0 || state.value === ABANDONED_RESTORE || state.step === STEP_CHECK)
    return undefined;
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
