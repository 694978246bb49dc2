/** What operators want of whole stores, and what the control plane does with them: plain data, as in calls.ts. */

/**
 * What the control plane does with the stores, and what an operator wants of one. Any store passes it on to the control plane.
 *
 *   look     how are they, and what is under way?
 *   drain    it gives away all that it has
 *   return   it takes replicas again
 *   remove   it has none, and has ended for good
 */
export interface StoresCall {
  readonly kind: 'stores';
  readonly step: StoresStep;
  /** Which one; 0 with `look`. */
  readonly storeId: number;
}

export type StoresStep = 'look' | 'drain' | 'return' | 'remove';

export interface StoresReport {
  readonly stores: readonly ReportedStore[];
  /** What is planned or under way first, then what has ended, the latest first. */
  readonly operators: readonly ReportedOperator[];
}

/**
 *   up         it reports
 *   silent     it has not for some seconds
 *   dead       for so long that others take its replicas
 *   draining   it gives away what it has
 *   drained    it has nothing any more
 */
export type StoreState = 'up' | 'silent' | 'dead' | 'draining' | 'drained';

export interface ReportedStore {
  readonly storeId: number;
  readonly address: string;
  readonly host: string;
  readonly state: StoreState;
  readonly replicas: number;
  readonly leaders: number;
  /** Of its replicas. */
  readonly bytes: number;
  /** Of its disk; 0: not known. */
  readonly freeBytes: number;
  /** Since it reported. */
  readonly silentMs: number;
}

/** `refused`: it should be done, and cannot be. `failed`: it was tried. */
export type OperatorState = 'planned' | 'running' | 'done' | 'failed' | 'refused';

/** One thing that the control plane does for a region. */
export interface ReportedOperator {
  readonly state: OperatorState;
  readonly kind: 'lead' | 'move' | 'add' | 'remove' | 'merge';
  readonly regionId: number;
  /** Of which the same is said; 1 when it is done, or under way. */
  readonly regions: number;
  /** Store ids; 0: none. With `merge` `to` is the other region. */
  readonly from: number;
  readonly to: number;
  readonly reason: string;
  /** Why it failed. */
  readonly problem: string;
  /** Since it was begun, or has ended. */
  readonly agoMs: number;
  /** From its beginning to its end, or until now. */
  readonly tookMs: number;
}
