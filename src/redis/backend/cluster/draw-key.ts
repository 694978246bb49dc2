/** Picks a random key for RANDOMKEY with a few short scans. ../key-draw.ts has the algorithm. */
import type { Result } from '../../../rpc/messages/calls.js';
import type { ScanCall } from '../../../rpc/messages/kv.js';
import { drawBetween, FEW_KEYS } from '../key-draw.js';

type Scan = (range: Partial<ScanCall>) => Promise<Extract<Result, { readonly kind: 'scan' }>>;

/** `scan` returns pages of keys from one snapshot. `random` returns a number in [0, 1). */
export async function drawKey(scan: Scan, random: () => number): Promise<Uint8Array | undefined> {
  const { rows, isEnd } = await scan({ rowsMax: FEW_KEYS });
  if (isEnd) return rows[Math.floor(random() * rows.length)]?.key;
  const one = async (range: Partial<ScanCall>): Promise<Uint8Array | undefined> =>
    (await scan({ ...range, rowsMax: 1 })).rows[0]?.key;
  const least = rows[0]?.key as Uint8Array;
  const draw = drawBetween(least, (await one({ isReverse: true })) ?? least, random);
  let step = draw.next();
  while (step.done !== true) step = draw.next(await one(step.value));
  return step.value;
}
