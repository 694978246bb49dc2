/**
 * Requests to PD about stores: list, drain and remove. They can be sent to a PD member, or to any store, which relays
 * them.
 */

import { hasCode, NokvError } from '../../../base/errors.js';
import { gapsBetweenRegions } from '../../../base/hidden-bounds.js';
import type { ControlPlaneMember, StoresCall, StoresReport } from '../../../cluster/rpc/messages/pd.js';
import { MEMBERS_VIEW, PD_REGION } from '../../../cluster/rpc/pd-region.js';
import type { AdminSession } from './admin-session.js';
import { answeredNodes, observedRegions, type Statuses } from './cluster-status.js';

/** How long a request waits for PD to elect a leader. */
const ELECTION_TIMEOUT_MS = 10_000;
const ELECTION_POLL_MS = 200;

/** Lists the stores and the running operators, and changes nothing. */
export const LIST_STORES: StoresCall = { kind: 'stores', step: 'look', storeId: 0 };

/**
 * Tries each address until PD's leader answers. Repeating a request is harmless, because each one sets a store to a
 * given state.
 * @throws PD's refusal; the last failure if no address answers within `waitMs`
 */
export async function callPd(
  session: AdminSession,
  addresses: readonly string[],
  call: StoresCall,
  waitMs = ELECTION_TIMEOUT_MS,
): Promise<StoresReport> {
  const poller = session.poll(waitMs, ELECTION_POLL_MS);
  for (let candidates = addresses; ;) {
    let failure: unknown;
    for (const address of candidates) {
      try {
        return await session.call('stores', address, call);
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        if (!error.retryable && !hasCode(error, 'NOKV_IO')) throw error;
        failure = error;
      }
    }
    // A PD follower does not relay the request, but it knows the other members.
    if (hasCode(failure, 'NOKV_NOT_LEADER')) {
      candidates = [...(await session.clusterStatus(PD_REGION, addresses)).nodes.keys()];
    }
    if (poller.isOver) throw failure;
    await poller.sleep();
  }
}

/**
 * Lists PD's members through one node. @throws NokvError NOKV_INVALID if the cluster has no PD; as `AdminSession.call`
 */
export async function pdMembers(session: AdminSession, relay: string): Promise<readonly ControlPlaneMember[]> {
  const { json } = await session.call('view', relay, { kind: 'view', name: MEMBERS_VIEW });
  return JSON.parse(json) as ControlPlaneMember[];
}

/** PD is asked through this many stores, because one of them may be cut off from PD. */
const RELAYS = 2;

/**
 * Returns the statuses without the removed stores, and without the mentions of them. A store counts as removed if it
 * does not answer, is a member of no region, and is not in PD's registry. While PD or some key range is unreachable, no
 * store does.
 *
 * The other stores keep listing a removed store as long as their topology file or `--peer` flags name it, but it must
 * not count as a node that is down.
 */
export async function withoutRemovedStores(session: AdminSession, statuses: Statuses): Promise<Statuses> {
  const answered = answeredNodes(statuses);
  if (answered.length === statuses.size) return statuses;
  const regions = observedRegions(statuses).filter(({ best }) => best.status.members.length > 0);
  if (gapsBetweenRegions(regions.map(({ best }) => best.status)).length > 0) return statuses;
  const inUse = new Set([
    ...answered.map(({ status }) => status.storeId),
    ...regions.flatMap(({ best }) => best.status.members.map(({ storeId }) => storeId)),
  ]);
  const listed = answered.flatMap(({ status }) => status.stores);
  if (listed.every(({ storeId }) => inUse.has(storeId))) return statuses;
  const registered = await registeredStores(
    session,
    answered.map(({ address }) => address),
  );
  if (registered === undefined) return statuses;
  for (const storeId of registered) inUse.add(storeId);
  const isKept = ({ storeId }: { readonly storeId: number }): boolean => inUse.has(storeId);
  const keptAddresses = new Set(listed.filter(isKept).map(({ address }) => address));
  return new Map(
    [...statuses]
      .filter(([address, status]) => status !== undefined || keptAddresses.has(address))
      .map(([address, status]) => [address, status && { ...status, stores: status.stores.filter(isKept) }]),
  );
}

/** Returns the ids in PD's registry: none for a cluster without PD, and undefined if PD does not answer. */
async function registeredStores(
  session: AdminSession,
  relays: readonly string[],
): Promise<readonly number[] | undefined> {
  try {
    const { stores } = await callPd(session, relays.slice(0, RELAYS), LIST_STORES, 0);
    return stores.map(({ storeId }) => storeId);
  } catch (error) {
    if (!(error instanceof NokvError)) throw error;
    return hasCode(error, 'NOKV_INVALID') ? [] : undefined;
  }
}
