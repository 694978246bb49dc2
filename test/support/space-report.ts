/** The report of `measureSpace` for synchronous tests. */

import { runWhole } from '../../src/base/time/sliced-work.js';
import { judgeEntries } from '../../src/engine/inspect/entry-judge.js';
import type { Inspection } from '../../src/engine/inspect/open-inspection.js';
import { reportOf, type SpaceReport } from '../../src/engine/inspect/space-report.js';
import type { History } from '../../src/engine/read-state/snapshot.js';

export function spaceReport(inspection: Inspection, ratio: number, kept?: History): SpaceReport {
  return reportOf(inspection, runWhole(judgeEntries(inspection, kept)), ratio, kept);
}
