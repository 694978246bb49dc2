/** Measures a workdir for `nokv space`. It only reads, and works while a process is writing. */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { CheckOptions } from '../../../engine/inspect/check-workdir.js';
import { openInspection } from '../../../engine/inspect/open-inspection.js';
import { measureSpace, type SpaceReport } from '../../../engine/inspect/space-report.js';
import { resolveOptions } from '../../../engine/options.js';
import { type KeptHistory, readKeptHistory } from './kept-history.js';

export interface SpaceAction {
  /** A command without `nokv` and without its target, or `open`. */
  readonly action: SpaceReport['actions'][number]['action'] | 'compact --cluster' | 'cluster history 1m';
  readonly returns_bytes: number;
  readonly note: string;
}

export interface WorkdirSpace extends Omit<SpaceReport, 'actions'> {
  readonly actions: readonly SpaceAction[];
  /** Only a node has it. */
  readonly history_window_ms?: number;
}

/** The window that the action `cluster history 1m` sets. */
const SHORT_WINDOW_MS = 60_000;

/** @throws NokvError NOKV_NOT_FOUND */
export async function readSpace(env: Env, workdir: string, options: CheckOptions = {}): Promise<WorkdirSpace> {
  // An embedded database has no history window, and that of a corrupt workdir may be unreadable.
  const kept = await readKeptHistory(env, workdir).catch((error: unknown) => {
    if (error instanceof NokvError) return undefined;
    throw error;
  });
  const inspection = openInspection(env, workdir);
  try {
    const report = await measureSpace(inspection, resolveOptions({}).valueLogGcRatio, { kept, ...options });
    if (kept === undefined) return report;
    return { ...report, actions: kept.isPd ? [] : storeActions(report, kept), history_window_ms: kept.windowMs };
  } finally {
    inspection.close();
  }
}

/** The commands for an embedded database refuse the workdir of a store, so a store has actions of its own. */
function storeActions(report: SpaceReport, { windowMs }: KeptHistory): SpaceAction[] {
  const { categories, history_bytes: history = 0 } = report;
  const bytesOf = (...names: string[]): number =>
    categories.reduce((sum, { category, bytes }) => sum + (names.includes(category) ? bytes : 0), 0);
  const garbage = Math.max(0, bytesOf('old_versions', 'tombstones', 'value_log_garbage') - history);
  return [
    {
      action: 'compact --cluster',
      returns_bytes: garbage + bytesOf('raft_log'),
      note: 'garbage older than the history window, and the raft log as far as all replicas have it',
    },
    {
      action: 'cluster history 1m',
      returns_bytes: windowMs > SHORT_WINDOW_MS ? history : 0,
      note: 'discards older versions for good, so undo cannot reach them; compact three minutes later',
    },
  ];
}
