/** A promise was broken in a simulated run. */
export type Promised =
  /** Single keys. */
  | 'linearizable'
  /** Transactions happen whole or not at all, and see others whole or not at all. */
  | 'transactions'
  /** A call takes effect at most once, and never after it has reported the outcome "none". */
  | 'outcomes'
  /** A read shows one instant between its call and its result: every acknowledged write, and no expired row. */
  | 'fresh-reads'
  /** A watcher gets every change once and in order. */
  | 'watch'
  /** Replicas with the same applied index hold the same rows. */
  | 'replicas-equal'
  /** Of each term. */
  | 'one-leader'
  /** A replica that was removed never leads again. */
  | 'removed-for-good'
  /** A database has all its rows when it becomes a cluster, there, and when it goes back. */
  | 'migrated-whole'
  /** No membership change costs a region its majority, or replicas or hosts that the operator did not give up. */
  | 'safe-changes'
  /** Who was added has its copy. */
  | 'copy-first'
  /** No replica has the peer id of another one, of now or before. */
  | 'ids-once'
  /** Writes and reads work again when the faults are over. */
  | 'progress'
  /** A store starts from any disk that a crash leaves, and does not fail by itself. */
  | 'store-runs'
  /** Calls fail with a NokvError that says what became of them. */
  | 'typed-errors';

export class Violation extends Error {
  override readonly name = 'Violation';
  readonly promise: Promised;

  constructor(promise: Promised, message: string) {
    super(message);
    this.promise = promise;
  }
}
