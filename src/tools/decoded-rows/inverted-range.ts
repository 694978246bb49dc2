/** Refuses a key range whose bounds are swapped, because a command would silently select no rows. */

import { NokvError } from '../../base/errors.js';
import type { EncodingFlags } from './app-view.js';
import { openRowCodec } from './open-view.js';

interface Bounds {
  readonly gte?: Uint8Array;
  readonly lt?: Uint8Array;
}

/**
 * Compares the bounds as they are stored, so `encodings` must include those that the database has recorded.
 * @throws (rejects) NokvError NOKV_INVALID if --from sorts after --to
 */
export async function refuseInvertedRange(range: Bounds, encodings: EncodingFlags = {}): Promise<void> {
  if (range.gte === undefined || range.lt === undefined) return;
  const { gte, lt } = (await openRowCodec(encodings)).storedRange({ gte: range.gte, lt: range.lt });
  if (Buffer.compare(gte, lt) <= 0) return;
  throw new NokvError('NOKV_INVALID', 'Cannot use the key range: --from sorts after --to', {
    hint: 'Give the lower key as --from. Text keys sort by their bytes, so 10 comes before 9',
  });
}
