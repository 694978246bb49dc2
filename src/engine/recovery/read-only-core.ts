/**
 * Opens a database read-only, without a lock and without writing, even next to a live writer. Unlike an inspection it
 * is strict:
 * it rejects the same corruption as an ordinary open.
 *
 * It opens one version and keeps all its files open, so the writer may remove them. As in open-inspection.ts, a failure
 * is retried if the manifest changed meanwhile, and is a real error otherwise.
 *
 * `refresh` advances to a later version. Tables and value-log segments that are still live stay open, and the manifest
 * and the WALs (tailed-log.ts) are read from where the last read ended.
 *
 * The workdir may have been recreated or restored from a copy, so that different files have the same numbers. The
 * tailer detects this by the chain values of the manifest and WALs, and by the identities of tables and value-log
 * segments. It adopts the new database like a later version, unless an open file's number now means another file,
 * because older readers still look files up by number.
 *
 * A slow tailer may find a whole new set of WALs. The old memtables stay until they are replaced, so both sets would be
 * in memory. The tailer then reads only the first new WALs, and the rest once the old memtables are released. The
 * result is still a consistent and later state, because every retired WAL has been flushed to tables. The exception is
 * a table newer than the WALs read so far, such as an ingested one; then all WALs are read.
 *
 * The manifest is read before the WALs, which keep growing. Data flushed in between is still in a WAL that is held
 * open. Ingested data is in no WAL, and later writes must not appear without it, so an ingest in between restarts the
 * load.
 */

import type { Env, FsFile } from '../../base/env.js';
import { ChangedError, CorruptionError, IoError, NokvError } from '../../base/errors.js';
import { runBlocking, runOffThread, type SyncSteps } from '../../base/files/sync-steps.js';
import { isError } from '../../base/realms.js';
import { DiskReads } from '../async/disk-reads.js';
import { BlockCache } from '../cache/block-cache.js';
import { Core, type Tailer, type TailedState } from '../core/core.js';
import { reportOf } from '../core/recovery-report.js';
import { FILE_MISSING } from '../corruption/findings.js';
import { CURRENT_NAME, segmentPath, tableName, walName } from '../files/file-names.js';
import { ReadOnlyFs } from '../files/read-only-fs.js';
import { lostCurrent, workdirIsFile } from '../files/workdir-files.js';
import { FixedManifest } from '../manifest/fixed-manifest.js';
import {
  checkManifestContinues,
  type LoadedManifest,
  loadManifest,
  manifestStamp,
  readOnManifest,
  stampOf,
} from '../manifest/manifest-reader.js';
import type { Version } from '../manifest/version.js';
import type { ArenaPool } from '../memtable/arena-pool.js';
import { LoggedMemtable } from '../memtable/logged-memtable.js';
import { arenaPoolFor, type Memtable } from '../memtable/memtable.js';
import type { OpenOptions, Options } from '../options.js';
import { TailedLog } from '../replay/tailed-log.js';
import { mayBeLost } from '../replay/value-probe.js';
import { expectedEnd, replaySegmentsSteps, type ReplayedSegment } from '../replay/wal-recovery.js';
import { prefixRulesFor } from '../sst/prefix-filters.js';
import { ScanPruning } from '../sst/scan-pruning.js';
import { tableCacheFor } from '../sst/table-cache.js';
import { Tree } from '../tree/tree.js';
import { ValueLogFile } from '../vlog/reader.js';
import { checkLeftOverLogs } from './left-over-logs.js';

/** Times a load is started over while the writer moves on. */
const ATTEMPTS_MAX = 20;

/**
 * With `keepsEmpty`, a WAL segment without entries gets a memtable too, which a reader of the change history needs.
 * @throws NokvError NOKV_NOT_FOUND, CorruptionError, FormatError, ChangedError, IoError
 */
