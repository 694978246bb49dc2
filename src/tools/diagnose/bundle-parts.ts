/**
 * Collects the data of a cluster or a workdir for `nokv doctor --bundle`. The caller still has to redact it
 * (redacted-copy.ts).
 */

import { compareArrays, indexAbove } from '../../base/bytes/bytes.js';
import { NokvError } from '../../base/errors.js';
import type { NodeStatus } from '../../cluster/rpc/messages/status.js';
import { NODE_STATS_VIEW, NODE_VIEW } from '../../cluster/rpc/node-views.js';
import { isPdStore, PD_REGION } from '../../cluster/rpc/pd-region.js';
import type { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { LIST_STORES } from '../../library/client/admin/stores.js';
import { readManifestState, readStats } from './inspect/workdir.js';
import { nodesOf } from './node-summaries.js';
import type { ClusterSurvey, WorkdirSurvey } from './survey.js';

/** Receives the name of each part that could not be collected, and its error code. */
export type OnMissing = (part: string, code: string) => void;

async function attempt<T>(part: string, onMissing: OnMissing, collect: () => T | Promise<T>): Promise<T | undefined> {
  try {
    return await collect();
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    onMissing(part, error.code);
    return undefined;
  }
}

export async function workdirParts(survey: WorkdirSurvey, onMissing: OnMissing): Promise<object> {
  const { path } = survey;
  return {
    // The names of foreign files are the user's own.
    survey: { ...survey, problems: survey.problems.filter(({ kind }) => kind !== 'foreign') },
    stats: await attempt('stats', onMissing, () => readStats(path).stats),
    manifest: await attempt('manifest', onMissing, () => readManifestState(path)),
  };
}

export async function clusterParts(admin: ClusterAdmin, survey: ClusterSurvey, onMissing: OnMissing): Promise<object> {
  const nodes = await Promise.all(
    nodesOf(survey).map(async ({ storeId, address }) => {
      const part = <T>(name: string, collect: () => Promise<T>): Promise<T | undefined> =>
        attempt(`${name} of ${address}`, onMissing, collect);
      const view = async (name: string): Promise<unknown> =>
        JSON.parse((await admin.call('view', address, { kind: 'view', name })).json) as unknown;
      const regionId = isPdStore(storeId) ? PD_REGION : 0;
      const [status, summary, stats, record] = await Promise.all([
        part('status', () => admin.nodeStatus(address, { regionId })),
        part('summary', () => view(NODE_VIEW)),
        part('stats', () => view(NODE_STATS_VIEW)),
        part('record', () => admin.call('record', address, { kind: 'record', merge: undefined })),
      ]);
      return { storeId, address, status, summary, stats, record: record?.record };
    }),
  );
  const withRanks = rankedBounds(nodes.flatMap(({ status }) => status ?? []));
  const hasPd = survey.controlPlane !== 'none';
  return {
    survey,
    pd: hasPd ? await attempt('PD', onMissing, () => admin.stores(LIST_STORES, 0)) : undefined,
    nodes: nodes.map((node) => ({ ...node, status: node.status && withRanks(node.status) })),
  };
}

/**
 * Returns a function that numbers the bounds of regions in key order, which shows gaps and overlaps without any key.
 */
function rankedBounds(statuses: readonly NodeStatus[]): (status: NodeStatus) => object {
  const bounds = statuses
    .flatMap(({ regions }) => regions.flatMap(({ start, end }) => [start, end]))
    .filter((bound) => bound !== undefined)
    .sort(compareArrays)
    .filter((bound, i, all) => i === 0 || compareArrays(bound, all[i - 1] as Uint8Array) !== 0);
  const rankOf = (bound: Uint8Array | undefined): number | null =>
    bound === undefined ? null : indexAbove(bounds, bound, 0, bound.length);
  return (status) => ({
    ...status,
    regions: status.regions.map((region) => {
      return { ...region, startRank: rankOf(region.start), endRank: rankOf(region.end) };
    }),
  });
}
