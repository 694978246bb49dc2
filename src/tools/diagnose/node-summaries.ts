/** Fetches the summaries that stores and PD members answer themselves (rpc/node-views.ts). */

import type { Clock } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { nodeNameOf } from '../../cluster/rpc/messages/alarm-text.js';
import type { StoreAddress } from '../../cluster/rpc/messages/status.js';
import { NODE_VIEW, type NodeSummary } from '../../cluster/rpc/node-views.js';
import { pdStoreId } from '../../cluster/rpc/pd-region.js';
import type { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import type { BackupSurvey, ClusterSurvey } from './survey.js';

/** The summary, or the reason why the node has not returned it. */
type SummaryAnswer =
  | { readonly view: NodeSummary; readonly error?: undefined }
  | { readonly view?: undefined; readonly error: NokvError };

export async function fetchSummary(admin: ClusterAdmin, address: string): Promise<SummaryAnswer> {
  try {
    const { json } = await admin.call('view', address, { kind: 'view', name: NODE_VIEW });
    return { view: JSON.parse(json) as NodeSummary };
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return { error };
  }
}

/** Returns the stores and PD members of a survey, with whether each of them runs. */
export function nodesOf(survey: ClusterSurvey): (StoreAddress & { readonly isUp: boolean })[] {
  return [
    ...survey.stores.map(({ id, address, state }) => {
      return { storeId: id, address, isUp: state !== 'down' };
    }),
    ...survey.controlPlaneMembers.map(({ id, ...member }) => ({
      storeId: pdStoreId(id),
      ...member,
    })),
  ];
}

/**
 * Completes a survey with what only the nodes' summaries have: their exposed files, their plain folders, their slow
 * requests, and the state of the backups.
 */
export async function withSummaries(
  admin: ClusterAdmin,
  survey: ClusterSurvey,
  clock: Pick<Clock, 'nowMs'>,
): Promise<ClusterSurvey> {
  const answers = await Promise.all(
    nodesOf(survey)
      .filter(({ isUp }) => isUp)
      .map(async ({ storeId, address }) => ({ storeId, ...(await fetchSummary(admin, address)) })),
  );
  const exposedFiles = answers.flatMap(({ storeId, view }) =>
    (view?.exposedFiles ?? []).map((path) => `${nodeNameOf(storeId)}: ${path}`),
  );
  const encrypted = new Set(survey.stores.filter((one) => one.isEncrypted).map(({ id }) => id));
  const plainFolders = answers
    .filter(({ storeId }) => encrypted.has(storeId))
    .flatMap(({ storeId, view }) => (view?.plainFolders ?? []).map((path) => `${nodeNameOf(storeId)}: ${path}`));
  const summaries = answers.flatMap(({ view }) => view ?? []);
  const slowSeconds = Object.fromEntries(
    answers.map(({ storeId, view }) => [nodeNameOf(storeId), view?.slowSeconds ?? 0]),
  );
  return { ...survey, exposedFiles, plainFolders, slowSeconds, backups: backupsIn(summaries, clock.nowMs()) };
}

/** A node may have missed the last backup or the last reports of a follower, so the newest answer counts. */
export function backupsIn(summaries: readonly NodeSummary[], nowMs: number): BackupSurvey {
  const lags = summaries.flatMap(({ logLagMs }) => logLagMs ?? []);
  return {
    nowMs,
    lastFullMs: Math.max(0, ...summaries.map(({ lastBackupMs }) => lastBackupMs)) || undefined,
    logLagMs: lags.length === 0 ? undefined : Math.min(...lags),
    isUnanswered: summaries.length === 0,
  };
}

/** Returns the address of the cluster page of the first PD member that serves one. */
export async function clusterPageOf(
  admin: ClusterAdmin,
  { controlPlaneMembers: members }: ClusterSurvey,
): Promise<string | undefined> {
  for (const { address } of members.filter(({ isUp }) => isUp)) {
    const url = (await fetchSummary(admin, address)).view?.pageUrl;
    const host = address.replace(/:\d+$/, '');
    if (url !== undefined) return `${url.replace(/\/\/(?:0\.0\.0\.0|\[::\]):/, () => `//${host}:`)}/`;
  }
  return undefined;
}
