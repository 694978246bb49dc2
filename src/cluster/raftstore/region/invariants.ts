/**
 * Assertions on region metadata and entries. A failure is a bug of the store, which stops rather than serve or
 * replicate wrong data.
 */

import { assert } from '../../../base/assert.js';
import {
  byStart,
  compareStarts,
  containsKey,
  containsRange,
  overlaps,
  type UserRange,
} from '../../../base/key-range.js';
import type { RegionEntry } from './entry.js';
import type { RegionMeta } from './metadata.js';

/**
 * Asserts that `next` can follow `previous` on one replica, through applied entries or a snapshot. Cheap enough for
 * every batch.
 */
export function assertAdvances(previous: RegionMeta, next: RegionMeta): void {
  assert(next.regionId === previous.regionId, 'region: a replica keeps its region id');
  assert(next.peerId === previous.peerId, 'region: a replica keeps its peer id');
  assert(next.applied >= previous.applied, 'region: the applied index only grows');
  assert(next.appliedTerm >= previous.appliedTerm, 'region: the applied term only grows');
  assert(next.epochVersion >= previous.epochVersion, 'region: the epoch version only grows');
  assert(next.confVersion >= previous.confVersion, 'region: the conf version only grows');
  assert(next.maxVersion >= previous.maxVersion, 'region: the highest data version only grows');
  assert(next.safePoint >= previous.safePoint, 'region: the safe point only grows');
  assert(next.nowMs >= previous.nowMs, 'region: the region time only grows');
  assert(
    next.epochVersion > previous.epochVersion || isSameRange(previous, next),
    'region: the range changes only with the epoch version',
  );
}

/** Asserts that no key lies in two of the ranges. Sorts them, so callers run it only when costly checks are on. */
export function assertDisjoint(ranges: readonly UserRange[]): void {
  const sorted = [...ranges].sort(byStart);
  for (let i = 1; i < sorted.length; i++) {
    const isDisjoint = !overlaps(sorted[i - 1] as UserRange, sorted[i] as UserRange);
    assert(isDisjoint, 'store: the ranges of its regions do not overlap');
  }
}

/**
 * Asserts that the leader of a region may propose an entry. `isTxnStep` is true if the entry changes locks or commit
 * records. It visits every row of the entry, so callers run it only when costly checks are on.
 */
export function assertProposable(region: RegionMeta, entry: RegionEntry, isTxnStep: boolean): void {
  const { operations, ingest, split, merge } = entry;
  for (const { key, version } of operations) {
    assert(containsKey(region, key as Uint8Array), 'entry: its rows lie in the region');
    assert(isTxnStep || version === entry.version, 'entry: only a transaction writes at another version');
  }
  if (ingest !== undefined) {
    const isInside = containsKey(region, ingest.first) && containsKey(region, ingest.last);
    assert(isInside, 'entry: its ingested rows lie in the region');
  }
  if (split !== undefined) {
    const isInside = containsKey(region, split.key) && compareStarts(region.start, split.key) < 0;
    assert(isInside, 'entry: a split leaves keys in both regions');
  }
  if (merge?.kind === 'commit') {
    const target = merge.source.dependsOn;
    const isPrepared = target?.regionId === region.regionId && target.version === region.epochVersion;
    assert(isPrepared, 'entry: a merge commits at the epoch version that its source has recorded');
  }
}

const isSameRange = (a: UserRange, b: UserRange): boolean =>
  (a.start === b.start && a.end === b.end) || (containsRange(a, b) && containsRange(b, a));
