/** Operations on the leadership of a region: waiting for a leader, and transferring the leadership to another store. */

import { NokvError } from '../../../base/errors.js';
import type { RegionStatus } from '../../../cluster/rpc/messages/status.js';
import { type AdminSession, isTemporaryRefusal } from './admin-session.js';

const ELECTION_POLL_MS = 200;
const TRANSFER_TIMEOUT_MS = 5000;
const TRANSFER_POLL_MS = 100;

export interface LeaderWait {
  /** How long to wait for an election. Default: not at all. */
  readonly waitMs?: number;
  /** Accepts a leader that no quorum has confirmed. */
  readonly isUnconfirmed?: boolean;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Returns the region as its leader reports it, or undefined if no leader is found in time. @throws the reason of
 * `signal`
 */
export function waitForLeader(
  session: AdminSession,
  regionId: number,
  { waitMs = 0, isUnconfirmed = false, signal }: LeaderWait,
): Promise<RegionStatus | undefined> {
  const find = async (): Promise<RegionStatus | undefined> => {
    const cluster = await session.clusterStatus(regionId);
    const leader = isUnconfirmed ? cluster.leader(regionId) : await session.confirmLeader(cluster, regionId);
    return leader?.status;
  };
  return session.poll(waitMs, ELECTION_POLL_MS, signal).until(find, (found) => found !== undefined);
}

/**
 * Sends the transfer to the current leader until `storeId` leads. Repeating it is harmless, because it names its
 * target. Returns the store that led before. @throws NokvError NOKV_INVALID if the store is no voter of the region,
 * NOKV_NOT_FOUND, NOKV_TIMEOUT; NOKV_BUSY or NOKV_NOT_LEADER if the request is still refused at the time limit
 */
export async function transferLeader(session: AdminSession, regionId: number, storeId: number): Promise<number> {
  let cluster = await session.clusterStatus();
  // The time limit starts only now, because a store that hangs can delay the statuses by the whole limit.
  const poller = session.poll(TRANSFER_TIMEOUT_MS, TRANSFER_POLL_MS);
  let firstLeader: number | undefined;
  let refusal: unknown;
  for (;;) {
    cluster.checkRegionExists(regionId);
    const leader = cluster.leader(regionId);
    firstLeader ??= leader?.storeId;
    if (leader?.storeId === storeId) return firstLeader ?? storeId;
    if (poller.isOver) {
      if (refusal !== undefined) throw refusal;
      throw new NokvError(
        'NOKV_TIMEOUT',
        `Cannot transfer the leadership: store ${storeId} has not become the leader`,
        {
          hint: 'Check the store with nokv regions: it may be down, or far behind',
        },
      );
    }
    if (leader !== undefined) {
      try {
        await session.command(leader.node, { kind: 'lead', storeId }, { regionId });
        refusal = undefined;
      } catch (error) {
        if (!isTemporaryRefusal(error)) throw error;
        refusal = error;
      }
    }
    await poller.sleep();
    cluster = await session.clusterStatus();
  }
}
