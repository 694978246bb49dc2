/** How the control plane asks stores to move regions: as an operator would, with its own credentials. */
import type { StoreCaller } from '../../pd/operator-controller.js';
import { mergeRegions } from '../../client/admin/merge.js';
import { askNode, type Asking } from '../../client/admin/ask-node.js';

/** A store that has much to do is waited for: it may have done it. */
const TIMEOUT_MS = 10_000;

export const storeCaller = (asking: Asking): StoreCaller => ({
  merge: async (addresses, region, into) => {
    await mergeRegions(addresses, asking, region, into);
  },
  ask: (address, call, regionId) =>
    askNode(address, asking, { call, regionId, timeoutMs: TIMEOUT_MS }),
});
