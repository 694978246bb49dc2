/**
 * Opening a workdir, step by step: mode gate, lock, manifest, tables, value log, write-ahead log. Ends
 * with a Core, everything that the database is made of. Idempotent: a crash at any point of it leaves
 * a workdir that opens to the same state (docs/internals/architecture.md, "Recovery").
 *
 * What a crash leaves is mended and reported; what it can not leave is refused with file and offset.
 */
import type { Env, FsFile } from '../../base/env.js';
import { CorruptionError, hasCode, NokvError } from '../../base/errors.js';
import { KIB } from '../../base/limits.js';
import { lockPatiently } from '../../base/patient-lock.js';
import { runAll } from '../../base/run-all.js';
import { BlockCache } from '../cache/block-cache.js';
import { TableCache } from '../cache/table-cache.js';
import { Core, type CoreParts } from '../core.js';
import { COPY_OF_LIVE, withWordOfCopy } from './copied-workdir.js';
import { cutOffRestore } from './cut-off-restore.js';
import { makeDurableDirectory, syncDirectoryNames } from '../files/durable-directory.js';
import {
  BACKUPS_NAME,
  bucketName,
  CURRENT_NAME,
  CURRENT_TEMP_NAME,
  parseBucketName,
  parseFileName,
  RESTORING_NAME,
  VALUE_LOG_DIRECTORY,
  valueLogName,
} from '../files/file-names.js';
import { FORMAT_OPEN_RANGES } from '../write/format-gate.js';
import { FrugalFs } from '../files/frugal-fs.js';
import { checkLeftOverLogs } from './left-over-logs.js';
import { ManifestLog } from '../manifest/manifest-log.js';
import {
  checkManifestContinues,
  type LoadedManifest,
  loadManifest,
} from '../manifest/manifest-reader.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import type { Version } from '../manifest/version.js';
import type { ArenaPool } from '../memtable/arena-pool.js';
import { arenaPoolFor } from '../memtable/memtable.js';
import type { LogPosition } from '../../log/record-log.js';
import {
  hasDatabase,
  hasMode,
  MIGRATED_MODES,
  readMode,
  STANDALONE,
  wrongMode,
} from '../files/mode-file.js';
import { type OpenOptions, type Options, resolveOptions } from '../options.js';
import { prefixRulesFor } from '../read/prefix-filters.js';
import { ScanPruning } from '../read/scan-pruning.js';
import { workdirIsFile } from '../inspect/workdir-files.js';
import { openReadOnlyCore } from '../inspect/read-only-core.js';
import { type RecoveryReport, reportOf, traceRecovery } from './recovery-report.js';
import { settledPath } from '../files/settled-path.js';
import { hasSegmentHeader, mayBeLost } from './value-probe.js';
import { manifestInit, Tree } from '../tree.js';
import { replaySegments, type ReplayedSegment } from './wal-recovery.js';
import { loadRetention } from '../watch/retention-file.js';
import { writeAgain } from '../../log/write-whole.js';

/**
 * Opens a workdir for what `make` makes of its core, and closes it again when that throws: else nobody could, and the
 * lock would stay. @throws LockedError, ModeError, CorruptionError, FormatError, IoError, NokvError NOKV_INVALID
 */
export async function openFor<T>(
  env: Env,
  workdir: string,
  given: OpenOptions,
  make: (core: Core) => T,
  modes: readonly string[] = [STANDALONE],
): Promise<T> {
  const options = resolveOptions(given);
  const core = await openCore(env, settledPath(env.fs, workdir), options, given, modes);
  try {
    if (!options.readOnly) {
      if (options.upgradeFormat === true) core.tree.upgradeFormat();
      if (!modes.includes(STANDALONE)) core.tree.requireFormat(FORMAT_OPEN_RANGES, 'cluster');
    }
    traceRecovery(env, core.report);
    return make(core);
  } catch (error) {
    // What goes wrong now follows from what went wrong first.
    await core.close(core.lastSeq).catch(() => undefined);
    throw error;
  }
}

