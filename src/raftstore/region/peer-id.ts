/** Ids of replicas: drawn for each new one, and never used again. */

/** They are below it. */
const PEER_ID_LIMIT = 2 ** 52;

export function drawPeerId(random: { u32(): number }): number {
  return 1 + ((random.u32() * 2 ** 20 + (random.u32() >>> 12)) % (PEER_ID_LIMIT - 1));
}
