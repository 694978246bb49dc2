/** What a topology file says of one store, as the node that serves it needs it. */
import { parseBytes } from '../../base/byte-size.js';
import { NokvError } from '../../base/errors.js';
import type { FirstRegion } from '../../raftstore/region/initial-regions.js';
import { regionsOf, resolvePd, resolveStore, type Scope } from '../../config/topology.js';
import { readTopology } from '../../config/topology-file.js';
import type { ServeOptions } from './serve.js';

export type StorePlace = Pick<
  ServeOptions,
  'workdir' | 'clusterId' | 'listen' | 'host' | 'stores' | 'pd' | 'metrics' | 'regionBytes'
> & { readonly regions: readonly FirstRegion[]; readonly redis: string | undefined };

/** `workdir` goes before the one of the file. @throws NokvError NOKV_INVALID for another store, or without a directory */
export function placeInTopology(
  config: string,
  storeId: number,
  scope: Scope,
  workdir?: string,
): StorePlace & { workdir: string } {
  const topology = readTopology(config);
  const stores = topology.stores.map((store) => resolveStore(topology, store, scope));
  const own = stores.find((store) => store.storeId === storeId);
  if (own === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: ${config} has no store ${storeId}`, {
      hint: `It has ${stores.map((store) => store.storeId).join(', ')}`,
    });
  }
  const directory = workdir ?? own.workdir;
  if (directory === undefined) {
    throw new NokvError(
      'NOKV_INVALID',
      `Cannot serve: ${config} names no directory for the store`,
      { hint: 'Give --workdir, or store_work_dir_template in the file' },
    );
  }
  const pd = resolvePd(topology, scope).map(({ address }) => address);
  const { region_size: size } = topology;
  return {
    workdir: directory,
    clusterId: topology.cluster_id,
    listen: own.listen,
    host: own.host,
    stores,
    regions: regionsOf(topology),
    pd: pd.length === 0 ? undefined : pd,
    metrics: own.metrics,
    regionBytes: size === undefined ? undefined : parseBytes(size),
    redis: own.redis,
  };
}
