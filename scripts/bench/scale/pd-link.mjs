/**
 * Connects to PD as a store does, but without a store id, so that one connection can carry the reports of any store.
 */

import { PdLink } from '../../../src/cluster/pd/link/pd-link.ts';
import { createNodeEnv } from '../../../src/env/node-env.ts';

export function linkTo(address) {
  const identity = () => ({ clusterId: '', storeId: 0, tls: undefined, secret: undefined });
  return new PdLink(createNodeEnv(), { addresses: [address], identity, timestampMs: 60_000 });
}
