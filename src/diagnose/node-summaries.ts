/** Fetches the summaries that stores and PD members answer themselves (rpc/node-views.ts). */
import { NokvError, type NokvErrorCode } from '../base/errors.js';
import type { ClusterSurvey } from './survey.js';
import type { ClusterAdmin } from '../client/admin/cluster-admin.js';
import { nodeNameOf } from '../rpc/messages/alarm-text.js';
import type { StoreAddress } from '../rpc/messages/status.js';
import { NODE_VIEW, type NodeSummary } from '../rpc/node-views.js';
import { pdStoreId } from '../rpc/pd-region.js';

/** A node of an older release passes the request on to PD, which fails with one of these codes. */
const OF_OLDER_RELEASE: readonly NokvErrorCode[] = [
  'NOKV_NOT_FOUND',
  'NOKV_INVALID',
  'NOKV_NOT_LEADER',
];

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

export const isOfOlderRelease = ({ code }: NokvError): boolean => OF_OLDER_RELEASE.includes(code);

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

/** Returns one line for each private file of a node that all users of its machine may read. */
export async function exposedFilesOf(
  admin: ClusterAdmin,
  survey: ClusterSurvey,
): Promise<string[]> {
  const lines = nodesOf(survey)
    .filter(({ isUp }) => isUp)
    .map(async ({ storeId, address }) => {
      const { view } = await fetchSummary(admin, address);
      return (view?.exposedFiles ?? []).map((path) => `${nodeNameOf(storeId)}: ${path}`);
    });
  return (await Promise.all(lines)).flat();
}

/** Returns one line for each folder in which an encrypted store has set plain files aside. */
export async function plainFoldersOf(
  admin: ClusterAdmin,
  { stores }: ClusterSurvey,
): Promise<string[]> {
  const lines = stores
    .filter(({ isEncrypted }) => isEncrypted)
    .map(async ({ id, address }) => {
      const { view } = await fetchSummary(admin, address);
      return (view?.plainFolders ?? []).map((path) => `${nodeNameOf(id)}: ${path}`);
    });
  return (await Promise.all(lines)).flat();
}

/** Returns the address of the cluster page of the first PD member that serves one. A member of an older release does not report it. */
export async function clusterPageOf(
  admin: ClusterAdmin,
  { controlPlaneMembers: members }: ClusterSurvey,
): Promise<string | undefined> {
  for (const { address } of members.filter(({ isUp }) => isUp)) {
    const url = (await fetchSummary(admin, address)).view?.pageUrl;
    const host = address.replace(/:\d+$/, '');
    if (url !== undefined)
      return `${url.replace(/\/\/(?:0\.0\.0\.0|\[::\]):/, () => `//${host}:`)}/`;
  }
  return undefined;
}
