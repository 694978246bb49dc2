/**
 * The resources of an open database: directory lock, tree, memtables, WAL segments and value log. `Core` creates, syncs
 * and closes them. It does not handle reads or writes.
 */

import type { DirectoryLock, Env } from '../../base/env.js';
import { hasCode, IoError, NokvError } from '../../base/errors.js';
import type { LogPosition } from '../../base/record-log/record-log.js';
import { runAll } from '../../base/run-all.js';
import type { BlockCache } from '../cache/block-cache.js';
import { ChangeHistory } from '../changes/change-history.js';
import type { LoadedRetention } from '../changes/retention-file.js';
import { walName } from '../files/file-names.js';
import { passLostFile } from '../files/lost-file.js';
import { HotKeys } from '../hot/hot-keys.js';
import type { UnloggedTable } from '../manifest/unlogged-tables.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import { ArenaPool } from '../memtable/arena-pool.js';
import { FIRST_RECORD_AT, LoggedMemtable } from '../memtable/logged-memtable.js';
import { indexBytesFor, Memtable } from '../memtable/memtable.js';
import { compressionOf, type Options } from '../options.js';
import { SnapshotRegistry } from '../read-state/snapshot.js';
import type { ReplayedSegment } from '../replay/wal-recovery.js';
import type { TableCache } from '../sst/table-cache.js';
import type { Tree } from '../tree/tree.js';
import { ActiveValueLog } from '../vlog/active-value-log.js';
import { VALUE_LOG_HEADER_BYTES } from '../vlog/format.js';
import type { ValueLogWriter } from '../vlog/writer.js';
import type { WalWriter } from '../wal/writer.js';
import type { FollowerStats } from './backup-log-stats.js';
import { FreshSegments } from './fresh-segments.js';
import type { MemberLink } from './member-link.js';
import { NextSegment } from './next-segment.js';
import { nothingWritten } from './nothing-written.js';
import type { RecoveryReport } from './recovery-report.js';

export interface CoreParts {
  readonly env: Env;
  readonly workdir: string;
  readonly options: Options;
  /** undefined when open read-only. */
  readonly lock: DirectoryLock | undefined;
  readonly pool: ArenaPool;
  readonly tree: Tree;
  readonly blockCache: BlockCache;
  readonly tableCache: TableCache;
  readonly report: RecoveryReport;
  /** Says where the retention settings in `options` come from. Undefined for a read-only database. */
  readonly retention?: LoadedRetention;
  /** The tables that have bypassed the WAL, according to the manifest. Undefined for a read-only database. */
  readonly unloggedTables?: readonly UnloggedTable[];
  /**
   * True if WAL segments may be extended. Release 0.10.0 cannot read those, so this is not set where one of
   * its members or stores may open the workdir.
   */
  readonly extendsLogs?: boolean;
  /** Set for a read-only database, which uses it to catch up with the process that writes. */
  readonly tailer?: Tailer;
}

/** What a read-only database sees after a refresh. */
export interface TailedState {
  /** All memtables, oldest first, including those that an earlier refresh returned. */
  readonly sealed: readonly LoggedMemtable[];
  readonly lastSeq: number;
  /**
   * False if the refresh stopped before the newest WAL segment to save memory. The next refresh continues from there.
   */
  readonly isWhole: boolean;
}

export interface Tailer {
  /**
   * Reads the writer's current state and installs it in the tree. Returns undefined if nothing has changed. The
   * memtables of the previous state stay in memory during the call, so with `mayStop` it stops when no further memtable
   * fits, but always advances by at least one WAL segment.
   * @throws CorruptionError, ChangedError, IoError. The previous state then stays in use.
   */
  refresh(mayStop: boolean): TailedState | undefined;
  /** The highest sequence number that has been read. */
  readonly lastSeq: number;
  /**
   * Reads the WAL segment `log` up to `end`, which must be the end of a record, and passes the result of
   * `Memtable.insert` for each new entry to `onKey`. The manifest must not have changed since the last `refresh`.
   * Returns false if only `refresh` can get there.
   * @throws CorruptionError, IoError
   */
  readTo(log: number, end: number, onKey: (hash: number) => void): boolean;
  /**
   * True if the last `refresh` has found writes of a process that opened the workdir after the one whose newest segment
   * was `log`.
   */
  hasLaterWriter(log: number): boolean;
  /** True if the segment is loaded, and was created since the machine has booted. */
  isOfThisBoot(log: number): boolean;
  close(): void;
}

