/** The changes that a recovery makes to the cluster record. PD and the clients learn of them from the survivors. */

import { VERSIONS } from '../../../../base/features.js';
import { type ClusterRecord, LEGACY_RECORD, mergeRecords } from '../../../../cluster/rpc/messages/cluster-record.js';
import { abandonedAfterLoss } from '../../../../cluster/rpc/messages/restore-state.js';
import type { StoreAddress } from '../../../../cluster/rpc/messages/status.js';
import type { AdminSession } from '../admin-session.js';
import type { RecoveryPlan } from './plan.js';
import { onEach, sendStep, type Survivors } from './survivors.js';

/** Stores the ban on every survivor. @throws as `sendStep` */
export async function banStores(
  session: AdminSession,
  { record, stores, lacksIdentity }: Survivors,
  plan: RecoveryPlan,
): Promise<void> {
  const identity = Number.parseInt(plan.identity, 16);
  if (lacksIdentity) {
    // The identity precedes the ban, after which the first region drops its lost peers and could agree on another
    // one. The stores get it one by one, so that the first store decides between two operators with different plans.
    for (const store of stores) await sendStep(session, store, { step: 'identify', identity });
  }
  // If no survivor has received the record of its cluster, they get the one of a cluster without settings.
  const ban = { ...LEGACY_RECORD, identity, version: VERSIONS.cluster.oldest, bannedStores: plan.lostStores };
  await share(session, stores, mergeRecords(record, ban));
}

/**
 * Marks an unfinished restore as abandoned. It would otherwise continue behind rows that it has written and that the
 * recovery loses. Returns false if the survivors know of no such restore. @throws as `sendStep`
 */
export async function abandonRestore(session: AdminSession, { stores }: Survivors): Promise<boolean> {
  const record = await share(session, stores, undefined);
  const restore = abandonedAfterLoss(record.restore);
  if (restore !== undefined) await share(session, stores, { ...record, restore });
  return restore !== undefined;
}

/** Merges `merge` into the record of each store, and returns the merged records of all. */
async function share(
  session: AdminSession,
  stores: readonly StoreAddress[],
  merge: ClusterRecord | undefined,
): Promise<ClusterRecord> {
  const results = await onEach(stores, ({ storeId, address }) =>
    session.call('record', address, { kind: 'record', merge }, { expected: { clusterId: '', storeId } }),
  );
  return results.map(({ record }) => record).reduce(mergeRecords);
}
