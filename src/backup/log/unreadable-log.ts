/** What the commands do about a chain that cannot be read, and what they advise. */

import { FormatError, type NokvError } from '../../base/errors.js';
import { isSameSource } from './bases.js';
import { type Chain, chainIds } from './chain.js';
import type { TargetInventory } from './inventory.js';
import { LOST_CHAIN_ADVICE, LOST_CHAIN_FAULT, lostChains } from './lost-chains.js';

/** True for the errors of `lostChains`. */
export function isLostChain({ details }: NokvError): boolean {
  return details['what'] === LOST_CHAIN_FAULT;
}

/** Says how to make a target usable again. `problem` is an error of `openChains` or `lostChains`. */
export function unreadableLogAdvice(problem: NokvError): string {
  if (isLostChain(problem)) return LOST_CHAIN_ADVICE;
  if (problem instanceof FormatError) {
    return (
      'Use the release that wrote this change log, or move it out of the target with its folder ' +
      'to give up the times that it covers'
    );
  }
  return (
    'Put back an intact copy of this object, or move it out of the target with its folder ' +
    'to give up the times that its change log covers'
  );
}

/**
 * Returns the error of an unreadable or lost chain that may change which state is the latest, if `chosen` is the newest
 * chain with a window. A chain cannot do that if it was begun before `chosen`, and all full backups are of the source
 * of `chosen`. It then either is an earlier log of that source, or has no base.
 */
export async function hidingChainOf(
  { store, signal, chains, backups, unreadableChains, unreadableRecords }: TargetInventory,
  chosen: Chain | undefined,
): Promise<NokvError | undefined> {
  const newest = unreadableChains.at(-1);
  const lost = await lostChains(store, signal);
  const any = newest ?? lost[0]?.problem;
  if (any === undefined || chosen === undefined || unreadableRecords.length > 0) return any;
  if (!backups.every(({ source }) => isSameSource(source, chosen.source))) return any;
  // A follower may have used the counter of a lost chain again, so the bases give the order.
  const hiding = lost.find(({ baseId }) => baseId >= (chosen.baseId ?? 0));
  if (hiding !== undefined || newest === undefined) return hiding?.problem;
  const ids = await chainIds(store, signal);
  const later = ids.slice(ids.indexOf(chosen.id) + 1);
  return later.every((id) => chains.some((chain) => chain.id === id)) ? undefined : newest;
}
