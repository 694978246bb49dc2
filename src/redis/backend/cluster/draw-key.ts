/**
 * Picks a random key for RANDOMKEY with a few short scans. It is the algorithm of ../embedded/random-key.ts with asynchronous
 * reads.
 *
 * In a small database, all keys are equally likely. In a large one, the algorithm picks one key byte after another between the
 * least and the greatest candidate, so keys that follow a gap are chosen more often.
 */
import { sharedPrefixLength } from '../../../base/bytes/bytes.js';
import type { Result } from '../../../rpc/messages/calls.js';
import type { ScanCall } from '../../../rpc/messages/kv.js';

/** With at most this many keys, all of them are read and one is picked uniformly. */
const FEW_KEYS = 128;

type Scan = (range: Partial<ScanCall>) => Promise<Extract<Result, { readonly kind: 'scan' }>>;

/** `scan` returns pages of keys from one snapshot. `random` returns a number in [0, 1). */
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
    // If the least key ends at the shared prefix, it is one more choice, represented by -1.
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
