/**
 * MIGRATION_PROGRESS.json records the last stage that a migration reached, for operators and for `nokv migrate status`.
 * The file is only informative. Each step decides what to do from MODE.json and the stored rows, and can be repeated
 * whatever this file says. The one exception is `drawn_cluster_id`: without it, `migrate run` refuses a PD of another
 * cluster id.
 */

import type { Env, Fs } from '../../base/env.js';
import { jsonLine, readObjectFile } from '../../base/files/json-file.js';
import { replaceTextSteps } from '../../base/files/replace-file.js';
import { runBlocking } from '../../base/files/sync-steps.js';
import { PROGRESS_NAME } from '../../engine/files/file-names.js';
import { type Mode, PREPARING, SEEDED } from '../../engine/files/mode-file.js';

/** For each stage, the advice for a migration that stopped there. */
const RESUME_HINTS = {
  'mode-preparing-written': 'run the same "nokv migrate init" again: it goes on behind the mode gate',
  'local-catalog-persisted': 'run the same "nokv migrate init" again: the region is written, its raft log is next',
  'raft-seed-initialized': 'run the same "nokv migrate init" again: it only has to finish',
  'seeded-finalized': 'nothing to resume: start the node with "nokv serve"',
  'expand-rollout-started': 'run the same "nokv migrate expand" again',
  'expand-target-pending': 'run the same "nokv migrate expand" again: the named store gets its copy',
  'expand-target-hosted': 'run the same "nokv migrate expand" again: it goes on with the next store',
  'transfer-leader-started': 'run the same "nokv migrate transfer-leader" again',
  'transfer-leader-finished': 'nothing to resume',
  'remove-peer-started': 'run the same "nokv migrate remove-peer" again',
  'remove-peer-finished': 'nothing to resume',
  'rollback-started': 'run "nokv migrate rollback" again',
  'rolled-back': 'nothing to resume: the directory is standalone',
} as const;

export type Stage = keyof typeof RESUME_HINTS;

export interface Progress {
  readonly stage: Stage;
  readonly store_id?: number | undefined;
  readonly region_id?: number | undefined;
  readonly peer_id?: number | undefined;
  /** The cluster id, if `migrate init` drew it at random because the operator gave none. */
  readonly drawn_cluster_id?: string | undefined;
  readonly target_store_id?: number | undefined;
  readonly target_peer_id?: number | undefined;
  readonly completed_targets?: number | undefined;
  readonly total_targets?: number | undefined;
}

export interface StoredProgress extends Progress {
  /** RFC 3339, UTC. */
  readonly updated_at: string;
}

/** @throws IoError */
export function writeProgress(
  { fs, clock, failpoints }: Pick<Env, 'fs' | 'clock' | 'failpoints'>,
  workdir: string,
  progress: Progress,
): void {
  // The time comes from the clock; this writes it down.
  // eslint-disable-next-line no-restricted-globals
  const stored = { ...progress, updated_at: new Date(clock.nowMs()).toISOString() };
  runBlocking(replaceTextSteps(fs, workdir, PROGRESS_NAME, jsonLine(stored)));
  failpoints?.hit(`migrate-${progress.stage}`);
}

/** Returns undefined if the file is missing, malformed, or names an unknown stage. @throws IoError */
export function readProgress(fs: Pick<Fs, 'join' | 'stat' | 'readFile'>, workdir: string): StoredProgress | undefined {
  const found = readObjectFile(fs, fs.join(workdir, PROGRESS_NAME)) as StoredProgress | undefined;
  return found !== undefined && Object.hasOwn(RESUME_HINTS, found.stage) ? found : undefined;
}

/** Returns the advice for a migration that stopped at this point, and left the workdir in `mode`. */
export function resumeHint({ stage, completed_targets: done, total_targets: all }: Progress, { mode }: Mode): string {
  // `adoptClusterId` was interrupted. It records no stage of its own.
  if (mode === PREPARING && stage === 'seeded-finalized') {
    return 'run "nokv migrate run" again, or "nokv migrate init": it only has to finish';
  }
  if (all === undefined) return RESUME_HINTS[stage];
  if (done === all) return 'nothing to resume: all stores have their copies';
  return `${RESUME_HINTS[stage]} (${done ?? 0} of ${all} stores are done)`;
}

/**
 * True if the cluster id of a workdir may still change: `migrate init` drew it, and the workdir has never been served,
 * so no other node has exchanged data under that id. @throws IoError
 */
export function hasProvisionalId(
  fs: Pick<Fs, 'join' | 'stat' | 'readFile'>,
  workdir: string,
  { mode, clusterId }: Mode,
): boolean {
  if (clusterId === undefined || (mode !== SEEDED && mode !== PREPARING)) return false;
  return readProgress(fs, workdir)?.drawn_cluster_id === clusterId;
}