export class Core {
  /**
   * True if all writes may use the reserve of disk space. A store must apply committed entries, and guards the reserve
   * itself.
   */
  mayUseReserve = false;
  /**
   * True if the workdir of a cluster store is read like an embedded database, which must then heed its locks and lost
   * ranges.
   */
  isStoreReader = false;
  /** The follower that writes the change log to a backup target, if there is one. It has no stats while it starts. */
  logFollower: { stats(): FollowerStats | undefined; stop(): Promise<void> } | undefined;
  /** Set before the database is built if it is a member of one that several processes share. */
  member: MemberLink | undefined = undefined;
  readonly env: Env;
  readonly workdir: string;
  readonly options: Options;
  readonly pool: ArenaPool;
  readonly tree: Tree;
  readonly blockCache: BlockCache;
  readonly tableCache: TableCache;
  readonly report: RecoveryReport;
  readonly tailer: Tailer | undefined;
  readonly hotKeys: HotKeys;
  readonly valueLog: ActiveValueLog;
  /** The recovered memtables, oldest first. They still have to be flushed. */
  readonly sealed: LoggedMemtable[];
  /** The memtable that the write queue starts with. After a flush, it is one that has not been flushed. */
  active: LoggedMemtable;
  /** The highest sequence number that recovery found. */
  readonly lastSeq: number;
  readonly snapshots = new SnapshotRegistry();
  /** The retained changes from which watchers can resume. */
  readonly history: ChangeHistory;
  /** Undefined for a read-only database. */
  readonly lock: DirectoryLock | undefined;
  /** Segments that may hold records that are not durable, oldest first; the last one is active. */
  readonly #unsyncedLogs: WalWriter[] = [];
  readonly #nextSegment: NextSegment;
  /** Seal records of durable segments that have not been written to the manifest yet. */
  readonly #seals: SealEdit[] = [];
  #segmentsDeleted = 0;
  /** Resolves when all calls of `#dropEmpty` have ended. */
  #dropping: Promise<void> | undefined = undefined;

