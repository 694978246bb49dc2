/**
 * The reader side of a seqlock on a memtable that another thread writes. It detects changes of the index during a read.
 */
export interface IndexGuard {
  /** Waits until no change is under way. */
  begin(): number;
  /** Returns true if nothing has changed since `begin` returned `version`. */
  isStill(version: number): boolean;
}
