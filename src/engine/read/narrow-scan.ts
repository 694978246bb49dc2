/** Lets a scan of a store's workdir succeed if its limit ends it before the first key in doubt (locks-in-doubt.ts). */

import { familyOf } from '../../base/arguments/families.js';
import type { LocksInDoubt } from '../read-state/locks-in-doubt.js';
import { rangeOf, type ScanOptions } from '../requests.js';

/**
 * Returns bounds that exclude all keys in doubt, if the scan reaches its limit before them. Otherwise it returns
 * `options`.
 */
export function narrowScan(
  inDoubt: LocksInDoubt,
  options: ScanOptions,
  scan: (options: ScanOptions) => Iterable<unknown>,
): ScanOptions {
  const { limit = Infinity, reverse = false } = options;
  const lock = inDoubt.firstIn(rangeOf(familyOf(options), options), reverse);
  if (lock === undefined || limit === Infinity) return options;
  const narrowed = { ...options, [reverse ? 'gt' : 'lt']: lock.key };
  const rows = scan({ ...narrowed, keysOnly: true })[Symbol.iterator]();
  let count = 0;
  while (rows.next().done !== true) count++;
  return count < limit ? options : narrowed;
}
