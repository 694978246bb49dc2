/**
 * The call with which `nokv compact --cluster` drives one store, and its result. admin-codec.ts encodes them.
 *
 * The caller starts a run, and then polls it without a pause. The store stops the run when the caller leaves, or stops
 * polling. Both steps are idempotent, because the caller chooses the id of the run.
 */

import type { UserRange } from '../../../base/key-range.js';

/** All replicas of the region have its Raft log up to `index`. */
export interface ReplicatedIndex {
  readonly regionId: number;
  readonly index: number;
}

export interface StartCompaction extends UserRange {
  readonly step: 'start';
  readonly runId: number;
  /**
   * The store may truncate its Raft log through these entries. A wrong index costs a lagging replica a Raft snapshot,
   * but no data.
   */
  readonly replicated: readonly ReplicatedIndex[];
}

export type CompactStep = StartCompaction | { readonly step: 'poll'; readonly runId: number };

export type CompactCall = { readonly kind: 'compact' } & CompactStep;

/**
 *   absent  the store has no such run: it never began, has been stopped, or was lost in a restart
 *   busy    the store has no such run, and works on another one
 *
 * The states from `raft log` to `value log` are the phases of a run. A run that has failed is answered with its error.
 */
export const COMPACTION_STATES = ['absent', 'busy', 'raft log', 'tables', 'value log', 'done'] as const;
export type CompactionState = (typeof COMPACTION_STATES)[number];

/** The numbers are 0 in the states `absent` and `busy`. */
export interface CompactResult {
  readonly kind: 'compact';
  readonly state: CompactionState;
  /** The size of the store's tables, value log, WAL and Raft log at the start of the run. */
  readonly beforeBytes: number;
  readonly readBytes: number;
  /** How much of the phase is done. Absent outside the phases, and from a store of release 0.10.0. */
  readonly percent?: number | undefined;
  /** This field and the following ones are set in the state `done`. */
  readonly afterBytes: number;
  /** The size of the old versions in the range that the safe point keeps. */
  readonly historyBytes: number;
  /**
   * How far the store's safe point lies in the past. It is 0 if the store has none yet, and therefore keeps all
   * versions.
   */
  readonly historyMs: number;
  /** The additional disk space that the rest of the work needs, or 0 if the run is complete. */
  readonly lackingBytes: number;
}
