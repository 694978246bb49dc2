/** Opens the snapshot that an export reads: of a cluster, of one of its stores, or of an embedded database. */

import { MEMBER_MODES, readMode } from '../../engine/files/mode-file.js';
import type { RowRange } from '../../engine/requests.js';
import { createNodeEnv } from '../../env/node-env.js';
import { openRowsToRead, type RowPlace, workdirOf } from '../row-store/open-rows.js';
import type { RowSnapshot } from '../row-store/row-store.js';
import type { StoreGaps } from './store-snapshot.js';

export interface ExportSource extends RowSnapshot {
  /** False if a cluster may discard the snapshot while it is being read. */
  readonly isHeld?: boolean;
  /** True if the regions of a cluster had to be read one by one, without a common order of their writes. */
  readonly isByRegion?: boolean;
  /** Only the workdir of a store has this method. */
  gapsIn?(range: RowRange): StoreGaps;
}

/**
 * The cluster's modules are loaded lazily, so that the export of an embedded database starts quickly. @throws as
 * `openRowsToRead`
 */
export async function openSnapshot(place: RowPlace & { readonly 'skip-missing'?: boolean }): Promise<ExportSource> {
  const env = createNodeEnv();
  if (place.cluster !== undefined) {
    const [{ credentialsOf }, { reachCluster }, { ClusterRowSnapshot }] = await Promise.all([
      import('../../library/client/connect-to.js'),
      import('../../library/client/reach-cluster.js'),
      import('./cluster-snapshot.js'),
    ]);
    const cluster = await reachCluster(env, place.cluster, credentialsOf(place));
    return ClusterRowSnapshot.open(env, cluster, place['as-of'], place['skip-missing']);
  }
  // This open comes first, because its errors explain what is wrong with a workdir.
  const rows = await openRowsToRead(place);
  const workdir = workdirOf(place);
  if (!MEMBER_MODES.includes(readMode(env.fs, workdir).mode)) return rows;
  await rows.close();
  const { StoreSnapshot } = await import('./store-snapshot.js');
  return (await StoreSnapshot.open(env, workdir)) ?? openRowsToRead(place);
}
