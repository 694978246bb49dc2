/**
 * A region becomes part of its neighbour, in steps that are entries of the two logs:
 *
 *   tie      of the source: nothing is written there any more. Every store that has it has to get so far
 *   take     of the target: it has the rows of both from then on, and the source is no more
 *   raise    of either: its range gets another version, and what was begun under the last one comes to nothing. A source is free again
 *
 * A target takes a source only at the range version at which that was tied. So whoever sees a later one, and the source still beside it,
 * knows that it never will. Rows follow from the ones before, so that all replicas write the same. Pure.
 */
import { compareArrays } from '../../base/bytes.js';
import { WHOLE_REGION } from './first-region.js';
import type { MergedRegion, ParentRegion, RefusedTimestamps, RegionRow } from './metadata.js';
import { PARENTS_MAX } from './split.js';

export type MergeStep =
  | {
      readonly kind: 'tie';
      /** The target, and the version of its range. */
      readonly regionId: number;
      readonly version: number;
      /** Of the source, when the leader decided. */
      readonly memberVersion: number;
    }
  | {
      readonly kind: 'take';
      /** Of the target, when the leader decided. */
      readonly memberVersion: number;
      /** The row of the source, as that leader's store has it. */
      readonly source: RegionRow;
    }
  | { readonly kind: 'raise' };

/** Who is behind by one of them gets a copy that names it; the others are for replicas that were removed long ago. */
export const MERGED_MAX = 64;

/** The row behind a step; `index`: of its entry. */
export function steppedRow(row: RegionRow, step: MergeStep, index: number): RegionRow {
  if (step.kind === 'raise') return raisedRow(row);
  // Another region decides about it: nothing else may set it free.
  if (row.tie !== undefined) return row;
  const isMeant = row.memberVersion === step.memberVersion;
  if (step.kind === 'take') {
    const canTake = isMeant && mergeRefusal(step.source, row) === '';
    return canTake ? takenIn(row, step.source) : raisedRow(row);
  }
  if (!isMeant) return row;
  const { regionId, version } = step;
  return { ...raisedRow(row), tie: { regionId, version, index } };
}

const raisedRow = (row: RegionRow): RegionRow => {
  return { ...row, rangeVersion: row.rangeVersion + 1, tie: undefined };
};

/** Why one cannot become part of the other, as the end of a sentence; '': it can. */
export function mergeRefusal(source: RegionRow, target: RegionRow): string {
  const [from, into] = [source.regionId, target.regionId];
  if (from === WHOLE_REGION) {
    return `region ${from} stays: commands that name no region mean it. Merge region ${into} into it`;
  }
  if (!isNext(source, target) && !isNext(target, source)) {
    return `region ${into} is no neighbour of region ${from}`;
  }
  for (const { regionId, members, leaving } of [source, target]) {
    const { learners, votersOutgoing } = members;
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

const storesOf = ({ stores }: RegionRow): number[] => [...stores.values()].sort((a, b) => a - b);

/** Does the second one begin where the first one ends? */
const isNext = ({ end }: RegionRow, { start }: RegionRow): boolean =>
  end !== undefined && start !== undefined && compareArrays(end, start) === 0;

function takenIn(target: RegionRow, source: RegionRow): RegionRow {
  const [low, high] = isNext(source, target) ? [source, target] : [target, source];
  const version = Math.max(target.rangeVersion, source.rangeVersion) + 1;
  const { regionId, maxVersion } = source;
  const merged: MergedRegion[] = [
    ...target.merged,
    ...source.merged.map((one) => ({ regionId: one.regionId, version })),
    { regionId, version },
  ];
  const parents: ParentRegion[] = [
    ...target.parents,
    ...source.parents,
    // The order of both is one from here on, and was not before.
    { regionId, version: Math.max(target.maxVersion, maxVersion) },
  ];
  return {
    ...target,
    start: low.start,
    end: high.end,
    rangeVersion: version,
    // What either of them may have told, or dropped, holds for both.
    maxVersion: Math.max(target.maxVersion, maxVersion),
    nowMs: Math.max(target.nowMs, source.nowMs),
    safePoint: Math.max(target.safePoint, source.safePoint),
    refused: refusedByBoth(target.refused, source.refused),
    parents: parents.slice(-PARENTS_MAX),
    merged: merged.slice(-MERGED_MAX),
  };
}

/** What lies between them is refused, too. */
function refusedByBoth(a: RefusedTimestamps, b: RefusedTimestamps): RefusedTimestamps {
  if (a.from === 0) return b;
  if (b.from === 0) return a;
  const isOpen = a.to === 0 || b.to === 0;
  return { from: Math.min(a.from, b.from), to: isOpen ? 0 : Math.max(a.to, b.to) };
}

/** At this version, were the rows of the region in several? What wrote them may have had no common order then. */
export function wereSeveral({ merged, parents }: RegionRow, version: number): boolean {
  return merged.some(({ regionId }) =>
    parents.some((one) => one.regionId === regionId && version <= one.version),
  );
}

/** What became of a tied region, as the row of another one shows it; undefined: nobody can say it by this row. */
export function fateIn(
  row: RegionRow,
  source: { readonly regionId: number; readonly into: number; readonly version: number },
): 'taken' | 'free' | undefined {
  const { merged } = row;
  if (merged.some(({ regionId }) => regionId === source.regionId)) return 'taken';
  // The target itself, or who has taken that in since: behind this version the list says all.
  const since =
    row.regionId === source.into
      ? row.rangeVersion
      : (merged.find(({ regionId }) => regionId === source.into)?.version ?? 0);
  const isLater = row.regionId === source.into ? since > source.version : since > 0;
  if (!isLater) return undefined;
  const from = row.regionId === source.into ? source.version + 1 : since;
  const isWhole = merged.length < MERGED_MAX || (merged[0] as MergedRegion).version < from;
  return isWhole ? 'free' : undefined;
}
