/** Places the current tables of a workdir on one key axis, for the bars of `nokv manifest`. */

import { type ManifestReport, manifestReport } from '../../../engine/inspect/manifest-report.js';
import type { Version } from '../../../engine/manifest/version.js';
import { KeyAxis } from './key-axis.js';
import { inspect } from './workdir.js';

export interface LevelSpans {
  /** The tables of each level in key order, with their positions from 0 to 1. */
  readonly levels: readonly (readonly { readonly start: number; readonly end: number }[])[];
  /** The keys at both ends of the axis, as printable text. */
  readonly firstKey: string;
  readonly lastKey: string;
}

/**
 * Returns the state that the manifest describes. `spans` is undefined without tables. @throws NokvError NOKV_NOT_FOUND
 */
export function readManifestAndLevels(workdir: string): {
  report: ManifestReport;
  spans: LevelSpans | undefined;
} {
  return inspect(workdir, {}, (inspection) => ({
    report: manifestReport(inspection),
    spans: levelSpansOf(inspection.version),
  }));
}

function levelSpansOf({ levels }: Version): LevelSpans | undefined {
  const axis = new KeyAxis(levels.flat());
  const { positions } = axis;
  if (positions.length === 0) return undefined;
  return {
    levels: levels.map((tables) =>
      tables
        .map((table) => axis.rangeOf(table))
        .sort((a, b) => a.lower - b.lower)
        .map(({ lower, upper }) => ({
          start: positions[lower] as number,
          end: positions[upper] as number,
        })),
    ),
    firstKey: axis.labelOf(0),
    lastKey: axis.labelOf(positions.length - 1),
  };
}
