/** `nokv regions drop-history`: an operator agrees that old versions of a migrated application may go. */
import { NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { Credentials } from '../connect-to.js';
import { askCluster, askNode } from './ask-node.js';

const WAIT_MS = 5000;
const PAUSE_MS = 100;

/** Resolves when the region says so. Returns false when it kept none. @throws as askCluster; NokvError NOKV_TIMEOUT */
export async function dropHistory(
  addresses: readonly string[],
  credentials: Credentials,
  regionId: number,
): Promise<boolean> {
  const { clock } = createNodeEnv();
  const endMs = clock.monotonicMs() + WAIT_MS;
  for (let isAsked = false; ;) {
    for (const [address, status] of await askCluster(addresses, credentials)) {
      const region = status?.regions.find((one) => one.regionId === regionId);
      if (region?.role !== 'leader') continue;
      if (!region.keepsHistory) return isAsked;
      // It may lose the lead meanwhile: the next one is asked then.
      const asked = askNode(address, credentials, { call: { kind: 'drop-history' }, regionId });
      await asked.catch(() => undefined);
      isAsked = true;
    }
    if (clock.monotonicMs() > endMs) {
      throw new NokvError(
        'NOKV_TIMEOUT',
        `Cannot drop history: region ${regionId} does not answer`,
        {
          hint: 'Look at it with nokv regions, and run this again',
        },
      );
    }
    await clock.sleep(PAUSE_MS);
  }
}
