/**
 * How the stores of a cluster arrive at one random identity. The peers of the region that holds the first key decide,
 * and all other nodes learn the result. Pure.
 *
 * A new cluster derives its identity from the random peer ids on which the first start of that region has agreed.
 *
 * A cluster that was created without an identity needs an agreement, because its peers may have changed:
 *
 *   1. A peer that hears from all others that they have no proposal draws one.
 *   2. A peer replaces its proposal with any smaller one that it hears. It stores a proposal before it sends it.
 *   3. A peer that has heard its own proposal from all others takes it as the identity, and never sends another one.
 *
 * Proposals only decrease. So if a peer decides X, every other peer has reached X, and can decide a smaller value
 * only after it has heard that value from the first peer, which never sends it.
 */

import { drawIdentity } from '../../../base/cluster-ids.js';

const IDENTITY_MAX = 2 ** 52 - 1;

/** The identity of a new cluster. The order of the peer ids does not matter. */
export function identityOfFirstPeers(peerIds: Iterable<number>): number {
  let sum = 0;
  for (const peerId of peerIds) sum = (sum + peerId) % IDENTITY_MAX;
  return sum + 1;
}

export type AgreementStep =
  | { readonly kind: 'wait' }
  | { readonly kind: 'propose' | 'decide'; readonly identity: number };

/**
 * The next step of a peer. `heard` has the last proposal of each other peer: 0 if it has none, undefined if it was
 * silent.
 */
export function nextAgreementStep(
  own: number,
  heard: readonly (number | undefined)[],
  random: { u32(): number },
): AgreementStep {
  const proposals = [own, ...heard].filter((one): one is number => one !== undefined && one !== 0);
  const least = proposals.length === 0 ? 0 : Math.min(...proposals);
  if (least !== own) return { kind: 'propose', identity: least };
  if (heard.some((one) => one !== own)) return { kind: 'wait' };
  return own === 0 ? { kind: 'propose', identity: drawIdentity(random) } : { kind: 'decide', identity: own };
}