export async function openReadOnlyCore(
  env: Env,
  workdir: string,
  options: Options,
  given: OpenOptions,
  keepsEmpty = false,
): Promise<Core> {
  const fs = new ReadOnlyFs(env.fs);
  const readEnv: Env = { ...env, fs };
  if (fs.stat(fs.join(workdir, CURRENT_NAME)) === undefined) throw notFound(fs, workdir);
  // Recycle the arenas of flushed memtables. Dropped ones would pile up, because the garbage collector does not account
  // for the size of shared buffers.
  const pool = arenaPoolFor(options, options.memtableCount, 'growing');
  const tailer = new WorkdirTailer(readEnv, fs, workdir, options, pool);
  tailer.keepsEmpty = keepsEmpty;
  return runOffThread(tailer.openSteps(given));
}

/** Returns the error for a workdir without CURRENT: either there is no database, or its CURRENT was lost. */
function notFound(fs: ReadOnlyFs, workdir: string): NokvError {
  const stat = fs.stat(workdir);
  if (stat?.isDirectory === false) return workdirIsFile(workdir);
  const lost = stat === undefined ? undefined : lostCurrent(fs, workdir);
  if (lost !== undefined) return lost;
  return new NokvError('NOKV_NOT_FOUND', 'Cannot open: there is no database', {
    details: { workdir },
    hint: `Check the path ${workdir}`,
  });
}

/** One version with its files open, before it is part of a database. */
interface Loaded {
  readonly manifest: LoadedManifest;
  /** The manifest's version, plus the value-log segments that only a WAL mentions. */
  readonly version: Version;
  /** Segments that were read as a whole, oldest first. */
  readonly replayed: readonly ReplayedSegment[];
  readonly newSegments: readonly ValueLogFile[];
  /** All logs of the version were read. */
  readonly isWhole: boolean;
}

class WorkdirTailer implements Tailer {
  keepsEmpty = false;
  readonly #env: Env;
  readonly #fs: ReadOnlyFs;
  readonly #reads: DiskReads;
  readonly #workdir: string;
  readonly #options: Options;
  readonly #pool: ArenaPool;
  /** Set by `open`. */
  #tree: Tree | undefined = undefined;
  #fixed: FixedManifest | undefined = undefined;
  /** The manifest as it was last read. */
  #manifest: LoadedManifest | undefined = undefined;
  #stamp = '';
  /** By segment number. */
  #logs = new Map<number, TailedLog>();
  #lastSeq = 0;
  /** The segment that `readTo` reads. It stays open until the next load. */
  #growing: { readonly log: number; readonly file: FsFile } | undefined = undefined;

  constructor(env: Env, fs: ReadOnlyFs, workdir: string, options: Options, pool: ArenaPool) {
    this.#env = env;
    this.#fs = fs;
    this.#reads = new DiskReads(env);
    this.#workdir = workdir;
    this.#options = options;
    this.#pool = pool;
  }

