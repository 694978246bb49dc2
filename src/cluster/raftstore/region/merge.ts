/**
 * The effect of each merge step on region metadata. admin/merge.ts decides when to propose the steps. The functions are
 * pure, so all replicas compute the same result.
 *
 *   prepare   An entry of the source. It freezes the source, and records the target and the target's epoch version.
 *   commit    An entry of the target, proposed once every store has applied the prepare. The target takes over the
 *             source's range.
 *   rollback  An entry of either region, which increments its epoch version. In the target it makes the commit
 *             impossible; in the source it ends the freeze.
 *
 * The target can commit only at the epoch version that the prepare recorded. A store that sees the target at a later
 * version, and still has the source, therefore knows that the commit will never happen.
 */

import { compareArrays } from '../../../base/bytes/bytes.js';
import { WHOLE_REGION } from '../../../base/cluster-ids.js';
import type { MergedRegion, ParentRegion, RefusedTimestamps, RegionMeta } from './metadata.js';
import { PARENTS_MAX } from './split.js';

export type MergeStep =
  | {
      readonly kind: 'prepare';
      /** The id and the epoch version of the target. */
      readonly regionId: number;
      readonly version: number;
      /** The conf version of the source when its leader proposed the step. */
      readonly confVersion: number;
    }
  | {
      readonly kind: 'commit';
      /** The conf version of the target when its leader proposed the step. */
      readonly confVersion: number;
      /** The metadata of the source on the store of the target's leader. */
      readonly source: RegionMeta;
    }
  | { readonly kind: 'rollback' };

/**
 * How many merge sources the metadata remembers. A store that missed a merge finds the source named in the target's
 * snapshot. The older names serve replicas that were removed long ago.
 */
export const MERGED_MAX = 64;

/** Returns the metadata after a merge step. `index` is the log index of the step's entry. */
export function applyMergeStep(region: RegionMeta, step: MergeStep, index: number): RegionMeta {
  if (step.kind === 'rollback') return withNextEpoch(region);
  // A prepared source ignores every step but a rollback, because its target may be committing the merge.
  if (region.dependsOn !== undefined) return region;
  const isSameConf = region.confVersion === step.confVersion;
  if (step.kind === 'commit') {
    const canCommit = isSameConf && mergeRefusal(step.source, region) === '';
    return canCommit ? committed(region, step.source) : withNextEpoch(region);
  }
  if (!isSameConf) return region;
  const { regionId, version } = step;
  return { ...withNextEpoch(region), dependsOn: { regionId, version, index } };
}

const withNextEpoch = (region: RegionMeta): RegionMeta => {
  return { ...region, epochVersion: region.epochVersion + 1, dependsOn: undefined };
};

/** Why `source` cannot be merged into `target`, as the end of an error message. Empty if it can. */
export function mergeRefusal(source: RegionMeta, target: RegionMeta): string {
  const [from, into] = [source.regionId, target.regionId];
  if (from === WHOLE_REGION) {
    return `region ${from} cannot be merged away, because it is the default region of commands. Merge region ${into} into it`;
  }
  if (!isAdjacent(source, target) && !isAdjacent(target, source)) {
    return `region ${into} is not adjacent to region ${from}`;
  }
  for (const { regionId, confState, leaving } of [source, target]) {
    const { learners, votersOutgoing } = confState;
    if (learners.length + votersOutgoing.length + leaving.size > 0) {
      return `the members of region ${regionId} are being changed`;
    }
  }
  const [ours, theirs] = [storesOf(source), storesOf(target)];
  if (ours.join() !== theirs.join()) {
    return `region ${from} is on stores ${ours.join(', ')}, region ${into} on ${theirs.join(', ')}`;
  }
  if (source.keepsHistory !== target.keepsHistory) {
    return `one of the regions ${from} and ${into} keeps all history, the other does not`;
  }
  return '';
}

const storesOf = ({ stores }: RegionMeta): number[] => [...stores.values()].sort((a, b) => a - b);

/** True if the second region starts where the first one ends. */
const isAdjacent = ({ end }: RegionMeta, { start }: RegionMeta): boolean =>
  end !== undefined && start !== undefined && compareArrays(end, start) === 0;

function committed(target: RegionMeta, source: RegionMeta): RegionMeta {
  const [low, high] = isAdjacent(source, target) ? [source, target] : [target, source];
  const version = Math.max(target.epochVersion, source.epochVersion) + 1;
  const { regionId, maxVersion } = source;
  const merged: MergedRegion[] = [
    ...target.merged,
    ...source.merged.map((one) => ({ regionId: one.regionId, version })),
    { regionId, version },
  ];
  const parents: ParentRegion[] = [
    ...target.parents,
    ...source.parents,
    // Up to this version, the two regions ordered their writes independently.
    { regionId, version: Math.max(target.maxVersion, maxVersion) },
  ];
  return {
    ...target,
    start: low.start,
    end: high.end,
    epochVersion: version,
    // Whatever either region has shown to readers or has garbage collected now binds the merged region.
    maxVersion: Math.max(target.maxVersion, maxVersion),
    nowMs: Math.max(target.nowMs, source.nowMs),
    safePoint: Math.max(target.safePoint, source.safePoint),
    refused: refusedByBoth(target.refused, source.refused),
    parents: parents.slice(-PARENTS_MAX),
    merged: merged.slice(-MERGED_MAX),
  };
}

/** The smallest interval that covers the rejected timestamps of both regions. */
function refusedByBoth(a: RefusedTimestamps, b: RefusedTimestamps): RefusedTimestamps {
  if (a.from === 0) return b;
  if (b.from === 0) return a;
  const isOpen = a.to === 0 || b.to === 0;
  return { from: Math.min(a.from, b.from), to: isOpen ? 0 : Math.max(a.to, b.to) };
}

/**
 * True if the region's keys were spread over several regions at this data version. Their writes may have had no common
 * order then.
 */
export function spannedSeveralRegions({ merged, parents }: RegionMeta, version: number): boolean {
  return merged.some(({ regionId }) => parents.some((one) => one.regionId === regionId && version <= one.version));
}

/**
 * The outcome of a prepared merge, as far as the metadata of one other region proves it: `taken` if the merge was
 * committed, `free` if it can never be committed, and undefined if this metadata proves neither.
 */
export function mergeOutcomeIn(
  region: RegionMeta,
  source: { readonly regionId: number; readonly into: number; readonly version: number },
): 'taken' | 'free' | undefined {
  const { merged } = region;
  if (merged.some(({ regionId }) => regionId === source.regionId)) return 'taken';
  // The source is not listed. That proves a failed merge only if this region is the target at a later version, or has
  // absorbed the target, and only if its list of sources has not been cut off since then.
  const since =
    region.regionId === source.into
      ? region.epochVersion
      : (merged.find(({ regionId }) => regionId === source.into)?.version ?? 0);
  const isLater = region.regionId === source.into ? since > source.version : since > 0;
  if (!isLater) return undefined;
  const from = region.regionId === source.into ? source.version + 1 : since;
  const isListComplete = merged.length < MERGED_MAX || (merged[0] as MergedRegion).version < from;
  return isListComplete ? 'free' : undefined;
}
