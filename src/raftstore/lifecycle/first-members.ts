/** Checks that a store is started with the members that the first start of a region has fixed. */
import { NokvError } from '../../base/errors.js';
import type { RegionRow } from '../region/metadata.js';
import { FIRST_MEMBERS } from './first-rows.js';

/**
 * Who belongs to a region was settled by its first start. A store that was begun alone would otherwise serve alone among others that wait
 * for it, and acknowledge what is on one disk.
 */
export function checkMembers(
  { state, stores, memberVersion }: RegionRow,
  given: readonly number[],
): void {
  if (state === 'gone' || stores.size === 0 || memberVersion > FIRST_MEMBERS) return;
  const members = [...stores.values()].sort((a, b) => a - b);
  const wanted = [...new Set(given)].sort((a, b) => a - b);
  if (members.join() === wanted.join()) return;
  throw new NokvError(
    'NOKV_REFUSED',
    `Cannot start: the cluster was begun with ${storeNames(members)}, not with ${storeNames(wanted)}`,
    {
      details: { members: members.join(), wanted: wanted.join() },
      hint: 'Start it with the stores that it had. If nothing is in it yet, delete the workdir, and begin anew with --init',
    },
  );
}

export const storeNames = (ids: readonly number[]): string =>
  `${ids.length === 1 ? 'store' : 'stores'} ${ids.join(', ')}`;