  private constructor(parts: CoreParts, replayed: readonly ReplayedSegment[], first?: NextSegment) {
    this.env = parts.env;
    this.workdir = parts.workdir;
    this.options = parts.options;
    this.pool = parts.pool;
    this.tree = parts.tree;
    this.blockCache = parts.blockCache;
    this.tableCache = parts.tableCache;
    this.report = parts.report;
    this.tailer = parts.tailer;
    this.hotKeys = new HotKeys(parts.env.clock, parts.options);
    this.lock = parts.lock;
    this.#nextSegment = first ?? new NextSegment(parts.env, parts.tree);
    const fresh = new FreshSegments(parts.env, parts.tree, compressionOf(parts.options));
    this.valueLog = new ActiveValueLog(
      {
        createSegment: () => fresh.create(),
        registerSteps: (writer) => fresh.registerSteps(writer),
        onDurable: (writer) => this.#noteSealed(writer),
      },
      parts.options.valueLogFileBytes,
    );
    this.sealed = replayed.flatMap((segment) => this.#sealedFrom(segment));
    this.lastSeq = replayed.reduce(
      (max, segment) => Math.max(max, segment.maxSeq),
      parts.tree.manifest.version.lastSeq,
    );
    this.active = first === undefined ? this.#emptyMemtable() : this.#firstMemtable();
    this.history = new ChangeHistory({
      ...parts,
      identity: parts.tree.manifest.identity,
      isFrozen: () => {
        parts.tree.checkManifest();
        return parts.tree.loss !== undefined;
      },
      logs: () => parts.tree.manifest.version,
    });
  }

  /** Takes over the replayed segments of a read-only database. */
  static readOnly(parts: CoreParts, replayed: readonly ReplayedSegment[]): Core {
    const core = new Core(parts, replayed);
    core.history.begin(replayed, core.lastSeq, core.active.logNumber);
    return core;
  }

  /** Takes over the replayed segments and starts a fresh log. @throws IoError */
  static async open(parts: CoreParts, replayed: readonly ReplayedSegment[]): Promise<Core> {
    const next = new NextSegment(
      parts.env,
      parts.tree,
      parts.extendsLogs === true ? parts.options.memtableBytes : undefined,
    );
    let core: Core | undefined;
    try {
      // The manifest is still spent if the disk was too full for a new one.
      const hasRoom = !parts.tree.manifest.isSpent && (await isPrepared(next));
      core = new Core(parts, replayed, hasRoom ? next : undefined);
      await parts.tree.syncNames();
      core.history.begin(replayed, core.lastSeq, core.active.logNumber);
      await core.history.open();
      return core;
    } catch (error) {
      await next.close();
      core?.active.wal?.close();
      throw error;
    }
  }

  get segmentsDeleted(): number {
    return this.#segmentsDeleted;
  }

  /**
   * Creates a memtable with a new WAL segment that follows the segment of `previous`. The empty segment is durable when
   * this returns, which blocks the thread unless `untilNextLog` has allowed the call. Recovery relies on that: if a
   * segment that the manifest names is missing, a power loss cannot explain it. It must have been flushed and deleted,
   * and the manifest must have lost its tail.
   *
   * The caller must sync the edit that names the segment before it writes the first record. Otherwise a power loss
   * could keep the records but lose the edit. @throws IoError
   */
  createMemtable(bytes: number, entries: number, previous: LoggedMemtable | undefined): LoggedMemtable {
    const { env, options, pool } = this;
    // Allocate first, because allocation can fail. Once the manifest names the new segment, the previous one must take
    // no more writes.
    const arena = pool.acquire(FIRST_RECORD_AT + bytes, indexBytesFor(options.memtable, entries));
    let wal: WalWriter;
    try {
      wal = this.#createLog(previous);
    } catch (error) {
      pool.release(arena);
      throw nothingWritten(error);
    }
    this.#unsyncedLogs.push(wal);
    // A full segment takes no value of the new memtable, which therefore must not keep it from being collected.
    this.valueLog.maybeRotate();
    const memtable = Memtable.create(options.memtable, arena, env.random);
    return new LoggedMemtable(memtable, wal.fileNumber, wal, pool, this.#minValueLog(), options.valueLogFileBytes);
  }

  #createLog(previous: LoggedMemtable | undefined): WalWriter {
    const { env, tree } = this;
    // Check this first, or each rejected write would leave a file behind.
    tree.mustTakeEdits();
    if (tree.manifest.isSpent) tree.renewal.syncBlocking();
    const wal = this.#nextSegment.take();
    try {
      tree.note(addWalEdit(env, wal.fileNumber, previous?.wal));
    } catch (error) {
      wal.close();
      const { failure } = tree.manifest;
      if (failure === undefined) tree.abandon([wal.path]);
      // The edit may or may not be durable. If it is, recovery needs the new segment and expects the previous one to
      // end here.
      else previous?.wal?.latch(failure);
      throw error;
    }
    return wal;
  }

  /** Starts to prepare the segment of the next memtable in the background, unless that has begun already. */
  prepareNextLog(): void {
    this.#nextSegment.prepare();
  }

  /** @see NextSegment.untilReady @throws ReadOnlyError if the manifest has failed */
  untilNextLog(): Promise<void> | undefined {
    this.tree.mustTakeEdits();
    return this.tree.manifest.isSpent ? this.tree.renewal.sync() : this.#nextSegment.untilReady();
  }

  /** Makes the next memtable create its own segment, because the prepared file may have been deleted. */
  discardNextLog(): void {
    this.#nextSegment.discard();
  }

  /**
   * Creates the first active memtable. On a full disk it returns a placeholder without room, so that the database still
   * opens. Each write then tries to create a real memtable, and fails while there is no space.
   */
  #firstMemtable(): LoggedMemtable {
    try {
      return this.createMemtable(0, 0, undefined);
    } catch (error) {
      if (!hasCode(error, 'NOKV_NO_SPACE') || this.tree.manifest.failure !== undefined) throw error;
      return this.#emptyMemtable();
    }
  }

