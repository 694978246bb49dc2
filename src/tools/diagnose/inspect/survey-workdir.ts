/**
 * Collects the facts about a workdir for `nokv doctor`: its integrity, its use of space, and the process that has it
 * open. It only reads.
 */

import { readTimeNote } from '../../../backup/time-notes.js';
import type { Env, Fs } from '../../../base/env.js';
import { PARTIAL_NAME, setAsideNamesAmong } from '../../../cluster/raftstore/lifecycle/set-aside.js';
import { isCutOffRestore } from '../../../engine/files/cut-off-restore.js';
import { CURRENT_NAME, LAST_BACKUP_NAME, LAST_CHECKPOINT_NAME } from '../../../engine/files/file-names.js';
import { freeBytes } from '../../../engine/files/free-bytes.js';
import { PREPARING, readMode, STANDALONE } from '../../../engine/files/mode-file.js';
import { settledPath } from '../../../engine/files/settled-path.js';
import { sumOfStoredBytes } from '../../../engine/files/workdir-files.js';
import { type CheckOptions, listStrays, mustHoldFiles } from '../../../engine/inspect/check-workdir.js';
import { type Inspection, openInspection } from '../../../engine/inspect/open-inspection.js';
import { measureSpace } from '../../../engine/inspect/space-report.js';
import { resolveOptions } from '../../../engine/options.js';
import { reserveFor, storedBytes } from '../../../engine/write/reserve.js';
import { trackedFilesIn } from '../../../env/git-files.js';
import { createNodeEnv } from '../../../env/node-env.js';
import { isReadableByAll } from '../../../env/private-files.js';
import type { BackupSurvey, IndexSurvey, WorkdirSurvey } from '../survey.js';
import { adviseOnCorruption } from './corruption-advice.js';
import { usageOf } from './workdir-overview.js';
import { checkWorkdir } from './workdir.js';

export interface SurveyOptions extends CheckOptions {
  /** Skips reading the contents of the tables, the value log and the Raft log. */
  readonly isQuick?: boolean;
  /** Reports the progress of the second pass, which looks for space to reclaim. */
  readonly onMeasuring?: CheckOptions['onProgress'];
}

/** `path` must be absolute. @throws NokvError NOKV_NOT_FOUND, ChangedError, IoError */
export async function surveyWorkdir(path: string, options: SurveyOptions = {}): Promise<WorkdirSurvey> {
  const env = createNodeEnv({ keepAccessTimes: true });
  const isRestoring = env.fs.stat(path)?.isDirectory === true && isCutOffRestore(env.fs, path);
  const check = options.isQuick === true || isRestoring ? undefined : await checkWorkdir(path, options);
  const inspection = openInspection(env, path, { withoutCurrent: true });
  try {
    if (!isRestoring) mustHoldFiles(inspection, 'check');
    const { state, holder } = usageOf(inspection);
    const role = roleOf(inspection);
    listStrays(inspection);
    const setAsideFolders = setAsideNamesAmong(inspection.files.map(({ name }) => name));
    const isSetAside = (file: string): boolean =>
      [...setAsideFolders, PARTIAL_NAME].some((folder) => file.startsWith(`${folder}/`));
    const found = isRestoring ? [] : (check?.findings ?? inspection.findings.all);
    const problems = found.filter(({ file }) => !isSetAside(file));
    const orphans = new Set(problems.filter(({ kind }) => kind === 'orphan').map(({ file }) => file));
    const free = freeBytes(env, path);
    const isCorrupt = problems.some(({ kind }) => kind === 'damage' || kind === 'missing');
    const advice = isCorrupt ? await adviseOnCorruption({ workdir: path }, problems) : undefined;
    return {
      path,
      sparePath: sparePath(env.fs, path),
      state: isRestoring ? 'restoring' : state,
      holder,
      role,
      isReadableByAll: isReadableByAll(env.fs.join(path, CURRENT_NAME)),
      trackedFiles: state === 'running' || state === 'locked' ? await trackedIn(inspection) : [],
      problems,
      setAsideFolders,
      isHalfSetAside: env.fs.stat(env.fs.join(path, PARTIAL_NAME)) !== undefined,
      indexes: check?.is_sound === true && role === 'standalone' ? await indexesOf(env, path) : undefined,
      ...(advice?.hint === undefined ? {} : { repair: { ...advice, hint: advice.hint } }),
      freeBytes: free === Infinity ? null : free,
      reserveBytes: reserveFor(storedBytes(inspection.version)),
      totalBytes: sumOfStoredBytes(inspection.files),
      walBytes: inspection.wals.reduce((sum, wal) => sum + wal.validBytes, 0),
      orphanBytes: sumOfStoredBytes(inspection.files.filter(({ name }) => orphans.has(name))),
      backups: role === 'node' ? undefined : backupsOf(inspection),
      ...(check?.is_sound === true ? await reclaimable(inspection, options) : { compactBytes: 0, collectBytes: 0 }),
    };
  } finally {
    inspection.close();
  }
}

/**
 * Derives the role from the mode file, which only nodes and migrations write. An unreadable mode file becomes a
 * finding.
 */
function roleOf({ fs, workdir, findings }: Inspection): WorkdirSurvey['role'] {
  try {
    const { mode } = readMode(fs, workdir);
    if (mode === STANDALONE) return 'standalone';
    if (mode === PREPARING) return 'migrating';
  } catch (error) {
    findings.addError(error);
  }
  return 'node';
}

function backupsOf({ env, fs, workdir, manifest }: Inspection): BackupSurvey | undefined {
  if (manifest.header === undefined) return undefined;
  const of = { workdir: settledPath(env.fs, workdir), database: manifest.header.identity };
  const checkpointMs = readTimeNote(fs, of, LAST_CHECKPOINT_NAME);
  const nowMs = env.clock.nowMs();
  const logLagMs = checkpointMs === undefined ? undefined : nowMs - checkpointMs;
  return { nowMs, lastFullMs: readTimeNote(fs, of, LAST_BACKUP_NAME), logLagMs };
}

async function indexesOf(env: Env, path: string): Promise<IndexSurvey> {
  const [{ surveyIndexes }, { openDb }, { DbRows }] = await Promise.all([
    import('../survey-indexes.js'),
    import('../../../engine/db.js'),
    import('../../row-store/db-rows.js'),
  ]);
  return surveyIndexes(async () => new DbRows(await openDb(env, path, { readOnly: true })));
}

/** A lock file that Git tracks holds no data. */
async function trackedIn({ workdir, files }: Inspection): Promise<string[]> {
  const tracked = new Set(await trackedFilesIn(workdir));
  return files
    .filter(({ name, kind }) => kind !== 'foreign' && kind !== 'lock' && tracked.has(name))
    .map(({ name }) => name);
}

async function reclaimable(
  inspection: Inspection,
  { signal, onMeasuring }: SurveyOptions,
): Promise<Pick<WorkdirSurvey, 'compactBytes' | 'collectBytes'>> {
  const options = { ...(signal && { signal }), ...(onMeasuring && { onProgress: onMeasuring }) };
  const { actions } = await measureSpace(inspection, resolveOptions({}).valueLogGcRatio, options);
  const bytesOf = (name: string): number => actions.find(({ action }) => action === name)?.returns_bytes ?? 0;
  return { compactBytes: bytesOf('compact'), collectBytes: bytesOf('vlog gc') };
}

function sparePath(fs: Fs, workdir: string): string {
  let path = `${workdir}-repaired`;
  for (let i = 2; fs.lstat(path) !== undefined; i++) path = `${workdir}-repaired-${i}`;
  return path;
}