  openSteps(given: OpenOptions): SyncSteps<Core> {
    const [env, options, workdir] = [this.#env, this.#options, this.#workdir];
    return this.#loadSteps((loaded) => {
      const manifest = new FixedManifest(loaded.manifest, loaded.version);
      const blockCache = new BlockCache(options.cacheBytes, env.memory);
      const tableCache = tableCacheFor(env, workdir, options, given);
      const pruning = new ScanPruning(prefixRulesFor(options.prefixFilters));
      const parts = { env, workdir, manifest, blockCache, tableCache, pruning };
      const tree = new Tree({ ...parts, reads: this.#reads, isReadOnly: true });
      this.#tree = tree;
      this.#fixed = manifest;
      for (const segment of loaded.newSegments) tree.valueLog.add(segment);
      const report = reportOf(loaded.manifest, loaded.replayed, loaded.version);
      const { replayed } = loaded;
      const common = { env, workdir, options, lock: undefined, pool: this.#pool };
      const unloggedTables = [...loaded.manifest.unloggedTables.values()];
      const core = Core.readOnly(
        { ...common, tree, blockCache, tableCache, report, unloggedTables, tailer: this },
        replayed,
      );
      const memtables = new Map(core.sealed.map((memtable) => [memtable.logNumber, memtable]));
      this.#remember(loaded, (segment) => memtables.get(segment.fileNumber));
      this.#lastSeq = core.lastSeq;
      return core;
    });
  }

  refresh(mayStop: boolean): TailedState | undefined {
    if (this.#stampNow() === this.#stamp && !this.#haveLogsGrown()) return undefined;
    return runBlocking(this.#loadSteps((loaded) => this.#takeOver(loaded), mayStop));
  }

  get lastSeq(): number {
    return this.#lastSeq;
  }

  readTo(log: number, end: number, onKey: (hash: number) => void): boolean {
    const tailed = this.#logs.get(log);
    if (tailed === undefined) return false;
    if (this.#growing?.log !== log) {
      this.close();
      const path = this.#walPath(log);
      if (!this.#fs.pin(path)) return false;
      this.#growing = { log, file: this.#fs.open(path, 'read') };
    }
    if (!tailed.readTo(this.#growing.file, end, onKey)) return false;
    this.#lastSeq = Math.max(this.#lastSeq, tailed.maxSeq);
    return true;
  }

  hasLaterWriter(log: number): boolean {
    const { wals } = (this.#tree as Tree).current.version;
    if (!wals.has(log)) return true;
    // Each segment of a process names its predecessor, except the first one.
    let last = log;
    for (const wal of [...wals.values()].sort((a, b) => a.fileNumber - b.fileNumber)) {
      if (wal.previous === last) last = wal.fileNumber;
      else if (wal.fileNumber > last && this.#logs.get(wal.fileNumber)?.memtable) return true;
    }
    return false;
  }

  isOfThisBoot(log: number): boolean {
    return this.#logs.get(log)?.isOfThisBoot === true;
  }

  close(): void {
    this.#growing?.file.close();
    this.#growing = undefined;
  }

  /** Installs a later state; the memtables of segments that were not read as a whole stay. */
  #takeOver(loaded: Loaded): TailedState {
    const tree = this.#tree as Tree;
    const fixed = this.#fixed as FixedManifest;
    fixed.replace(loaded.manifest, loaded.version);
    tree.follow();
    for (const segment of loaded.newSegments) tree.valueLog.add(segment);
    this.#remember(loaded, (segment) =>
      segment.memtable === undefined ? undefined : this.#logged(segment, segment.memtable),
    );
    // Do not start from the previous lastSeq. If the database was replaced, its writes must not become visible before
    // they are fully loaded.
    this.#lastSeq = loaded.version.lastSeq;
    const sealed: LoggedMemtable[] = [];
    for (const [, log] of [...this.#logs].sort(([a], [b]) => a - b)) {
      this.#lastSeq = Math.max(this.#lastSeq, log.maxSeq);
      if (log.memtable !== undefined) sealed.push(log.memtable);
    }
    return { sealed, lastSeq: this.#lastSeq, isWhole: loaded.isWhole };
  }

  #remember(loaded: Loaded, memtableOf: (segment: ReplayedSegment) => LoggedMemtable | undefined): void {
    const { bootId } = this.#env.host;
    const logs = new Map<number, TailedLog>();
    for (const fileNumber of loaded.version.wals.keys()) {
      const segment = loaded.replayed.find((other) => other.fileNumber === fileNumber);
      const log =
        segment === undefined ? this.#logs.get(fileNumber) : new TailedLog(segment, memtableOf(segment), bootId);
      if (log !== undefined) logs.set(fileNumber, log);
    }
    this.#logs = logs;
    this.#stamp = loaded.isWhole ? stampOf(loaded.manifest) : '';
  }

  #logged(segment: ReplayedSegment, memtable: Memtable): LoggedMemtable {
    const { fileNumber, minValueLog } = segment;
    const logged = new LoggedMemtable(memtable, fileNumber, undefined, this.#pool, minValueLog, 0);
    logged.cursor = segment.bytes;
    logged.isSealed = true;
    return logged;
  }

  /** Retries until a load completes without the files changing under it. */
  *#loadSteps<T>(install: (loaded: Loaded) => T, mayStop = false): SyncSteps<T> {
    this.close();
    let failure: unknown;
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const before = this.#stampNow();
      try {
        return yield* this.#loadOnceSteps(install, mayStop);
      } catch (error) {
        if (!(error instanceof NokvError) || this.#stampNow() === before) throw error;
        failure = error;
      } finally {
        this.#fs.unpin();
      }
    }
    throw new ChangedError('files were replaced faster than they could be opened', {
      workdir: this.#workdir,
      last: isError(failure) ? failure.message : null,
    });
  }

  *#loadOnceSteps<T>(install: (loaded: Loaded) => T, mayStop: boolean): SyncSteps<T> {
    const manifest = this.#readManifest();
    if (manifest === undefined) throw notFound(this.#fs, this.#workdir);
    this.#checkFollows(manifest.version);
    const stale = this.#pinFiles(manifest.version);
    const pointedTo = this.#readOn(manifest.version, stale);
    const { replayed, isWhole } = yield* this.#replaySteps(manifest, stale, mayStop);
    for (const { valueLogs } of replayed) for (const one of valueLogs.keys()) pointedTo.add(one);
    const newSegments: ValueLogFile[] = [];
    try {
      this.#checkNothingIngested(manifest);
      this.#reportDoubts(manifest, replayed);
      const version = this.#withSegmentsOf(manifest, pointedTo);
      this.#checkFollows(version);
      this.#openSegments(manifest, version, newSegments);
      return install({ manifest, version, replayed, newSegments, isWhole });
    } catch (error) {
      for (const segment of newSegments) segment.file.close();
      this.#discard(replayed);
      // Some WALs may have been read further already. Clear the stamp so that the next refresh does not conclude that
      // nothing is new.
      this.#stamp = '';
      throw error;
    }
  }

  /**
   * Logs the ends of logs that an open for writing would set aside.
   * @throws ChangedError if a writer is at work, because values that it has moved meanwhile only seem to be lost
   */
  #reportDoubts(manifest: LoadedManifest, replayed: readonly ReplayedSegment[]): void {
    for (const { isInDoubt, path } of [manifest, ...replayed]) {
      if (!isInDoubt) continue;
      if (this.#stampNow() !== stampOf(manifest)) {
        throw new ChangedError('a log was read while its files changed', {
          workdir: this.#workdir,
        });
      }
      this.#env.log.write('warn', 'ignored the end of a log after a power loss or corruption', {
        file: path,
      });
    }
  }

  /** @throws ChangedError when tables were ingested since the manifest was read */
  #checkNothingIngested(manifest: LoadedManifest): void {
    if (this.#stampNow() === stampOf(manifest)) return;
    const now = this.#readManifest();
    const isSame = now?.fileNumber === manifest.fileNumber && now.header.chain === manifest.header.chain;
    if (isSame && now.ingests === manifest.ingests) return;
    throw new ChangedError('tables may have been ingested meanwhile', { workdir: this.#workdir });
  }

  /** @throws ChangedError if an open file has the same number as a different file of the new version */
  #checkFollows(version: Version): void {
    const file = this.#tree?.conflictWith(version);
    if (file === undefined) return;
    throw new ChangedError(
      'another database lies in the workdir, with files of the same numbers',
      { workdir: this.#workdir, file },
      { hint: 'Close this read-only database and open it again', retryable: false },
    );
  }

  #readManifest(): LoadedManifest | undefined {
    const before = this.#manifest;
    const readOn = before && readOnManifest(this.#fs, this.#workdir, before);
    this.#manifest = readOn ?? this.#loadManifest();
    return this.#manifest;
  }

  /**
   * Loads the manifest as strictly as a writer does, so that a truncated manifest is not mistaken for a valid shorter
   * one.
   */
  #loadManifest(): LoadedManifest | undefined {
    const load = (): LoadedManifest | undefined => loadManifest(this.#fs, this.#workdir, this.#env.host.bootId);
    const loaded = load();
    if (loaded !== undefined) checkLeftOverLogs(this.#env, this.#workdir, loaded, load);
    return loaded;
  }

  /** Opens every file that is not open yet; returns the segments of the log that have to be read. */
  #pinFiles(version: Version): Set<number> {
    const stale = new Set<number>();
    for (const fileNumber of version.wals.keys()) {
      const path = this.#walPath(fileNumber);
      this.#fs.pin(path);
      const known = this.#logs.get(fileNumber);
      const file = this.#fs.pinned(path);
      if (known === undefined || file === undefined || known.hasChanged(file) || !known.isIn(file)) {
        stale.add(fileNumber);
      }
    }
    const open = this.#tree?.current.version;
    const openTables = new Set(open?.levels.flat().map((meta) => meta.fileNumber));
    for (const { fileNumber } of version.levels.flat()) {
      if (!openTables.has(fileNumber)) this.#fs.pin(this.#fs.join(this.#workdir, tableName(fileNumber)));
    }
    for (const [fileNumber, { bucket }] of version.valueLog) {
      if (open?.valueLog.has(fileNumber) === true) continue;
      this.#fs.pin(segmentPath(this.#fs, this.#workdir, fileNumber, bucket));
    }
    return stale;
  }

  /**
   * Tails the stale WAL segments that allow it, and removes them from `stale`. Returns the value-log files that their
   * entries point to.
   */
  #readOn(version: Version, stale: Set<number>): Set<number> {
    const pointedTo = new Set<number>();
    const wals = [...version.wals.values()].sort((a, b) => a.fileNumber - b.fileNumber);
    wals.forEach((wal, i) => {
      const { fileNumber } = wal;
      const log = stale.has(fileNumber) ? this.#logs.get(fileNumber) : undefined;
      const expected = expectedEnd(version, wal, wals[i + 1]);
      if (log?.readOn(this.#fs, this.#walPath(fileNumber), expected) !== true) return;
      stale.delete(fileNumber);
      for (const one of log.valueLogs) pointedTo.add(one);
    });
    return pointedTo;
  }

  /** Reads the stale segments: always the newest ones, so that each still has its successor beside it. */
  *#replaySteps(
    manifest: LoadedManifest,
    stale: ReadonlySet<number>,
    mayStop: boolean,
  ): SyncSteps<{ replayed: ReplayedSegment[]; isWhole: boolean }> {
    const { version } = manifest;
    // The writer may have more memtables than this reader's options say, and a load can hold an old and a new arena for
    // each.
    this.#pool.keepUpTo(2 * version.wals.size);
    const oldest = Math.min(...stale);
    const wals = new Map([...version.wals].filter(([fileNumber]) => fileNumber >= oldest));
    const segmentsMax = mayStop ? Math.max(1, this.#room(wals.keys())) : wals.size;
    const replayed = yield* this.#replayFirstSteps(manifest, { ...version, wals }, segmentsMax);
    if (segmentsMax >= wals.size) return { replayed, isWhole: true };
    const lastSeq = replayed.reduce((max, { maxSeq }) => Math.max(max, maxSeq), 0);
    if (version.levels.flat().every(({ maxSeq }) => maxSeq <= lastSeq)) return { replayed, isWhole: false };
    this.#discard(replayed);
    return {
      replayed: yield* this.#replayFirstSteps(manifest, { ...version, wals }, wals.size),
      isWhole: true,
    };
  }

  #discard(replayed: readonly ReplayedSegment[]): void {
    for (const { memtable } of replayed) {
      if (memtable !== undefined) this.#pool.release(memtable.arena);
    }
  }

  /** The first logs of a version. */
  #replayFirstSteps(manifest: LoadedManifest, version: Version, segmentsMax: number): SyncSteps<ReplayedSegment[]> {
    return replaySegmentsSteps(this.#env, this.#workdir, version, {
      kind: this.#options.memtable,
      pool: this.#pool,
      checkHeader: (header) => checkManifestContinues(manifest, header),
      isGrowing: true,
      keepsEmpty: this.keepsEmpty,
      segmentsMax,
      latestVersion: () => this.#readManifest()?.version,
    });
  }

  /**
   * Returns how many of these WALs may be read within the memory limit. Every WAL that was read before is included, or
   * the visible state would move backwards.
   */
  #room(fileNumbers: Iterable<number>): number {
    let known = 0;
    for (const fileNumber of fileNumbers) if (this.#logs.has(fileNumber)) known++;
    // Allow as many memtables as the writer has.
    return Math.max(known + 1, this.#options.memtableCount - this.#pool.inspect().used);
  }

  /**
   * Adds the value-log segments that were created between reading the manifest and reading a WAL that points into them.
   * The manifest names them by now. @throws ChangedError if one of them has been removed again
   */
  #withSegmentsOf(manifest: LoadedManifest, pointedTo: ReadonlySet<number>): Version {
    const { version } = manifest;
    const unknown = new Set(pointedTo);
    for (const fileNumber of version.valueLog.keys()) unknown.delete(fileNumber);
    if (unknown.size === 0) return version;
    const later = this.#readManifest();
    const valueLog = new Map(version.valueLog);
    for (const fileNumber of unknown) {
      const state = later?.version.valueLog.get(fileNumber);
      if (state !== undefined) {
        valueLog.set(fileNumber, state);
      } else if (later === undefined || stampOf(later) !== stampOf(manifest)) {
        throw new ChangedError('a value-log segment came and went', { workdir: this.#workdir });
      }
      // Otherwise the manifest does not know the segment, and each read of such a value reports an error.
    }
    return { ...version, valueLog };
  }

  /**
   * Like an ordinary open, requires each segment to exist and each sealed one to be complete. Headers are verified at
   * the first read.
   */
  #openSegments(manifest: LoadedManifest, version: Version, opened: ValueLogFile[]): void {
    const open = this.#tree?.current.version.valueLog;
    for (const [fileNumber, { bucket, identity, sealedBytes }] of version.valueLog) {
      if (open?.has(fileNumber) === true) continue;
      const file = segmentPath(this.#fs, this.#workdir, fileNumber, bucket);
      const bytes = this.#fs.stat(file)?.bytes;
      if (bytes === undefined && manifest.crash !== 'process' && mayBeLost(version, fileNumber)) continue;
      if (bytes === undefined) throw new CorruptionError(FILE_MISSING, { file, offset: 0 });
      if (sealedBytes !== undefined && sealedBytes !== bytes) {
        const what = 'value-log segment has another length than it was sealed with';
        const offset = Math.min(bytes, sealedBytes);
        throw new CorruptionError(what, { file, offset, expected: sealedBytes, actual: bytes });
      }
      try {
        const fs = this.#reads.gate.over(this.#fs);
        opened.push(ValueLogFile.open(fs, file, { fileNumber, identity }));
      } catch (error) {
        if (error instanceof IoError && error.errno === 'ENOENT') {
          throw new CorruptionError(FILE_MISSING, { file, offset: 0 }, { cause: error });
        }
        if (!(error instanceof CorruptionError)) throw error;
      }
    }
  }

  #walPath(fileNumber: number): string {
    return this.#fs.join(this.#workdir, walName(fileNumber));
  }

  #haveLogsGrown(): boolean {
    for (const [fileNumber, log] of this.#logs) if (this.#hasGrown(log, this.#walPath(fileNumber))) return true;
    return false;
  }

  #hasGrown(log: TailedLog, path: string): boolean {
    if (!log.mayBeExtended) return !log.hasSize(this.#fs.stat(path)?.bytes);
    if (!this.#fs.pin(path)) return true;
    const file = this.#fs.open(path, 'read');
    try {
      return log.hasChanged(file);
    } finally {
      file.close();
    }
  }

  #stampNow(): string {
    return manifestStamp(this.#fs, this.#workdir);
  }
}
