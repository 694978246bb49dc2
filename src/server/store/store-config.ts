/** Reads the settings of one store from a topology file, or from its workdir. */

import { NokvError } from '../../base/errors.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { parseBytes } from '../../base/text/byte-size.js';
import { shellWord } from '../../base/text/shell-word.js';
import { readTopologySource } from '../../cluster/config/topology-file.js';
import type { Report } from '../../cluster/config/topology-parse.js';
import { missingPd } from '../../cluster/config/topology-warnings.js';
import { expandWorkdir } from '../../cluster/config/topology-workdir.js';
import { regionsOf, resolvePd, resolveStore, type Scope } from '../../cluster/config/topology.js';
import type { InitialRegion } from '../../cluster/raftstore/region/initial-regions.js';
import { isPdStore } from '../../cluster/rpc/pd-region.js';
import { readMode } from '../../engine/files/mode-file.js';
import { createNodeEnv } from '../../env/node-env.js';
import type { ServeOptions } from './serve.js';

export type StoreConfig = Pick<
  ServeOptions,
  'workdir' | 'clusterId' | 'listen' | 'host' | 'stores' | 'pd' | 'metrics' | 'regionBytes'
> & { readonly regions: readonly InitialRegion[]; readonly redis: string | undefined };

/**
 * `workdir` and `pd` override the file.
 * @throws NokvError NOKV_INVALID for an unknown store, if there is no directory, or if there are several regions and no
 * PD
 */
export function readStoreConfig(
  config: string,
  storeId: number,
  scope: Scope,
  workdir?: string,
  { pd: givenPd, report }: { pd?: readonly string[] | undefined; report?: Report } = {},
): StoreConfig & { workdir: string } {
  const source = readTopologySource(config);
  const { topology } = source;
  const problem = givenPd === undefined ? missingPd(topology) : undefined;
  if (problem !== undefined) {
    throw source.refusal(
      problem,
      'Add "pd": { "addr": "127.0.0.1:20270", "work_dir": "./nokv-pd" }. PD issues the timestamps that order writes across regions. ' +
        `Start it with: nokv pd --config ${shellWord(config)} --id 1 --init. ` +
        'If "nokv cluster up --config" has added PD, use the completed file that it printed',
    );
  }
  if (report !== undefined) source.report(report);
  const stores = topology.stores.map((store) => resolveStore(topology, store, scope));
  const own = stores.find((store) => store.storeId === storeId);
  if (own === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: ${config} has no store ${storeId}`, {
      hint: `Its stores are ${stores.map((store) => store.storeId).join(', ')}`,
    });
  }
  const directory = workdir ?? expandWorkdir(own.workdir, report);
  if (directory === undefined) {
    throw new NokvError('NOKV_INVALID', `Cannot serve: ${config} names no directory for the store`, {
      hint: 'Give --workdir, or store_work_dir_template in the file',
    });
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
    pd: givenPd ?? (pd.length === 0 ? undefined : pd),
    metrics: own.metrics,
    regionBytes: size === undefined ? undefined : parseBytes(size),
    redis: own.redis,
  };
}

/** True if the workdir is missing or empty. @throws IoError */
export function isNewWorkdir(workdir: string): boolean {
  const { fs } = createNodeEnv();
  const found = fs.stat(workdir);
  return found === undefined || (found.isDirectory && fs.list(workdir).every(isStrayName));
}

/**
 * Returns the store id that a workdir records, or undefined if it is not the workdir of a store. @throws as `readMode`
 */
export function storeIdIn(workdir: string): number | undefined {
  const { storeId } = readMode(createNodeEnv().fs, workdir);
  return storeId === undefined || isPdStore(storeId) ? undefined : storeId;
}
