/**
 * A manual split, for `nokv regions split`. The operation gets a region id from PD through the leader, creates an
 * uninitialized peer of the new region on each store of the old one, and sends the split with those peer ids to the
 * leader.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import { compareStarts } from '../../../base/key-range.js';
import { type AdminSession, isTemporaryRefusal } from './admin-session.js';
import type { AnsweredNode, ClusterStatus } from './cluster-status.js';

export interface SplitResult {
  /** The old region, which keeps the keys below the split key. */
  readonly region: number;
  readonly newRegion: number;
}

const TIMEOUT_MS = 10_000;
const POLL_MS = 50;
/** After one of these errors, the leader has certainly not proposed the split. */
const REFUSALS = ['NOKV_EPOCH', 'NOKV_BUSY', 'NOKV_INVALID', 'NOKV_NOT_LEADER'] as const;

/**
 * Resolves when the new region has a leader. A split whose response is lost is not sent again.
 * @throws NokvError NOKV_INVALID if a region starts at the key, NOKV_IO if a store of the region is down, NOKV_BUSY,
 * NOKV_TIMEOUT
 */
export async function splitRegion(session: AdminSession, key: Uint8Array): Promise<SplitResult> {
  const split = await session.backOff(TIMEOUT_MS).retry(() => submitSplit(session, key), isTemporaryRefusal);
  const poller = session.poll(TIMEOUT_MS, POLL_MS);
  const hasLeader = (cluster: ClusterStatus): boolean => cluster.leader(split.newRegion) !== undefined;
  if (hasLeader(await poller.until(() => session.clusterStatus(), hasLeader))) return split;
  const message = 'The split has not completed: the new region has no leader';
  throw new NokvError('NOKV_TIMEOUT', message, { hint: 'Check the regions with nokv regions' });
}

/** Resolves when the leader has accepted the split. */
async function submitSplit(session: AdminSession, key: Uint8Array): Promise<SplitResult> {
  const cluster = await session.clusterStatus();
  const leader = cluster.leaderOfKey(key);
  if (leader === undefined) {
    throw new NokvError('NOKV_NOT_LEADER', 'Cannot split: the region of the key has no leader', {
      retryable: true,
    });
  }
  const { regionId: region, rangeVersion, start, members } = leader.status;
  if (compareStarts(start, key) === 0) {
    throw new NokvError('NOKV_INVALID', `Cannot split: region ${region} begins with the key`);
  }
  const stores = members.map(({ storeId }) => requireStore(cluster, storeId));
  const { first: regionId } = await session.call('numbers', leader.node, { kind: 'ids', count: 1 });
  // The new peers are tied to this epoch of the parent. Once the parent has another epoch, this split can no longer
  // apply, and the stores destroy the unused peers even if this process has died.
  const parent = { regionId: region, rangeVersion };
  const joins = await Promise.allSettled(
    stores.map(async ({ address, status: { clusterId, storeId } }) => {
      const peerId = await session.createPeer(address, { clusterId, from: parent }, { regionId });
      return { address, storeId, peerId };
    }),
  );
  const created = joins.flatMap((join) => (join.status === 'fulfilled' ? [join.value] : []));
  const failedJoin = joins.find((join) => join.status === 'rejected');
  try {
    if (failedJoin !== undefined) throw failedJoin.reason;
    const peers = created.map(({ storeId, peerId }) => ({ storeId, peerId }));
    await session.command(leader.node, { kind: 'split', key, regionId, peers }, parent);
  } catch (error) {
    // After a lost response the split may still apply, so the peers must stay. The cleanup is best effort: a store that
    // misses it finds the unused peer by itself a minute later.
    if (failedJoin !== undefined || REFUSALS.some((code) => hasCode(error, code))) {
      await Promise.allSettled(
        created.map(({ address, peerId }) => session.command(address, { kind: 'forget', peerId }, { regionId })),
      );
    }
    throw error;
  }
  return { region, newRegion: regionId };
}

function requireStore(cluster: ClusterStatus, storeId: number): AnsweredNode {
  const store = cluster.store(storeId);
  if (store !== undefined) return store;
  throw new NokvError('NOKV_IO', `Cannot split: store ${storeId} does not answer`, {
    hint: 'All stores of the region must run: start this one, or remove its replica',
  });
}
