/**
 * Merges a source region into an adjacent target region, for `nokv regions merge` and for PD's scheduler. The operation
 * only starts the merge and watches it. The stores commit it or roll it back by themselves, whatever happens to the
 * caller.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import { containsRange } from '../../../base/key-range.js';
import { type AdminSession, isStaleRoute, isTemporaryRefusal } from './admin-session.js';
import { type ClusterStatus, type ObservedRegion, observedRegions, type ObservedReplica } from './cluster-status.js';

export interface MergeResult {
  /** The source, which no longer exists. */
  readonly region: number;
  /** The target, which now holds the keys of both. */
  readonly into: number;
}

export interface MergeOptions {
  /**
   * Does not wait for a busy region. PD's scheduler sets this, because it must confirm its leadership before it tries
   * again.
   */
  readonly failsIfBusy?: boolean;
}

/** The leaders of both regions, as they were before the merge. */
interface MergePair {
  readonly source: ObservedReplica;
  readonly target: ObservedReplica;
}

const TIMEOUT_MS = 15_000;
const POLL_MS = 50;

/**
 * If `into` is 0, the target is a neighbour on the same stores. A merge whose response is lost is not sent again.
 * @throws NokvError NOKV_NOT_FOUND; NOKV_REFUSED if the regions cannot be merged; NOKV_IO if one of their stores is
 * down; NOKV_BUSY if a region stays busy or the stores rolled the merge back; NOKV_TIMEOUT if its outcome is still
 * unknown
 */
export async function mergeRegions(
  session: AdminSession,
  region: number,
  into: number,
  { failsIfBusy = false }: MergeOptions = {},
): Promise<MergeResult> {
  const isRetryable = failsIfBusy ? isStaleRoute : isTemporaryRefusal;
  const pair = await session.backOff(TIMEOUT_MS).retry(async () => {
    const cluster = await session.clusterStatus();
    const chosen = choosePair(cluster, region, into);
    await submitMerge(session, cluster, chosen);
    return chosen;
  }, isRetryable);
  const targetId = pair.target.status.regionId;
  const outcome = await session.poll(TIMEOUT_MS, POLL_MS).until(
    async () => outcomeOf(await session.clusterStatus(), pair),
    (outcome) => outcome === 'committed' || outcome === 'rolled-back',
  );
  if (outcome === 'committed') return { region, into: targetId };
  if (outcome === 'rolled-back') {
    const message = `Cannot merge region ${region} now: the stores rolled the merge back`;
    throw new NokvError('NOKV_BUSY', message, {
      retryable: true,
      hint: 'All stores of both regions must answer within seconds: check them with nokv regions',
    });
  }
  const message = `The merge of region ${region} into region ${targetId} has not completed yet`;
  throw new NokvError('NOKV_TIMEOUT', message, { hint: 'Check the regions with nokv regions' });
}

function outcomeOf(cluster: ClusterStatus, pair: MergePair): 'committed' | 'rolled-back' | 'pending' {
  const before = pair.source.status;
  const target = cluster.leader(pair.target.status.regionId);
  if (target !== undefined && containsRange(target.status, before)) return 'committed';
  // The prepare-merge entry raises the version of the source's epoch once, and a rollback raises it again.
  const version = cluster.leader(before.regionId)?.status.rangeVersion ?? 0;
  return version > before.rangeVersion + 1 ? 'rolled-back' : 'pending';
}

/** @throws NokvError NOKV_NOT_FOUND, NOKV_REFUSED, NOKV_NOT_LEADER */
function choosePair(cluster: ClusterStatus, region: number, into: number): MergePair {
  const regions = observedRegions(cluster.nodes).filter(({ best }) => best.status.rangeVersion > 0);
  const index = regions.findIndex(({ regionId }) => regionId === region);
  if (index < 0) throw new NokvError('NOKV_NOT_FOUND', `Cannot merge: there is no region ${region}`);
  const source = requireLeader(cluster, region);
  const sourceStores = storeList(source);
  const neighbours = [regions[index - 1], regions[index + 1]].filter((one) => one !== undefined);
  const neighbour: ObservedRegion | undefined =
    into === 0
      ? (neighbours.find(({ best }) => storeList(best) === sourceStores) ?? neighbours[0])
      : neighbours.find(({ regionId }) => regionId === into);
  if (neighbour === undefined) {
    const what = into === 0 ? 'a neighbour' : `region ${into} beside it`;
    throw new NokvError('NOKV_REFUSED', `Cannot merge region ${region}: it does not have ${what}`, {
      hint: `Its neighbours are ${neighbours.map(({ regionId }) => regionId).join(', ') || 'none'}`,
    });
  }
  const target = requireLeader(cluster, neighbour.regionId);
  if (storeList(target) === sourceStores) return { source, target };
  const message = `Cannot merge: region ${region} is on stores ${sourceStores}, region ${neighbour.regionId} on ${storeList(target)}`;
  throw new NokvError('NOKV_REFUSED', message, {
    hint: `First move them to the same stores: nokv regions ${nextMove(source, target)}`,
  });
}

/**
 * Returns the subcommand that brings two regions on different stores one step closer. It never lowers a number of
 * replicas.
 */
function nextMove(source: ObservedReplica, target: ObservedReplica): string {
  const onlyIn = (one: ObservedReplica, other: ObservedReplica): number | undefined =>
    storeIds(one).find((id) => !storeIds(other).includes(id));
  const [from, to] = [onlyIn(source, target), onlyIn(target, source)];
  if (to === undefined) return `add-peer --region ${target.status.regionId} --store ${from}`;
  if (from === undefined) return `add-peer --region ${source.status.regionId} --store ${to}`;
  return `replace-peer --region ${source.status.regionId} --store ${from} --new-store ${to}`;
}

function requireLeader(cluster: ClusterStatus, regionId: number): ObservedReplica {
  const leader = cluster.leader(regionId);
  if (leader !== undefined) return leader;
  throw new NokvError('NOKV_NOT_LEADER', `Cannot merge: region ${regionId} has no leader`, {
    retryable: true,
  });
}

const storeIds = ({ status }: ObservedReplica): number[] =>
  status.members.map(({ storeId }) => storeId).sort((a, b) => a - b);

/** The region's store ids as text, such as "1, 2, 3". */
const storeList = (replica: ObservedReplica): string => storeIds(replica).join(', ');

/**
 * Probes every store of the regions, and then sends the merge to the source's leader. The probe is a merge without a
 * target, which does nothing. A store that is too old for merges rejects it; such a store would halt at the first merge
 * entry in its Raft log.
 */
async function submitMerge(
  session: AdminSession,
  cluster: ClusterStatus,
  { source, target }: MergePair,
): Promise<void> {
  const { regionId, rangeVersion, members } = source.status;
  const probes = members.map(async ({ storeId }) => {
    const store = cluster.store(storeId);
    try {
      if (store === undefined) throw new Error('it does not answer');
      await session.command(store.address, { kind: 'merge', into: 0 }, { regionId });
    } catch (cause) {
      if (hasCode(cause, 'NOKV_BUSY')) throw cause;
      throw new NokvError('NOKV_IO', `Cannot merge: store ${storeId} does not take part`, {
        cause,
        hint:
          store === undefined
            ? `Store ${storeId} does not answer. Start it: a merge needs all stores of both regions`
            : 'All stores of both regions must be running, in a version that supports merges',
      });
    }
  });
  await Promise.all(probes);
  const call = { kind: 'merge', into: target.status.regionId } as const;
  await session.command(source.node, call, { regionId, rangeVersion });
}
