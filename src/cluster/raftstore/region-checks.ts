/**
 * Checks that a request fits the current range and epoch of its region. NOKV_EPOCH makes the client refresh its routes.
 */

import { NokvError } from '../../base/errors.js';
import { containsKey, containsRange, containsRead, isEmptyRange, type UserRange } from '../../base/key-range.js';
import type { GetCall, ReadSnapshot, ScanCall, Unchanged } from '../rpc/messages/kv.js';
import type { RegionMeta, RegionDependency } from './region/metadata.js';

/** @throws NokvError NOKV_EPOCH */
export function checkKeyInRegion(region: RegionMeta, key: Uint8Array): void {
  if (!containsKey(region, key)) throw keyNotInRegion();
}

/** Checks that the region contains the whole range. @throws NokvError NOKV_EPOCH */
export function checkRangeInRegion(region: RegionMeta, range: UserRange): void {
  if (!containsRange(region, range)) throw keyNotInRegion();
}

/** @throws NokvError NOKV_EPOCH */
export function checkReadInRegion(region: RegionMeta, call: GetCall | ScanCall): void {
  if (!containsRead(region, call)) throw keyNotInRegion();
}

/** @throws NokvError NOKV_EPOCH */
export function checkReadSetInRegion(region: RegionMeta, reads: readonly Unchanged[]): void {
  for (const { rows } of reads) {
    if ('key' in rows) checkKeyInRegion(region, rows.key);
    // An inverted range has no rows, so it lies in no other region.
    else if (!isEmptyRange(rows)) checkRangeInRegion(region, rows);
  }
}

/** `epochVersion`: the epoch version that the caller knows; 0: any. @throws NokvError NOKV_EPOCH */
export function checkEpoch(region: RegionMeta, epochVersion: number): void {
  if (epochVersion === 0 || epochVersion === region.epochVersion) return;
  throw new NokvError('NOKV_EPOCH', 'Cannot answer: the range of the region has changed');
}

const keyNotInRegion = (): NokvError =>
  new NokvError('NOKV_EPOCH', 'Cannot answer: some of the keys are in another region');

/**
 * Checks that the region is not a prepared merge source. Such a region serves neither reads nor writes, because the
 * target may already serve its keys on other stores.
 * @throws NokvError NOKV_BUSY
 */
export function checkNotMerging({ dependsOn: dependency }: RegionMeta): void {
  if (dependency !== undefined) throw mergingError(dependency);
}

export function mergingError({ regionId }: RegionDependency): NokvError {
  const message = `Cannot answer: the region is being merged into region ${regionId}`;
  return new NokvError('NOKV_BUSY', message, { retryable: true });
}

/**
 * Checks that a read snapshot is valid in this region. A snapshot that a region issued from its own versions is valid
 * only in that region, in the regions split off from it later, and in a region into which it was merged.
 * @throws NokvError NOKV_CHANGED
 */
export function checkSnapshotRegion({ regionId, parents }: RegionMeta, at: ReadSnapshot): void {
  if (at.regionId === 0 || at.regionId === regionId) return;
  const isOurs = parents.some((one) => one.regionId === at.regionId && at.version <= one.version);
  if (isOurs) return;
  throw new NokvError('NOKV_CHANGED', 'Cannot read: the snapshot belongs to another region', {
    hint: 'Begin again',
  });
}
