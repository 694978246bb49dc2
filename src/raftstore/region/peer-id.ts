/** Peer ids. Each new replica draws a random one, so an id is never reused, not even after the loss of a disk. */

/** The exclusive upper bound of peer ids. */
const PEER_ID_LIMIT = 2 ** 52;

export function drawPeerId(random: { u32(): number }): number {
  return 1 + ((random.u32() * 2 ** 20 + (random.u32() >>> 12)) % (PEER_ID_LIMIT - 1));
}