async function openCore(
  env: Env,
  workdir: string,
  options: Options,
  given: OpenOptions,
  modes: readonly string[],
): Promise<Core> {
  checkMode(env, workdir, options.readOnly, modes);
  refuseBackups(env, workdir);
  if (options.readOnly) {
    const { settings } = loadRetention(env.fs, workdir, given);
    return openReadOnlyCore(env, workdir, { ...options, ...settings });
  }

  prepareDirectory(env, workdir, options);
  const lock = await lockPatiently(() => env.fs.lockDirectory(workdir), env.clock, env.log);
  const frugal = new FrugalFs(env.fs, { openFilesMax: env.host.openFilesMax });
  try {
    const retention = loadRetention(env.fs, workdir, given);
    const parts = { workdir, options: { ...options, ...retention.settings }, lock, retention };
    const core = await openLocked({ ...env, fs: frugal }, frugal, parts);
    if (lock.isOfCopy === true) env.log.write('warn', COPY_OF_LIVE, { workdir });
    return core;
  } catch (error) {
    lock.release();
    throw lock.isOfCopy === true ? withWordOfCopy(error) : error;
  }
}

/** A workdir in another mode belongs to another command; but a replica may be looked at like any database. */
function checkMode(
  { fs }: Env,
  workdir: string,
  readOnly: boolean,
  supported: readonly string[],
): void {
  const found = readMode(fs, workdir);
  if (supported.includes(found.mode)) return;
  if (readOnly && MIGRATED_MODES.includes(found.mode)) return;
  if (!hasMode(fs, workdir) && !hasDatabase(fs, workdir)) throw notFound(workdir);
  throw wrongMode(workdir, found, supported);
}

function prepareDirectory(env: Env, workdir: string, options: Options): void {
  const { fs } = env;
  const stat = fs.stat(workdir);
  if (stat !== undefined && !stat.isDirectory) {
    throw workdirIsFile(workdir);
  }
  if (stat === undefined) {
    if (!options.createIfMissing) throw notFound(workdir);
    makeDurableDirectory(fs, workdir);
  } else if (fs.stat(fs.join(workdir, CURRENT_NAME)) === undefined) {
    // What a killed open made, for all anybody knows.
    syncDirectoryNames(fs, workdir);
  }
}

function notFound(workdir: string): NokvError {
  return new NokvError('NOKV_NOT_FOUND', 'Cannot open: there is no database', {
    details: { workdir },
    hint: `Check the path ${workdir}, or open it with createIfMissing`,
  });
}

class Stopwatch {
  readonly steps: { step: string; ms: number }[] = [];
  #last: number;

  constructor(private readonly env: Env) {
    this.#last = env.clock.monotonicMs();
  }

