/** Finds the key ranges that no region covers. Pure. */
import { readableKey } from '../base/text/escaped-text.js';
import type { ObservedRegion } from '../client/admin/cluster-status.js';
import { compareStarts } from '../config/topology.js';

/** Describes the gaps. `regions` are sorted by start key, and may overlap if a replica has missed a split. */
export function gapsOf(regions: readonly ObservedRegion[]): string[] {
  const gaps: string[] = [];
  let covered: Uint8Array | undefined;
  const from = (): string => (covered === undefined ? 'the first key' : readableKey(covered));
  for (const { start, end, rangeVersion } of regions.map(({ best }) => best.status)) {
    // An uninitialized peer has no bounds, but holds no key.
    if (rangeVersion === 0) continue;
    if (start !== undefined && compareStarts(start, covered) > 0)
      gaps.push(`from ${from()} to before ${readableKey(start)}`);
    if (end === undefined) return gaps;
    if (compareStarts(end, covered) > 0) covered = end;
  }
  return [...gaps, `from ${from()} to the last key`];
}
