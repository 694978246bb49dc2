/** `nokv regions explain`: asks the nodes of a cluster, and says why one of its regions is as it is. */
import { NokvError } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import { type ClusterPlace, credentialsOf, nodesOf } from '../../client/connect-to.js';
import { REGION_BYTES } from '../../raftstore/admin/split.js';
import { ClusterAdmin } from '../../client/admin/cluster-admin.js';
import { LIST_STORES } from '../../client/admin/stores.js';
import { type Explanation, explainRegion } from './explain-region.js';

/** @throws (rejects) as askCluster; NokvError NOKV_NOT_FOUND */
export async function askWhy(place: ClusterPlace, regionId: number): Promise<Explanation> {
  const env = createNodeEnv();
  const nodes = nodesOf(place);
  const admin = new ClusterAdmin(nodes, { env, ...credentialsOf(place) });
  const statuses = await admin.statuses();
  const { operators } = await admin.stores(LIST_STORES, 0).catch(() => ({ operators: [] }));
  const [nowMs, cluster] = [env.clock.nowMs(), nodes.join(',')];
  const asked = { regionId, cluster, nowMs, regionBytes: REGION_BYTES, operators };
  const explained = explainRegion(statuses, asked);
  if (explained !== undefined) return explained;
  const silent = [...statuses].filter(([, status]) => status === undefined);
  const names = silent.map(([address]) => address).join(', ');
  const hint = `These may have it, and do not answer: ${names}. Start them again`;
  throw new NokvError('NOKV_NOT_FOUND', `No node that answers has a region ${regionId}`, {
    hint: names === '' ? '"nokv regions" lists all' : hint,
  });
}
