/** What an operator does to the product in a simulated cluster: by the code of `nokv regions` and `nokv regions verify`. */
import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { askCluster, askNode, type Asking } from '../../client/admin/ask-node.js';
import { changeMembersOf, findLeader } from '../../client/admin/conf-change.js';
import { digestClusterOf } from '../../client/admin/digest-replicas.js';
import { mergeRegions } from '../../client/admin/merge.js';
import { moveLeader } from '../../client/admin/transfer-leader.js';
import { splitRegion } from '../../client/admin/split.js';
import type { SimMember, SimOperator } from '../program.js';
import { Violation } from '../violation.js';

/** Of a change of members; then somebody looks how things are. */
const CHANGE_MS = 10_000;

export function operate(env: Env, addresses: readonly string[]): SimOperator {
  const asking = { env };
  const members = async (region: number): Promise<readonly SimMember[]> => {
    const statuses = await askCluster(addresses, asking);
    const [, leader] = (await findLeader(statuses, region, asking)) ?? [];
    return (leader?.members ?? []).map(({ peerId, storeId, role }) => {
      return { peerId, storeId, isVoter: role === 'voter' };
    });
  };
  const change = (what: { region: number; store: number; addr?: string; replaces?: number }) =>
    changeMembersOf(addresses, asking, { wait: CHANGE_MS, ...what }, what.addr !== undefined);
  return {
    regions: async () => {
      const statuses = [...(await askCluster(addresses, asking)).values()];
      const all = statuses.flatMap((status) => status?.regions ?? []);
      const ids = all.filter(({ rangeVersion }) => rangeVersion > 0).map((one) => one.regionId);
      return [...new Set(ids)].sort((a, b) => a - b);
    },
    members,
    add: async (region, store, addr, replaces) => {
      await change({ region, store, addr, ...(replaces === undefined ? {} : { replaces }) });
      await mustHaveCopy(addr, region, asking);
      return members(region);
    },
    remove: async (region, store) => {
      await change({ region, store });
      return members(region);
    },
    split: async (key) => {
      await splitRegion(addresses, asking, Buffer.from(key));
    },
    merge: async (region) => {
      await mergeRegions(addresses, asking, region);
    },
    lead: (region, storeId) => moveLeader(addresses, asking, region, storeId),
    compare: () => compareReplicas(addresses, asking),
  };
}

/** A store that was added holds the rows; it may be down by now. @throws Violation */
async function mustHaveCopy(address: string, region: number, asking: Asking): Promise<void> {
  const status = await askNode(address, asking).catch(() => undefined);
  const isThere = status?.regions.some(
    ({ regionId, applied }) => regionId === region && applied > 0,
  );
  if (status === undefined || isThere === true) return;
  throw new Violation('copy-first', `store ${status.storeId} votes, and has no rows`);
}

/** As `nokv regions verify`. */
async function compareReplicas(addresses: readonly string[], asking: Asking): Promise<string> {
  const { signal } = new AbortController();
  const digest = await digestClusterOf(addresses, asking, undefined, signal, () => undefined);
  const { replicas } = digest;
  const unread = replicas.find(({ problem }) => problem !== '');
  if (unread !== undefined) throw new NokvError('NOKV_TIMEOUT', unread.problem);
  const other = replicas.find(({ difference }) => difference !== undefined);
  return other === undefined ? '' : `store ${other.storeId} differs: ${JSON.stringify(replicas)}`;
}

/** Of transactions over several regions: what leaders still hold. */
export async function findLocks(env: Env, addresses: readonly string[]): Promise<string> {
  const statuses = [...(await askCluster(addresses, { env })).values()];
  const held = statuses.flatMap((status) =>
    (status?.regions ?? [])
      .filter(({ role, oldestLock }) => role === 'leader' && oldestLock > 0)
      .map(({ regionId, oldestLock }) => `region ${regionId} has a lock of ${oldestLock}`),
  );
  return held.join(', ');
}
