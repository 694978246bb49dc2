/** What steering.ts finds to be in force. These types stand alone, because PD's page uses them in the browser. */

/** The pause and the evictions that are in force at some time. */
export interface ActiveSteering {
  /** The time until balancing resumes, or 0 if it is not paused. */
  readonly pauseLeftMs: number;
  /** In the order of the store ids. */
  readonly evictions: readonly ActiveEviction[];
}

export interface ActiveEviction {
  readonly storeId: number;
  /** The time until the store may lead again. */
  readonly leftMs: number;
}
