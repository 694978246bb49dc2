/** `nokv regions verify`: connects to the nodes, and has their replicas compared. */
import { unlessAborted } from '../../base/aborted.js';
import { hasCode } from '../../base/errors.js';
import { createNodeEnv } from '../../env/node-env.js';
import { type ClusterDigest, digestRegions } from './digest-regions.js';
import { type ClusterPlace, credentialsOf, nodesOf } from '../connect-to.js';
import { askCluster, type Asking } from './ask-node.js';
import { NodeLinks } from './node-links.js';

const FIRST_REGION = 1;
/** While regions are split and merged, it begins anew so often. */
const ATTEMPTS = 10;

/** `signal` ends it, with its reason; the rest as digestRegions. @throws as that, and as askCluster */
export const digestCluster = (
  place: ClusterPlace,
  asOf: number | undefined,
  signal: AbortSignal,
  onProgress: (bytes: number) => void,
): Promise<ClusterDigest> =>
  digestClusterOf(nodesOf(place), credentialsOf(place), asOf, signal, onProgress);

/** The same, of a cluster that is asked in another way. */
export async function digestClusterOf(
  addresses: readonly string[],
  credentials: Asking,
  asOf: number | undefined,
  signal: AbortSignal,
  onProgress: (bytes: number) => void,
): Promise<ClusterDigest> {
  for (let left = ATTEMPTS; ; left--) {
    try {
      return await digestOnce(addresses, credentials, asOf, signal, onProgress);
    } catch (error) {
      if (left === 1 || !hasCode(error, 'NOKV_EPOCH')) throw error;
    }
  }
}

async function digestOnce(
  addresses: readonly string[],
  credentials: Asking,
  asOf: number | undefined,
  signal: AbortSignal,
  onProgress: (bytes: number) => void,
): Promise<ClusterDigest> {
  const { env = createNodeEnv() } = credentials;
  const statuses = await unlessAborted(askCluster(addresses, credentials), signal);
  const reachable = [...statuses.keys()].filter((node) => statuses.get(node) !== undefined);
  const all = [...statuses.values()].flatMap((status) => status?.regions ?? []);
  // Some that a store waits for are never born.
  const regions = all.filter(({ role }) => role !== 'waiting');
  // Where no node has any yet, the first one is waited for.
  const ids = new Set(regions.length === 0 ? [FIRST_REGION] : regions.map((one) => one.regionId));
  const links = new NodeLinks(env, reachable, credentials, signal);
  try {
    return await digestRegions(env.clock, links, [...ids], asOf, onProgress);
  } finally {
    links.close();
  }
}
