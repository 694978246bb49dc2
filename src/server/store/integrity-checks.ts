/**
 * Starts the two background checks of a store or PD member: the scrub of its files, and the comparison of its replicas.
 */

import type { Env } from '../../base/env.js';
import type { OpenedStore } from '../../cluster/raftstore/open-store.js';
import { Scrubber } from '../../cluster/raftstore/scrub/scrubber.js';
import { DEFAULT_COMPARE, DEFAULT_SCRUB, type SweepLimits } from '../../cluster/raftstore/scrub/sweep-limits.js';
import { pinnedTo } from '../../cluster/rpc/messages/cluster-record.js';
import { AdminSession } from '../../library/client/admin/admin-session.js';
import { ReplicaComparer } from './replica-comparer.js';
import type { NodeCredentials } from './store-calls.js';

export interface IntegrityOptions {
  readonly scrub?: SweepLimits | undefined;
  readonly compare?: SweepLimits | undefined;
}

export interface CheckedStore extends OpenedStore {
  readonly scrubber: Scrubber;
  readonly comparer: ReplicaComparer;
}

/** Returns the store with its checks. Its `close` ends them first. */
export function withIntegrityChecks(
  env: Env,
  opened: OpenedStore,
  options: IntegrityOptions & NodeCredentials,
): CheckedStore {
  const { store, db, log, cluster } = opened;
  const scrubber = new Scrubber(
    {
      env,
      scrub: db.newScrub(),
      log,
      isRunning: () => store.failure === '',
      onCorruption: (error) => {
        store.repair.onCorruption(error);
      },
    },
    options.scrub ?? DEFAULT_SCRUB,
  );
  const credentials = {
    sharedSecret: options.secret,
    tls: options.peerTls,
    records: pinnedTo(cluster),
  };
  const comparer = new ReplicaComparer(
    {
      env,
      store,
      openSession: () => new AdminSession(env, [], credentials),
      replace: (regionId, reason) => {
        store.repair.replace(regionId, reason);
      },
    },
    options.compare ?? DEFAULT_COMPARE,
  );
  const close = async (): Promise<void> => {
    comparer.close();
    // The scrub's last job may be queued behind one that samples tables.
    opened.db.endSampling();
    await scrubber.close();
    await opened.close();
  };
  return { ...opened, scrubber, comparer, close };
}
