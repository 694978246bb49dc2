/** Runs a transaction on a database or a cluster, retries it after conflicts, and counts the retries. */

import { RETRIES_MAX } from '../../engine/concurrency/attempts.js';

/** Counters that each finished transaction adds to. */
export interface AttemptCounts {
  /** Transactions that were refused at least once. */
  conflicts: number;
  /** The total number of retries. */
  retries: number;
}

/** What a database and the client of a cluster have in common. */
export interface Transactional<X> {
  transaction<T>(fn: (transaction: X) => T | Promise<T>, options: { readonly retries: number }): Promise<T>;
}

/** @throws (rejects) as `db.transaction` */
export async function runCounted<X, T>(
  db: Transactional<X>,
  counts: AttemptCounts,
  fn: (transaction: X) => T | Promise<T>,
): Promise<T> {
  let attempts = 0;
  const attempt = (transaction: X): T | Promise<T> => {
    attempts++;
    return fn(transaction);
  };
  try {
    return await db.transaction(attempt, { retries: RETRIES_MAX });
  } finally {
    if (attempts > 1) {
      counts.conflicts++;
      counts.retries += attempts - 1;
    }
  }
}
