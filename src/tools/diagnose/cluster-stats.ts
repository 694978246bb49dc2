/** Collects the stats of every store of a cluster, for `nokv stats --cluster`. */

import { NokvError } from '../../base/errors.js';
import { NODE_STATS_VIEW } from '../../cluster/rpc/node-views.js';
import type { ShownStats } from '../../env/metrics/stats-fields.js';
import type { ClusterSurveyor } from './cluster-surveyor.js';
import type { ClusterSurvey } from './survey.js';

export interface ClusterStats {
  readonly survey: ClusterSurvey;
  /**
   * The stats objects by store id, without keys. A store that is down, or whose release does not report them, is
   * absent.
   */
  readonly byStore: ReadonlyMap<number, ShownStats>;
}

/** @throws (rejects) as `ClusterSurveyor.survey` */
export async function collectClusterStats(surveyor: ClusterSurveyor): Promise<ClusterStats> {
  const survey = await surveyor.survey();
  const { admin } = surveyor;
  const byStore = new Map<number, ShownStats>();
  const running = survey.stores.filter(({ state }) => state !== 'down');
  await Promise.all(
    running.map(async ({ id, address }) => {
      try {
        const { json } = await admin.call('view', address, { kind: 'view', name: NODE_STATS_VIEW });
        byStore.set(id, JSON.parse(json) as ShownStats);
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
      }
    }),
  );
  return { survey, byStore };
}
