/** What the commands do about a chain that cannot be read, and what they advise. */

import { FormatError, type NokvError } from '../../base/errors.js';
import { isSameSource } from './bases.js';
import { type Chain, chainIds } from './chain.js';
import type { TargetInventory } from './inventory.js';

/** Says how to make a target usable again. `problem` is an error of `openChains`, whose message names the object. */
export function unreadableLogAdvice(problem: NokvError): string {
  if (problem instanceof FormatError) {
    return 'Use the release that wrote this change log, or move it out of the target to give up the times that it covers';
  }
  return 'Put back an intact copy of this object, or move it out of the target to give up the times that its change log covers';
}

/**
 * Returns the error of an unreadable chain that may change which state is the latest, if `chosen` is the newest chain
 * with a window. A chain cannot do that if it was begun before `chosen`, and all full backups are of the source of
 * `chosen`. It then either is an earlier log of that source, or has no base.
 */
export async function hidingChainOf(
  { store, signal, chains, backups, unreadableChains, unreadableRecords }: TargetInventory,
  chosen: Chain | undefined,
): Promise<NokvError | undefined> {
  const newest = unreadableChains.at(-1);
  if (newest === undefined || chosen === undefined || unreadableRecords.length > 0) return newest;
  if (!backups.every(({ source }) => isSameSource(source, chosen.source))) return newest;
  const ids = await chainIds(store, signal);
  const later = ids.slice(ids.indexOf(chosen.id) + 1);
  return later.every((id) => chains.some((chain) => chain.id === id)) ? undefined : newest;
}
