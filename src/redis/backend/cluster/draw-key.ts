/**
 * Some key of the cluster, by chance, in a few short scans: the choice of src/redis/backend/embedded/random-key.ts,
 * for a store that is asked
 * over the network. Of few keys each is equally likely. Of many, the draw descends by their bytes; keys behind gaps come more often.
 */
import { sharedPrefixLength } from '../../../base/bytes.js';
import type { Result, ScanCall } from '../../../rpc/messages/calls.js';

/** All are looked at when there are no more. */
const FEW_KEYS = 128;

type Scan = (range: Partial<ScanCall>) => Promise<Extract<Result, { readonly kind: 'scan' }>>;

/** `scan`: pages of keys, all of one moment. `random`: in [0, 1). */
export async function drawKey(scan: Scan, random: () => number): Promise<Uint8Array | undefined> {
  const { rows, isEnd } = await scan({ rowsMax: FEW_KEYS });
  if (isEnd) return rows[Math.floor(random() * rows.length)]?.key;
  const one = async (range: Partial<ScanCall>): Promise<Uint8Array | undefined> =>
    (await scan({ ...range, rowsMax: 1 })).rows[0]?.key;
  let least = rows[0]?.key as Uint8Array;
  let greatest = (await one({ isReverse: true })) ?? least;
  for (;;) {
    const shared = sharedPrefixLength(least, 0, least.length, greatest, 0, greatest.length);
    if (shared === greatest.length) return least;
    // The least key may end here: a choice beside the bytes that follow.
    const low = shared === least.length ? -1 : (least[shared] as number);
    const high = greatest[shared] as number;
    const drawn = low + Math.floor(random() * (high - low + 1));
    if (drawn === -1) return least;
    const prefix = greatest.slice(0, shared + 1);
    prefix[shared] = drawn;
    least = (await one({ start: prefix })) ?? greatest;
    const byte = least[shared] as number;
    if (byte === high) continue;
    prefix[shared] = byte + 1;
    greatest = (await one({ end: prefix, isReverse: true })) ?? least;
  }
}
