/**
 * The changes of a range, as a region tells them: in the order of their versions, and of keys within one. Who asks says how far it is, and
 * goes on behind what the answer names, whoever leads by then.
 */

/** Behind all changes of earlier versions, and of this one up to `key`; undefined: behind all of them. */
export interface ChangePlace {
  readonly version: number;
  readonly key: Uint8Array | undefined;
}

/** Of the leader, for rows of its region. */
export interface ChangesCall {
  readonly kind: 'changes';
  readonly family: number;
  /** Inclusive; undefined: no bound. */
  readonly start: Uint8Array | undefined;
  /** Exclusive. */
  readonly end: Uint8Array | undefined;
  /** Behind it; undefined: what was written since `sinceMs`. */
  readonly after: ChangePlace | undefined;
  /** Not after the moment that is meant, in `Answer.clockMs` of the store that is asked. The answer only says the place. */
  readonly sinceMs: number;
  /** All changes up to this version: from then on nothing more is written at it. 0: those that there are. */
  readonly upTo: number;
  /** Answered with nothing when there is nothing for so long. */
  readonly waitMs: number;
  /** The answer ends behind the change that passes it. 0: it only says that there is something. */
  readonly bytesMax: number;
}

export interface ChangedRow {
  readonly version: number;
  readonly key: Uint8Array;
  /** undefined: it was deleted. */
  readonly value: Uint8Array | undefined;
  /** Wall milliseconds; 0: never. */
  readonly expiresAt: number;
}

export interface ChangesResult {
  readonly kind: 'changes';
  readonly rows: readonly ChangedRow[];
  /** Everything up to there was told. */
  readonly to: ChangePlace;
  /**
   * Nothing more is written to the range at versions up to this one. When it is behind `to`, there is more. In the answer that names a
   * beginning, a value other than `to.version` is a version before all changes and locks that the region has had since then.
   * There, 0 means that the replica started later, and that `to` is only the oldest version that it keeps.
   */
  readonly closed: number;
}

/** A change in an answer, beside its key and value. */
export const CHANGE_COST = 16;