  /** Returns the current end position of each WAL segment that may hold unsynced records. */
  #logMarks(): LogPosition[] {
    return this.#unsyncedLogs.map((wal) => wal.position);
  }

  /**
   * Syncs all records that have been written so far, and the values that they point to. The value log and the active
   * segment are synced side by side, but the records are declared synced only after both syncs have ended.
   * @throws IoError, ReadOnlyError
   */
  async syncLogs(): Promise<void> {
    // Records written from here on may point to values that this sync of the value log does not reach.
    const marks = this.#logMarks();
    const hasValues = !this.valueLog.isSynced;
    const values = this.valueLog.sync();
    await (hasValues ? Promise.all([values, this.#unsyncedLogs.at(-1)?.syncAhead()]) : values);
    await this.#syncUpTo(marks, !hasValues);
  }

  /**
   * Syncs the WAL up to `marks`, oldest segment first, along with the manifest edits that name WAL and value-log
   * segments. The caller takes the marks before it syncs the value log. A record after a mark may point to an unsynced
   * value, and must then not be reported as synced. `mayPass` allows the sync to include other such records. It is
   * false after a sync ahead, which has reached only the marks, so that they would cost a second sync.
   * @throws IoError, ReadOnlyError
   */
  async #syncUpTo(marks: readonly LogPosition[], mayPass: boolean): Promise<void> {
    // Sync the manifest first. After the WAL sync, new records may declare the records before the marks durable, and
    // the value-log segments that those point to must be in the manifest by then.
    await this.tree.syncNames();
    // If no record after the marks depends on an unsynced value or manifest edit, include those records too and save
    // them a sync.
    const all = mayPass && this.valueLog.isSynced && this.tree.hasSyncedNames ? this.#logMarks() : marks;
    for (const wal of [...this.#unsyncedLogs]) {
      const mark = all.find(({ fileNumber }) => fileNumber === wal.fileNumber);
      // The segment was flushed while an older one was being synced. Its entries are durable in a table, and its file
      // is closed.
      if (mark === undefined || !this.#unsyncedLogs.includes(wal)) continue;
      if (wal !== this.#unsyncedLogs.at(-1)) wal.trim();
      await wal.sync(mark);
      // A segment that was active when its sync began may have received more records, and been sealed, in the meantime.
      if (wal === this.#unsyncedLogs.at(-1) || !wal.canSeal) continue;
      this.#forgetUnsynced(wal);
      if (this.tree.manifest.version.wals.has(wal.fileNumber)) {
        this.#noteSeal({ sealWal: wal.seal(), sealValueLog: undefined });
      }
      wal.close();
    }
    // Sync the seal records that the loop wrote.
    await this.tree.syncNames();
  }

  /** Like `syncLogs` for all records, on this thread. It seals no segment. @throws IoError, ReadOnlyError */
  syncLogsBlocking(): void {
    this.tree.names.syncBlocking();
    for (const wal of this.#unsyncedLogs) wal.syncBlocking();
  }

  /**
   * Records the final length of a durable segment in the manifest. Recovery can work without this record, so a full
   * disk does not fail the write: a seal that cannot be written now is retried with the next one.
   * @throws ReadOnlyError if the manifest has failed permanently
   */
  #noteSeal(seal: SealEdit): void {
    this.#seals.push(seal);
    const { version } = this.tree.manifest;
    const timeMs = this.env.clock.nowMs();
    try {
      for (let next = this.#seals[0]; next !== undefined; next = this.#seals[0]) {
        const { sealWal, sealValueLog } = next;
        const isThere =
          sealWal === undefined ? version.valueLog.has(sealValueLog.fileNumber) : version.wals.has(sealWal.fileNumber);
        if (sealWal !== undefined && isThere) this.tree.note({ timeMs, reason: 'log', sealWal: [sealWal] });
        if (sealValueLog !== undefined && isThere) {
          this.tree.note({ timeMs, reason: 'value log', sealValueLog: [sealValueLog] });
        }
        this.#seals.shift();
      }
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
      this.env.log.write('warn', 'failed to record a segment seal; will retry', {
        message: error.message,
      });
    }
  }

  /**
   * Drops the references to a flushed memtable, which would keep its arena from being freed. `active` is the current
   * memtable.
   */
  forget(flushed: LoggedMemtable, active: LoggedMemtable | undefined): void {
    if (active !== undefined) this.active = active;
    if (this.sealed[0] === flushed) this.sealed.shift();
  }

  /** Deletes the WAL segment of a memtable that has been flushed to a durable table. */
  removeLog(memtable: LoggedMemtable): void {
    if (memtable.wal !== undefined) {
      this.#forgetUnsynced(memtable.wal);
      memtable.wal.close();
    }
    this.tree.remover.remove(this.env.fs.join(this.workdir, walName(memtable.logNumber)));
    this.#segmentsDeleted++;
  }

  /**
   * True if the workdir of a writable database has been deleted, moved or replaced since it was locked. @throws IoError
   */
  get isDisplaced(): boolean {
    return this.lock?.isDisplaced?.() === true;
  }

  /** Syncs everything, records a clean shutdown, closes all files and releases the lock. */
  async close(lastSeq: number): Promise<void> {
    const isWriter = this.lock !== undefined;
    // Every step runs even if an earlier one fails, so the worker threads always end. The lock is released last.
    await runAll('Cannot close cleanly: see errors', [
      () => this.history.close(),
      () => this.tailer?.close(),
      () => this.#nextSegment.close(),
      () => this.tree.manifest.rewritten,
      () => (isWriter ? this.#closeClean(lastSeq).catch(passLostFile) : undefined),
      () => this.#dropping,
      () => {
        for (const wal of this.#unsyncedLogs) wal.close();
      },
      () => {
        this.valueLog.close();
      },
      () => {
        this.tree.close();
      },
      () => this.tree.remover.drained(),
      () => {
        this.tree.manifest.close();
      },
      () => this.env.executor.close(),
      () => this.lock?.release(),
    ]);
    this.pool.clear();
  }

  /** Keeps the last WAL segment even if it is empty, because its header lets recovery detect a truncated manifest. */
  async #closeClean(lastSeq: number): Promise<void> {
    this.valueLog.flush();
    this.valueLog.seal();
    for (const wal of this.#unsyncedLogs) wal.trim();
    const marks = this.#logMarks();
    await this.valueLog.sync();
    if (this.#dropping !== undefined) await this.#dropping;
    await this.#syncUpTo(marks, true);
    await this.tree.remover.sync();
    // The next open seals a segment that could not be trimmed.
    const seals = this.#unsyncedLogs.filter((wal) => wal.canSeal).map((wal) => wal.seal());
    try {
      await this.tree.apply({
        timeMs: this.env.clock.nowMs(),
        reason: 'close',
        lastSeq,
        sealWal: seals,
        cleanClose: true,
      });
    } catch (error) {
      // All data is durable without this edit. The next open only has to run the checks of a crash recovery.
      if (!hasCode(error, 'NOKV_NO_SPACE') || this.tree.manifest.failure !== undefined) throw error;
      this.env.log.write('warn', 'clean shutdown not recorded: disk is full', {
        workdir: this.workdir,
      });
    }
  }

  #sealedFrom(segment: ReplayedSegment): LoggedMemtable[] {
    if (segment.memtable === undefined) return [];
    const minValueLog = Number.isFinite(segment.minValueLog) ? segment.minValueLog : this.tree.nextFileNumber();
    const memtable = new LoggedMemtable(segment.memtable, segment.fileNumber, undefined, this.pool, minValueLog, 0);
    memtable.cursor = segment.bytes;
    memtable.isSealed = true;
    return [memtable];
  }

  /** Returns a placeholder memtable that has no WAL segment and no room for writes. */
  #emptyMemtable(): LoggedMemtable {
    const { memtable: kind } = this.options;
    const pool = new ArenaPool(FIRST_RECORD_AT, indexBytesFor(kind, 0), 0);
    const memtable = Memtable.create(kind, pool.acquire(), this.env.random);
    return new LoggedMemtable(memtable, 0, undefined, pool, 0, 0);
  }

  /** Lowest value-log file that a pointer written from now on can name. */
  #minValueLog(): number {
    return this.valueLog.activeNumber ?? this.tree.manifest.version.nextFileNumber;
  }

  #forgetUnsynced(wal: WalWriter): void {
    const at = this.#unsyncedLogs.indexOf(wal);
    if (at >= 0) this.#unsyncedLogs.splice(at, 1);
  }

  /**
   * Called when a sealed value-log segment is durable. Records its length in the manifest if the file has the expected
   * length.
   */
  #noteSealed(writer: ValueLogWriter): void {
    const { fileNumber } = writer.header;
    const bytes = writer.flushedBytes;
    // The file is longer if a failed write group could not be truncated away. The next open then accepts the length
    // that it finds.
    const hasLength = writer.file.size() === bytes;
    writer.close();
    if (!hasLength) return;
    const seal = { sealWal: undefined, sealValueLog: { fileNumber, bytes } };
    if (writer.isSpent && bytes === VALUE_LOG_HEADER_BYTES) {
      this.#dropping = this.#dropEmpty(fileNumber, seal, this.#dropping);
    } else {
      this.#noteSeal(seal);
    }
  }

  /**
   * Removes a segment whose first write has failed. Garbage collection would wait for a flush, which failing writes
   * never cause.
   */
  async #dropEmpty(fileNumber: number, seal: SealEdit, earlier?: Promise<void>): Promise<void> {
    try {
      await this.tree.removeSegments('value log', () =>
        this.tree.manifest.version.valueLog.has(fileNumber) ? [fileNumber] : [],
      );
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      this.#seals.push(seal);
    }
    await earlier;
  }
}

/** Resolves to false if the disk is too full for the first WAL segment. @throws IoError */
async function isPrepared(segment: NextSegment): Promise<boolean> {
  try {
    await segment.untilReady();
    return true;
  } catch (error) {
    if (hasCode(error, 'NOKV_NO_SPACE')) return false;
    throw nothingWritten(error);
  }
}

/** Seals either a WAL segment or a value-log segment. */
type SealEdit =
  | { readonly sealWal: LogPosition; readonly sealValueLog: undefined }
  | {
      readonly sealWal: undefined;
      readonly sealValueLog: { readonly fileNumber: number; readonly bytes: number };
    };

function addWalEdit(env: Env, fileNumber: number, previous: WalWriter | undefined): VersionEdit {
  return {
    timeMs: env.clock.nowMs(),
    reason: 'log',
    addWal: [
      {
        fileNumber,
        previous: previous?.fileNumber ?? 0,
        previousBytes: previous?.bytes ?? 0,
        previousChain: previous?.chain ?? 0,
        isSynced: true,
        bootId: env.host.bootId,
      },
    ],
  };
}
