/** The ids that both the stores and the administration of a cluster create. */

/** The id of the region that covers all keys in a cluster with a single region. */
export const WHOLE_REGION = 1;

const PEER_ID_LIMIT = 2 ** 52;

/**
 * Draws the peer id of a new replica. Ids are random, so that none is ever reused, not even after the loss of a disk.
 */
export function drawPeerId(random: { u32(): number }): number {
  return 1 + ((random.u32() * 2 ** 20 + (random.u32() >>> 12)) % (PEER_ID_LIMIT - 1));
}

/** Draws the identity of a cluster, from 1 to 2^52 - 1. */
export const drawIdentity = (random: { u32(): number }): number => drawPeerId(random);
