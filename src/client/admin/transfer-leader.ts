/** `nokv regions transfer-leader`: asks the leader to make way for another store, and waits until that one leads. */
import { NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { NodeStatus } from '../../rpc/messages/calls.js';
import { askCluster, askNode, type Asking } from './ask-node.js';
import { mustExist } from './cluster-status.js';

const WAIT_MS = 5000;
const PAUSE_MS = 100;

/**
 * Returns the store that led before.
 * @throws as askCluster; NokvError NOKV_INVALID for no member, NOKV_TIMEOUT when it does not lead in time
 */
export async function moveLeader(
  addresses: readonly string[],
  credentials: Asking,
  regionId: number,
  storeId: number,
): Promise<number> {
  const { clock } = credentials.env ?? createNodeEnv();
  const endMs = clock.monotonicMs() + WAIT_MS;
  let before = 0;
  for (;;) {
    const statuses = await askCluster(addresses, credentials);
    mustExist(statuses, regionId);
    const leader = [...statuses].find(([, status]) => leads(status, regionId));
    const led = leader?.[1]?.storeId ?? 0;
    if (before === 0) before = led;
    if (led === storeId) return before;
    if (clock.monotonicMs() > endMs) {
      throw new NokvError('NOKV_TIMEOUT', `Cannot move the lead: store ${storeId} does not lead`, {
        hint: 'Look at it with nokv regions: it may be silent, or far behind',
      });
    }
    if (leader !== undefined) {
      await askNode(leader[0], credentials, { call: { kind: 'lead', storeId }, regionId });
    }
    await clock.sleep(PAUSE_MS);
  }
}

function leads(status: NodeStatus | undefined, regionId: number): boolean {
  return status?.regions.some((one) => one.regionId === regionId && one.role === 'leader') === true;
}
