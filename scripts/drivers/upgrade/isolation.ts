/** Finds out which isolation a client's transactions have by default, by attempting a write skew. */

import type { Db } from '../chaos/load.js';
import type { Run } from '../chaos/run.js';

/** Two transactions read both keys, and each writes one. Only serializable isolation refuses the second commit. */
export function defaultIsolation(run: Run, db: Db): Promise<'snapshot' | 'serializable'> {
  const keys = ['isolation/first', 'skew/second'] as const;
  return run.retry('the write skew', async () => {
    const [first, second] = [db.begin(), db.begin()];
    try {
      await first.getMany(keys);
      await second.getMany(keys);
      first.put(keys[0], 'first');
      second.put(keys[1], 'second');
      await first.commit();
      return await second.commit().then(
        () => 'snapshot' as const,
        (error: unknown) => {
          if ((error as { details?: { reason?: string } }).details?.reason === 'read') return 'serializable' as const;
          throw error;
        },
      );
    } finally {
      first.rollback();
      second.rollback();
    }
  });
}
