/**
 * Recognizes stores that were removed from the cluster. The other stores keep listing such a store as long as their topology file
 * or `--peer` flags name it, but it must not count as a node that is down.
 */
import { hasCode, NokvError } from '../../base/errors.js';
import { gapsBetween } from '../../base/key-range.js';
import type { AdminSession } from './admin-session.js';
import { observedRegions, type Statuses } from './cluster-status.js';
import { callPd, LIST_STORES } from './stores.js';

/** PD is asked through this many stores, because one of them may be cut off from PD. */
const RELAYS = 2;

/**
 * Returns the statuses without the removed stores, and without the mentions of them. A store counts as removed if it does not
 * answer, is a member of no region, and is not in PD's registry. While PD or some key range is unreachable, no store does.
 */
export async function withoutRemovedStores(
  session: AdminSession,
  statuses: Statuses,
): Promise<Statuses> {
  const answered = [...statuses].flatMap(([address, status]) =>
    status === undefined ? [] : [{ address, status }],
  );
  if (answered.length === statuses.size) return statuses;
  const regions = observedRegions(statuses).filter(({ best }) => best.status.members.length > 0);
  if (gapsBetween(regions.map(({ best }) => best.status)).length > 0) return statuses;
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
      .map(([address, status]) => [
        address,
        status && { ...status, stores: status.stores.filter(isKept) },
      ]),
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
