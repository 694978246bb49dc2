/** The guarantees that a simulated run checks. */
export type Guarantee =
  /** Operations on single keys are linearizable. */
  | 'linearizable'
  /** Transactions happen whole or not at all, and see others whole or not at all. */
  | 'transactions'
  /** A call takes effect at most once, and never after it has reported the outcome "none". */
  | 'outcomes'
  /** A read shows one instant between its call and its result: every acknowledged write, and no expired row. */
  | 'fresh-reads'
  /**
   * The commands of one Redis client, and the writes of one client or embedded database, take effect in the order of
   * their calls.
   */
  | 'client-order'
  /** A Redis message is delivered only if its transaction has committed, and at most once. */
  | 'messages'
  /** A watcher gets every change once and in order. */
  | 'watch'
  /**
   * Within the retention, only a power loss that takes back writes ends a watch, or makes the change log begin from a
   * new base.
   */
  | 'history-kept'
  /** The fencing tokens of a lock increase, and no guarded write commits after a higher token has been issued. */
  | 'mutual-exclusion'
  /**
   * Each readable index equals a full scan of its collection, and no two rows have the same fields in a unique index.
   */
  | 'indexes'
  /** Replicas with the same applied index hold the same rows. */
  | 'replicas-equal'
  /** With a key, no file holds a row. */
  | 'encrypted'
  /** A region has at most one leader per term. */
  | 'one-leader'
  /** A replica that was removed never leads again. */
  | 'removed-for-good'
  /** A migration to a cluster, and its rollback, preserve all rows, and invent no history for them. */
  | 'migrated-whole'
  /**
   * A restore gives exactly the rows of one moment, which is the one that was asked for. `latest` reports the newer
   * data that it omits.
   */
  | 'restored-whole'
  /** No membership change costs a region its majority, or replicas or hosts that the operator did not give up. */
  | 'safe-changes'
  /** An eviction and a pause hold until they end, whichever member leads PD, and they stop no repair. */
  | 'steered'
  /** A replica has the region's data by the time its addition is reported as complete. */
  | 'copy-first'
  /**
   * After a recovery from a lost majority, every write that a survivor had is there, and versions continue above the
   * lost ones.
   */
  | 'recovered'
  /**
   * A user reaches only its own keys, and none after a confirmed revocation. No acknowledged change of the users is
   * lost.
   */
  | 'access'
  /** A peer id is never reused. */
  | 'ids-once'
  /**
   * No call starves on a healthy cluster. Calls work again when the faults are over, and soon after a lasting fault of
   * one node. A put ends within twice its timeout.
   */
  | 'progress'
  /**
   * After enough further writes, the tables and the value log take at most twice the size of the live rows, plus a
   * constant.
   */
  | 'space'
  /** A node never waits for a sync on its main thread. */
  | 'never-blocks'
  /** A store starts from any disk that a crash leaves, and does not fail by itself. */
  | 'store-runs'
  /** Calls fail with a NokvError that says what became of them. */
  | 'typed-errors';

export class Violation extends Error {
  override readonly name = 'Violation';
  readonly promise: Guarantee;

  constructor(promise: Guarantee, message: string) {
    super(message);
    this.promise = promise;
  }
}

/**
 * Returns `error` if it is a Violation. Otherwise returns a violation of `promise` that says what `actor` ended with.
 */
export function violationOf(error: unknown, promise: Guarantee, actor: string): Violation {
  if (error instanceof Violation) return error;
  return new Violation(promise, `${actor} ended with ${stackOf(error)}`);
}

export const stackOf = (error: unknown): string =>
  error instanceof Error ? (error.stack ?? error.message) : String(error);

/** Returns the violation for a sync that blocks the main thread of `actor` right now, with the stack of that call. */
export function blockingSync(actor: string, path: string): Violation {
  return new Violation('never-blocks', stackOf(new Error(`${actor} synced ${path} on its main thread`)));
}
