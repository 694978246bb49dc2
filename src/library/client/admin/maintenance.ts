/** Rare maintenance operations: `nokv stores realign-time` and `nokv regions drop-history`. */

import { NokvError } from '../../../base/errors.js';
import type { NodeStatus } from '../../../cluster/rpc/messages/status.js';
import { type AdminSession, isTemporaryRefusal } from './admin-session.js';
import { answeredNodes } from './cluster-status.js';

const REALIGN_TIMEOUT_MS = 5000;
const DROP_TIMEOUT_MS = 5000;
const DROP_POLL_MS = 100;

export interface Realignment {
  /** Cluster time minus wall time, from now on. */
  readonly offsetMs: number;
  /** How much this call added to the offset. */
  readonly addedMs: number;
}

/**
 * Makes the cluster accept that its time is ahead of the wall clocks, by recording the difference as an offset
 * (docs/operations/time.md). The request goes to every store that answers, and the other stores learn the offset from
 * those.
 * @throws NokvError NOKV_REFUSED if no store with replicas answers; the refusal of a store
 */
export async function realignTime(session: AdminSession): Promise<Realignment> {
  const stores = answeredNodes((await session.clusterStatus()).nodes);
  // A store without replicas does not take part in keeping the time.
  const withReplicas = stores.filter(({ status }) => status.regions.some(({ term }) => term > 0));
  if (withReplicas.length === 0) {
    throw new NokvError('NOKV_REFUSED', 'Cannot realign the time: no store with replicas answers', {
      hint: 'Start the stores',
    });
  }
  const beforeMs = Math.max(...stores.map(({ status }) => offsetOf(status)));
  let offsetMs = beforeMs;
  for (const { address } of withReplicas) {
    const status = await session
      .backOff(REALIGN_TIMEOUT_MS)
      .retry(() => session.command(address, { kind: 'realign-time' }), isTemporaryRefusal);
    offsetMs = Math.max(offsetMs, offsetOf(status));
  }
  return { offsetMs, addedMs: offsetMs - beforeMs };
}

const offsetOf = ({ clock }: NodeStatus): number => clock?.offsetMs ?? 0;

/**
 * Allows a region to discard the old versions that an application wrote before its database was migrated. Resolves when
 * the leader reports the change. Returns false if the region kept no such versions. @throws NokvError NOKV_TIMEOUT
 */
export async function dropHistory(session: AdminSession, regionId: number): Promise<boolean> {
  const poller = session.poll(DROP_TIMEOUT_MS, DROP_POLL_MS);
  for (let isSent = false; ;) {
    const leader = (await session.clusterStatus()).leader(regionId);
    if (leader !== undefined) {
      if (!leader.status.keepsHistory) return isSent;
      // The command is idempotent. If it fails, for example because the leader has changed, the next round sends it
      // again.
      await session.command(leader.node, { kind: 'drop-history' }, { regionId }).catch(() => undefined);
      isSent = true;
    }
    if (poller.isOver) {
      const message = `Cannot drop history: region ${regionId} does not answer`;
      throw new NokvError('NOKV_TIMEOUT', message, {
        hint: 'Check the region with nokv regions, and run this command again',
      });
    }
    await poller.sleep();
  }
}
