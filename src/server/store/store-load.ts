/**
 * Reads the load of a store for its reports to PD. It uses only counters that the store keeps anyway, so requests pay
 * nothing for it.
 */

import type { Clock } from '../../base/env.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import { READ_CALLS, WRITE_CALLS } from '../../cluster/rpc/messages/calls.js';
import type { StoreLoad } from '../../cluster/rpc/messages/status.js';
import type { RequestTimes } from '../../cluster/rpc/net/request-times.js';

/** Returns the function that reads the present counters. */
export function loadReaderOf(
  clock: Clock,
  { db, log }: Pick<OpenedStore, 'db' | 'log'>,
  times: RequestTimes,
): () => StoreLoad {
  const startMs = clock.monotonicMs();
  let diskBytes = 0;
  return () => {
    // A stopping store closes its database before its link to PD, which may still send a pending report.
    if (!db.db.isClosed) diskBytes = db.storedBytes + log.bytes;
    return {
      uptimeMs: Math.floor(clock.monotonicMs() - startMs),
      diskBytes,
      reads: times.countsOf(READ_CALLS),
      writes: times.countsOf(WRITE_CALLS),
    };
  };
}
