/** `nokv regions explain`: fetches the node statuses and PD's operators, and passes them to `explainRegion`. */

import { NokvError } from '../../base/errors.js';
import { REGION_BYTES } from '../../cluster/raftstore/admin/split.js';
import { createNodeEnv } from '../../env/node-env.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { LIST_STORES } from '../../library/client/admin/stores.js';
import { type ClusterFlags, credentialsOf, seedAddressesOf } from '../../library/client/connect-to.js';
import { type Explanation, explainRegion } from './explain-region.js';

/** @throws (rejects) NokvError NOKV_NOT_FOUND; the last connection failure if no node answers */
export async function explainLiveRegion(place: ClusterFlags, regionId: number): Promise<Explanation> {
  const env = createNodeEnv();
  const nodes = seedAddressesOf(place);
  const admin = new ClusterAdmin(nodes, { env, ...credentialsOf(place) });
  const statuses = await admin.statuses();
  const { operators } = await admin.stores(LIST_STORES, 0).catch(() => ({ operators: [] }));
  const [nowMs, cluster] = [env.clock.nowMs(), nodes.join(',')];
  const asked = { regionId, cluster, nowMs, regionBytes: REGION_BYTES, operators };
  const explained = explainRegion(statuses, asked);
  if (explained !== undefined) return explained;
  const silent = [...statuses].filter(([, status]) => status === undefined);
  const names = silent.map(([address]) => address).join(', ');
  const hint = `These nodes do not answer, and may hold the region: ${names}. Restart them`;
  throw new NokvError('NOKV_NOT_FOUND', `No node that answers has a region ${regionId}`, {
    hint: names === '' ? '"nokv regions" lists all regions' : hint,
  });
}