  mark(step: string): void {
    const now = this.env.clock.monotonicMs();
    this.steps.push({ step, ms: now - this.#last });
    this.#last = now;
  }
}

async function openLocked(
  env: Env,
  frugal: FrugalFs,
  parts: Pick<CoreParts, 'workdir' | 'options' | 'lock' | 'retention'>,
): Promise<Core> {
  const { workdir, options } = parts;
  const watch = new Stopwatch(env);
  const loaded = loadManifest(env.fs, workdir, env.host.bootId);
  if (loaded === undefined) {
    if (!options.createIfMissing) throw notFound(workdir);
    refuseStrayFiles(env, workdir);
  } else if (options.errorIfExists) {
    throw new NokvError('NOKV_INVALID', 'Cannot create: there is a database already', {
      details: { workdir },
    });
  }
  watch.mark('manifest');
  const files = listFiles(env, workdir);
  if (loaded !== undefined) checkLeftOverLogs(env, workdir, loaded);
  const pool = arenaPoolFor(options, options.memtableCount);
  const replayed = loaded === undefined ? [] : replayLogs(env, workdir, options, loaded, pool);
  watch.mark('wal');
  const rewriteBytes = options.manifestRewriteBytes;
  const manifest =
    loaded === undefined
      ? ManifestLog.create(env.fs, workdir, manifestInit(env, 1), env.clock.nowMs(), rewriteBytes)
      : ManifestLog.open(env.fs, workdir, loaded, rewriteBytes);
  let tree: Tree | undefined;
  try {
    const blockCache = new BlockCache(options.cacheBytes, env.memory);
    const tableCache = new TableCache(options.indexCacheBytes);
    const pruning = new ScanPruning(prefixRulesFor(options.prefixFilters));
    tree = new Tree({ env, frugal, workdir, manifest, blockCache, tableCache, pruning });
    watch.mark('tables');
    const report = reportOf(loaded, replayed, manifest.version);
    const mayLackFiles = loaded?.isOtherBoot ?? false;
    await repair(env, tree, files, replayed, mayLackFiles, report);
    watch.mark('repair');
    report.steps = watch.steps;
    return Core.create({ ...parts, env, pool, tree, blockCache, tableCache, report }, replayed);
  } catch (error) {
    await closeFailed(manifest, tree);
    throw error;
  }
}

/** Of an open that failed: no file stays open, and nothing is removed any more once the lock is released. */
async function closeFailed(manifest: ManifestLog, tree: Tree | undefined): Promise<void> {
  const steps = [
    () => tree?.close(),
    () => {
      manifest.close();
    },
    () => tree?.remover.drained(),
  ];
  // What goes wrong now follows from what went wrong first.
  await runAll('Cannot close cleanly: see errors', steps).catch(() => undefined);
}

/** A new database in a directory of backups would look like a backup that has lost all rows. */
function refuseBackups({ fs }: Env, workdir: string): void {
  if (fs.stat(workdir)?.isDirectory !== true) return;
  const has = (name: string): boolean => fs.stat(fs.join(workdir, name)) !== undefined;
  if (has(CURRENT_NAME) || !has(BACKUPS_NAME)) return;
  throw new NokvError('NOKV_INVALID', `Cannot open ${workdir}: it holds backups`, {
    details: { workdir },
    hint: 'Restore one into a new directory, with restoreBackup() or "nokv backup restore"',
  });
}

/** Without CURRENT there must be none of our data: an empty database over old files would hide a loss. */
function refuseStrayFiles(env: Env, workdir: string): void {
  const cutOff = cutOffRestore(env.fs, workdir);
  if (cutOff !== undefined) throw cutOff;
  for (const name of env.fs.list(workdir)) {
    const parsed = parseFileName(name);
    if (parsed === undefined || parsed.kind === 'manifest') continue;
    if (env.fs.stat(env.fs.join(workdir, name))?.isFile !== true) continue;
    throw new CorruptionError('CURRENT is missing beside data files', {
      file: env.fs.join(workdir, 'CURRENT'),
      offset: 0,
      actual: name,
    });
  }
}

/** What has a name of ours in the workdir: path and number. */
interface FoundFile {
  readonly path: string;
  readonly isRegular: boolean;
  readonly kind: 'manifest' | 'wal' | 'table' | 'valueLog';
  readonly fileNumber: number;
}

function listFiles(env: Env, workdir: string): FoundFile[] {
  const { fs } = env;
  const found: FoundFile[] = [];
  const collect = (directory: string): void => {
    for (const name of fs.list(directory)) {
      const parsed = parseFileName(name);
      if (parsed === undefined) continue;
      const path = fs.join(directory, name);
      found.push({ path, isRegular: fs.stat(path)?.isFile === true, ...parsed });
    }
  };
  collect(workdir);
  const valueLogs = fs.join(workdir, VALUE_LOG_DIRECTORY);
  if (fs.stat(valueLogs)?.isDirectory === true) {
    for (const name of fs.list(valueLogs)) {
      const bucket = fs.join(valueLogs, name);
      const isBucket = parseBucketName(name) !== undefined && fs.stat(bucket)?.isDirectory === true;
      if (isBucket) collect(bucket);
    }
  }
  return found;
}

/** A crash leaves files behind with numbers that the manifest does not know of, but not further ahead than this. */
const NUMBERS_AHEAD_MAX = 1024 * 1024;

/** No number that this database can have given out: of somebody's file of such a name, which would use numbers up. */
function isFarAhead({ fileNumber }: FoundFile, { nextFileNumber }: Version): boolean {
  return fileNumber >= nextFileNumber + NUMBERS_AHEAD_MAX;
}

/** What is foreign is left alone. */
function isForeign(file: FoundFile, version: Version): boolean {
  return !file.isRegular || isFarAhead(file, version);
}

/** The highest number that is taken, also by something that is no file of ours but in the way of one. */
function highestNumber(files: readonly FoundFile[], version: Version): number {
  return files
    .filter((file) => !isFarAhead(file, version))
    .reduce((max, { fileNumber }) => Math.max(max, fileNumber), 0);
}

function replayLogs(
  env: Env,
  workdir: string,
  options: Options,
  loaded: LoadedManifest,
  pool: ArenaPool,
): ReplayedSegment[] {
  const replayed = replaySegments(env, workdir, loaded.version, {
    kind: options.memtable,
    pool,
    checkHeader: (header) => checkManifestContinues(loaded, header),
  });
  for (const { valueLogs } of replayed) {
    for (const fileNumber of valueLogs.keys()) checkNamed(loaded, fileNumber);
  }
  return replayed;
}

/** A segment that nobody names would be removed, and the values in it with it. @throws CorruptionError */
function checkNamed({ version, path, tail }: LoadedManifest, fileNumber: number): void {
  if (version.valueLog.has(fileNumber)) return;
  throw new CorruptionError(
    `manifest has lost the edit that names ${valueLogName(fileNumber)}, which holds values`,
    { file: path, offset: tail.bytes },
  );
}

/** A segment is needed until its memtable is flushed; one without entries has none. */
function isKept({ isLost, memtable }: ReplayedSegment): boolean {
  return !isLost && memtable !== undefined;
}

/**
 * Makes durable what was found, then removes what nothing refers to. The file numbers of orphans are
 * taken out of circulation first, so that none is used again.
 */
async function repair(
  env: Env,
  tree: Tree,
  files: readonly FoundFile[],
  replayed: readonly ReplayedSegment[],
  mayLackFiles: boolean,
  report: RecoveryReport,
): Promise<void> {
  const version = tree.manifest.version;
  const ends = endOpenSegments(env, tree, version, replayed, mayLackFiles);
  const highest = highestNumber(files, version);
  const sealWal = settleLogs(env, version, replayed, mayLackFiles);
  settleValues(env, tree, version, replayed, mayLackFiles);
  const edit: VersionEdit = {
    timeMs: env.clock.nowMs(),
    reason: 'open',
    nextFileNumber: Math.max(version.nextFileNumber, highest + 1),
    sealWal,
    sealValueLog: ends.sealed,
    removeValueLog: ends.lost,
    removeWal: replayed.filter((segment) => !isKept(segment)).map((segment) => segment.fileNumber),
  };
  const removeOrphans = (wals: Iterable<number>): void => {
    const kept = keptFiles(tree, version, wals);
    for (const file of files) {
      if (isForeign(file, version) || kept.has(`${file.kind} ${file.fileNumber}`)) continue;
      // The edit may have rewritten the manifest: the old one is gone by now.
      if (env.fs.stat(file.path) === undefined) continue;
      env.fs.remove(file.path);
      report.orphansRemoved++;
    }
  };
  const hasApplied = await applyOrOwe(env, tree, edit, () => removeOrphans(version.wals.keys()));
  if (hasApplied) removeOrphans(replayed.filter(isKept).map(({ fileNumber }) => fileNumber));
  for (const name of [CURRENT_TEMP_NAME, RESTORING_NAME]) {
    const path = env.fs.join(tree.workdir, name);
    if (env.fs.stat(path)?.isFile === true) env.fs.remove(path);
  }
}

/**
 * A full disk must not keep anybody from opening. What no edit names gives space back; if that is not enough, the edit comes
 * before the next one, and nothing that it replaces is removed. False: it is owed.
 */
async function applyOrOwe(
  env: Env,
  tree: Tree,
  edit: VersionEdit,
  makeSpace: () => void,
): Promise<boolean> {
  try {
    await tree.apply(edit);
    return true;
  } catch (error) {
    if (!hasCode(error, 'NOKV_NO_SPACE') || tree.manifest.failure !== undefined) throw error;
    env.log.write('warn', 'disk is full', { workdir: tree.workdir });
  }
  makeSpace();
  try {
    await tree.apply(edit);
    return true;
  } catch (error) {
    if (!hasCode(error, 'NOKV_NO_SPACE') || tree.manifest.failure !== undefined) throw error;
    tree.owe(edit);
    return false;
  }
}

/**
 * What a process wrote and did not live to sync may still be in memory alone. From here on tables may replace a log and point
 * into the value log, and new logs may be synced that follow the old ones. The sync of a file may have failed in that process:
 * then the system shows what the disk does not have, and no later sync would write it. So all of it that no record calls
 * durable is written again, unless another boot (`isOtherBoot`) shows what the disk has.
 *
 * Returns where the logs end now: what was torn behind that is cut off, and nothing comes there again.
 */
function settleLogs(
  env: Env,
  version: Version,
  replayed: readonly ReplayedSegment[],
  isOtherBoot: boolean,
): LogPosition[] {
  const logs = replayed.filter(
    (segment) => isKept(segment) && !version.sealedWals.has(segment.fileNumber),
  );
  for (const { path, bytes } of logs) {
    withFile(env, path, (file) => {
      if (file.size() > bytes) file.truncate(bytes);
      if (!isOtherBoot) writeAgain(file, 0);
      file.syncBlocking();
    });
  }
  return logs.map(({ fileNumber, bytes, chain }) => ({ fileNumber, bytes, chain }));
}

/** The same for the value log. */
function settleValues(
  env: Env,
  tree: Tree,
  version: Version,
  replayed: readonly ReplayedSegment[],
  isOtherBoot: boolean,
): void {
  const { fs } = env;
  const directories = new Set(replayed.some(isKept) ? [tree.workdir] : []);
  const valueLogs = fs.join(tree.workdir, VALUE_LOG_DIRECTORY);
  for (const [fileNumber, { bucket, sealedBytes }] of version.valueLog) {
    const path = tree.segmentPath(fileNumber, bucket);
    if (sealedBytes !== undefined || fs.stat(path) === undefined) continue;
    withFile(env, path, (file) => {
      if (!isOtherBoot) writeAgain(file, firstInDoubt(file, fileNumber, replayed));
      file.syncBlocking();
    });
    directories
      .add(fs.join(valueLogs, bucketName(bucket)))
      .add(valueLogs)
      .add(tree.workdir);
  }
  for (const directory of directories) fs.syncDirectory(directory);
}

/** The largest piece that a file system writes at once. */
const PAGE_BYTES = 64 * KIB;

/** Where the part of a segment begins that may not be on the disk: at its last page in any case, because of its length. */
function firstInDoubt(
  file: FsFile,
  fileNumber: number,
  replayed: readonly ReplayedSegment[],
): number {
  const lastPage = Math.max(0, file.size() - PAGE_BYTES);
  return replayed.reduce(
    (first, { valueLogs }) => Math.min(first, valueLogs.get(fileNumber) ?? first),
    lastPage,
  );
}

function withFile(env: Env, path: string, use: (file: FsFile) => void): void {
  const file = env.fs.open(path, 'update');
  try {
    use(file);
  } finally {
    file.close();
  }
}

interface SegmentEnds {
  readonly sealed: { fileNumber: number; bytes: number }[];
  readonly lost: number[];
}

/**
 * Segments that were being written to end where they end now; nothing is appended to them again. One whose name, or whose
 * name and edit, alone survived a power loss (`mayLackFiles`) is given up: nothing durable points into it.
 */
function endOpenSegments(
  env: Env,
  tree: Tree,
  version: Version,
  replayed: readonly ReplayedSegment[],
  mayLackFiles: boolean,
): SegmentEnds {
  const ends: SegmentEnds = { sealed: [], lost: [] };
  for (const [fileNumber, { bucket, identity, sealedBytes }] of version.valueLog) {
    const path = tree.segmentPath(fileNumber, bucket);
    const stat = env.fs.stat(path);
    if (stat === undefined) {
      const isLost = mayLackFiles && mayBeLost(version, fileNumber);
      if (!isLost) throw new CorruptionError('file is missing', { file: path, offset: 0 });
      ends.lost.push(fileNumber);
    } else if (
      sealedBytes === undefined &&
      mayLackFiles &&
      mayBeLost(version, fileNumber) &&
      !replayed.some(({ valueLogs }) => valueLogs.has(fileNumber)) &&
      !hasSegmentHeader(env, path, fileNumber, identity)
    ) {
      // Sealed as it is, it would be damage to the next one who looks.
      ends.lost.push(fileNumber);
    } else if (sealedBytes === undefined) {
      ends.sealed.push({ fileNumber, bytes: stat.bytes });
    } else if (stat.bytes !== sealedBytes) {
      throw new CorruptionError('value-log segment has another length than it was sealed with', {
        file: path,
        offset: Math.min(stat.bytes, sealedBytes),
        expected: sealedBytes,
        actual: stat.bytes,
      });
    }
  }
  return ends;
}

/** `wals`: the logs that are still needed. */
function keptFiles(tree: Tree, version: Version, wals: Iterable<number>): Set<string> {
  const kept = new Set<string>();
  kept.add(`manifest ${tree.manifest.fileNumber}`);
  for (const meta of version.levels.flat()) kept.add(`table ${meta.fileNumber}`);
  for (const fileNumber of version.valueLog.keys()) kept.add(`valueLog ${fileNumber}`);
  for (const fileNumber of wals) kept.add(`wal ${fileNumber}`);
  return kept;
}
