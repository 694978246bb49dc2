/**
 * The LSM tree: the manifest, the open tables and value-log segments, and the current version. Every change is one
 * version edit, which is written, synced and then installed. An obsolete file is deleted only after that, and only once
 * the last reader of an older version has finished.
 */

import { assert } from '../../base/assert.js';
import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, IoError, NokvError } from '../../base/errors.js';
import type { Syncable } from '../../base/files/sync-steps.js';
import { FILE_NUMBER_MAX } from '../../base/limits.js';
import { FORMAT_VERSION } from '../../base/record-log/format-version.js';
import { DiskReads } from '../async/disk-reads.js';
import type { BlockCache } from '../cache/block-cache.js';
import { segmentPath, tableName, valueLogName } from '../files/file-names.js';
import { FileRemover } from '../files/file-remover.js';
import type { FrugalFs } from '../files/frugal-fs.js';
import { refusalAfter } from '../files/lost-file.js';
import { readBack } from '../files/new-files.js';
import { type Manifest, manifestInit } from '../manifest/manifest-log.js';
import type { AddValueLog, VersionEdit } from '../manifest/version-edit.js';
import type { Version } from '../manifest/version.js';
import type { ScanPruning } from '../sst/scan-pruning.js';
import type { TableCache } from '../sst/table-cache.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { ValueLogFile, ValueLogReader } from '../vlog/reader.js';
import { LevelTraffic } from './level-traffic.js';
import { OpenTable, TreeVersion } from './tree-version.js';

export interface TreeParts {
  readonly env: Env;
  /** Limits how many file descriptors the readers of tables and segments hold. By default, every file stays open. */
  readonly frugal?: FrugalFs | undefined;
  /** Given by a caller that opens value-log segments itself, through the same gate. */
  readonly reads?: DiskReads;
  readonly workdir: string;
  readonly manifest: Manifest;
  readonly blockCache: BlockCache;
  readonly tableCache: TableCache;
  /** Another process owns the files: none is ever removed. Default false. */
  readonly isReadOnly?: boolean;
  /** Decides which tables a bounded cursor can skip, and counts them. The default has no prefix filters. */
  readonly pruning?: ScanPruning;
}

export class Tree {
  readonly valueLog: ValueLogReader;
  /** Makes the reads of tables and value-log segments asynchronous on request. */
  readonly reads: DiskReads;
  readonly manifest: Manifest;
  #current: TreeVersion;
  readonly #parts: TreeParts;
  readonly #readFiles: Pick<Fs, 'open'>;
  readonly #tables = new Map<number, OpenTable>();
  /** The value-log segments of all live tree versions, each with the number of versions that reference it. */
  readonly #segments = new Map<number, { references: number; path: string; identity: string }>();
  readonly workdir: string;
  /** Called after every change of `current`. */
  onChange: () => void = () => undefined;
  /** Calls `freeze` if the manifest or CURRENT was deleted or replaced (write/workdir-guard.ts). */
  checkManifest: () => void = () => undefined;
  /** The number of versions that have not been released. */
  #versions = 0;
  #loss: IoError | undefined = undefined;
  /** The lowest file number that this process has not allocated. */
  #nextFileNumber = 1;
  /** Edits appended, and how many of them the current version includes. */
  #appended = 0;
  #installed = 0;
  /** An edit that could not be written because the disk was full. It is written before any later edit. */
  #owed: VersionEdit | undefined = undefined;
  /** The value of `manifest.edits` after the last edit that added or sealed a segment. */
  #namedEdits = 0;
  /** `syncNames` as a step. */
  readonly names: Syncable = {
    sync: () => this.syncNames(),
    syncBlocking: () => {
      if (!this.hasSyncedNames) this.manifest.syncBlocking();
    },
  };
  /** Replaces a spent manifest (manifest-log.ts). A caller of `note` does this first. @throws IoError, ReadOnlyError */
  readonly renewal: Syncable = {
    sync: async () => {
      while (this.manifest.isSpent) await (this.manifest.rewritten ?? this.#renew());
    },
    syncBlocking: () => {
      while (this.manifest.isSpent) {
        if (this.manifest.rewritten === undefined) this.#renew().catch(() => undefined);
        if (this.manifest.rewritten !== undefined) this.manifest.finishRewrite();
        // The rewrite has failed before its first sync, so the append reports why the file is spent.
        else return;
      }
    },
  };
  /** The format version that the workdir had when it was opened. */
  readonly formatAtOpen: number;
  readonly remover: FileRemover;
  /** The bytes that installed edits have moved into and out of each level. */
  readonly traffic: LevelTraffic;

  /** Opens every table of the manifest's version. @throws CorruptionError naming a missing or corrupt file */
  constructor(parts: TreeParts) {
    this.#parts = parts;
    const { env, frugal } = parts;
    this.reads = parts.reads ?? new DiskReads(env);
    const { gate } = this.reads;
    this.#readFiles = gate.over(frugal === undefined ? env.fs : { open: (path) => frugal.lend(path) });
    this.workdir = parts.workdir;
    this.manifest = parts.manifest;
    this.formatAtOpen = parts.manifest.formatVersion;
    this.remover = new FileRemover(parts.env.fs, parts.env.log);
    this.traffic = new LevelTraffic(parts.env.clock.monotonicMs());
    // The header of a segment cannot be fetched asynchronously, because the file is closed again if its read throws.
    this.valueLog = new ValueLogReader(
      (number) => gate.blocking(() => this.#openSegment(number)),
      parts.blockCache.rows,
    );
    const version = parts.manifest.version;
    this.#openTables(version);
    this.#current = this.#makeVersion(version);
  }

  get current(): TreeVersion {
    return this.#current;
  }

  /** True if a reader still holds an earlier version, and so keeps its files on the disk. */
  get hasOlderVersions(): boolean {
    return this.#versions > 1;
  }

  /** The failure that has frozen the tree. */
  get loss(): IoError | undefined {
    return this.#loss;
  }

  /** Stops all edits and deletions for good, because the files in the workdir may no longer be those of this tree. */
  freeze(loss: IoError): void {
    this.#loss = loss;
    this.manifest.fail(loss);
    this.remover.isStopped = true;
  }

  tablePath(fileNumber: number): string {
    return this.#parts.env.fs.join(this.#parts.workdir, tableName(fileNumber));
  }

  segmentPath(fileNumber: number, bucket: number): string {
    return segmentPath(this.#parts.env.fs, this.workdir, fileNumber, bucket);
  }

  /** Takes the next file number; it is never used again, also after a crash. */
  nextFileNumber(): number {
    return this.reserveFileNumbers(1);
  }

  /** The first of `count` consecutive file numbers. */
  reserveFileNumbers(count: number): number {
    const first = Math.max(this.#nextFileNumber, this.manifest.version.nextFileNumber);
    if (first + count > FILE_NUMBER_MAX) {
      throw new NokvError('NOKV_INVALID', 'Cannot create a file: file numbers are used up');
    }
    this.#nextFileNumber = first + count;
    return first;
  }

  /**
   * Makes an edit durable and installs it. If it fails, either nothing has changed, or the sync failed and the manifest
   * accepts no further edits. @throws IoError, which is retryable if a new table cannot be read back
   */
  async apply(edit: VersionEdit): Promise<void> {
    let version: Version;
    let order: number;
    if (this.manifest.isSpent) await this.renewal.sync();
    this.checkManifest();
    try {
      for (const { meta } of edit.addTables ?? []) {
        if (this.#tables.has(meta.fileNumber)) continue;
        readBack(this.tablePath(meta.fileNumber), () => this.#openTable(meta));
      }
      this.#payOwed();
      version = this.manifest.append(edit);
      order = ++this.#appended;
      await this.manifest.sync();
    } catch (error) {
      this.#forgetUnused(edit);
      throw this.manifest.failure === undefined ? await this.manifest.syncCut(error) : error;
    }
    this.#countTraffic(edit);
    this.#install(version, order);
    // A rewritten manifest would contain the state after this edit, but would lose its clean-shutdown mark.
    if (edit.cleanClose !== true) void this.#maybeRewrite();
  }

  /**
   * Applies the edit of a recovery. A manifest that replaces a spent one has the present boot id. It must therefore
   * include the edit in its snapshot, or a crash could leave it in force without the repairs that a power loss
   * explains. @throws the errors of `apply`
   */
  async applyRecovery(edit: VersionEdit): Promise<void> {
    if (!this.manifest.isSpent) return this.apply(edit);
    this.owe(edit);
    await this.renewal.sync();
    this.#install(this.manifest.version, ++this.#appended);
  }

  /**
   * Removes the value-log segments that `choose` returns after any wait, and resolves to their number. @throws the
   * errors of `apply`
   */
  async removeSegments(reason: string, choose: () => number[]): Promise<number> {
    while (this.manifest.isSpent && choose().length > 0) await this.renewal.sync();
    const removeValueLog = choose();
    if (removeValueLog.length > 0) await this.apply({ timeMs: this.#parts.env.clock.nowMs(), reason, removeValueLog });
    return removeValueLog.length;
  }

  /** The format version of the workdir. It is FORMAT_VERSION before any write is accepted. */
  get formatVersion(): number {
    return this.manifest.formatVersion;
  }

  /** Raises the format if a full disk has kept the open from doing so. @throws (rejects) IoError, ReadOnlyError */
  async upgradeFormat(): Promise<void> {
    if (this.formatVersion < FORMAT_VERSION) await this.renewal.sync();
  }

  /** Replaces a corrupt manifest or CURRENT by new files, written from memory. @throws IoError, ReadOnlyError */
  async rewriteManifest(): Promise<void> {
    while (this.manifest.rewritten !== undefined) await this.manifest.rewritten;
    await this.#rewrite();
  }

  /**
   * Defers an edit until the next edit is written, because the disk is full. The files that it replaces stay until
   * then.
   */
  owe(edit: VersionEdit): void {
    assert(this.#owed === undefined, 'tree: one edit is owed at most');
    if (this.manifest.isSpent) this.manifest.includeInRewrite(edit);
    else this.#owed = edit;
    // A new file, which may be a manifest, must not take the number of an orphan.
    this.#nextFileNumber = Math.max(this.#nextFileNumber, edit.nextFileNumber ?? 0);
  }

  #payOwed(): void {
    if (this.#owed === undefined) return;
    this.manifest.append(this.#owed);
    this.#appended++;
    this.#owed = undefined;
  }

  /** Returns the reader of an open table. */
  readerOf(fileNumber: number): TableReader | undefined {
    return this.#tables.get(fileNumber)?.reader;
  }

  /**
   * Loads the garbage forecasts of the wanted tables from their properties, once for each table. A corrupt table is
   * skipped.
   */
  readForecasts(isWanted: (meta: TableMeta) => boolean = () => true): void {
    for (const table of this.#current.tables()) {
      const { meta, reader } = table;
      if (table.isForecastRead || !isWanted(meta)) continue;
      table.isForecastRead = true;
      try {
        const { forecast } = reader.properties().meta;
        if (forecast !== undefined) Object.assign(meta, { forecast });
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
      }
    }
  }

  /**
   * Leaves `count` file descriptors to other threads by keeping that many fewer files open. Each call replaces the
   * previous count.
   */
  setDescriptorsAside(count: number): void {
    this.#parts.frugal?.setAside(count);
  }

  /** Runs a job in another thread, which may need the descriptors of files that are open here. */
  runJob<T>(run: () => Promise<T>): Promise<T> {
    const { frugal } = this.#parts;
    return frugal === undefined ? run() : frugal.runJob(run);
  }

  /**
   * Checks that the manifest still accepts edits. Callers use it around writing the files for an edit. @throws
   * ReadOnlyError
   */
  mustTakeEdits(): void {
    this.checkManifest();
    const cause = this.manifest.failure;
    if (cause === undefined) return;
    throw refusalAfter(cause, 'Cannot change the tree: the manifest can not be written');
  }

  /**
   * Deletes the files that were written for a failed edit; a retried job writes new ones. If the manifest has failed
   * permanently, the edit may or may not be durable, so the files stay and the next open decides whether they are
   * orphans.
   */
  abandon(paths: readonly string[]): void {
    const remove = (): void => {
      if (this.manifest.failure === undefined) for (const path of paths) this.remover.remove(path);
    };
    // Until the truncation of the failed edit is durable, a power loss can bring the edit back.
    if (this.manifest.hasSynced(0)) remove();
    else this.remover.include(this.manifest.syncCut(undefined).then(remove));
  }

  /**
   * Deletes any tables under the file numbers reserved for a failed job. Its thread may have died before it could clean
   * up.
   */
  abandonTables(first: number, count: number): void {
    for (let fileNumber = first; fileNumber < first + count; fileNumber++) this.abandonFile(this.tablePath(fileNumber));
  }

  abandonFile(path: string): void {
    if (this.#parts.env.fs.stat(path) !== undefined) this.remover.remove(path);
  }

  /** Must run before the edit is installed, because installing closes the removed tables. */
  #countTraffic({ addTables = [], removeTables = [] }: VersionEdit): void {
    const nowMs = this.#parts.env.clock.monotonicMs();
    for (const { level, meta } of addTables) this.traffic.added(level, meta.bytes, nowMs);
    for (const { level, fileNumber } of removeTables) {
      this.traffic.removed(level, this.#tables.get(fileNumber)?.meta.bytes ?? 0, nowMs);
    }
  }

  /**
   * Appends an edit that changes no table and need not be durable yet. It is installed with the next `apply`.
   * Installing it at once would also install an earlier edit that is still waiting for its sync.
   * @throws IoError
   */
  note(edit: VersionEdit): void {
    this.#payOwed();
    this.manifest.append(edit);
    this.#appended++;
    if (!edit.addWal && !edit.addValueLog && !edit.sealWal) return;
    this.#namedEdits = this.manifest.edits;
  }

  /**
   * Syncs the manifest edits that add or seal segments. Without them, recovery would mistake a durable segment for an
   * orphan, or corruption at its end for a torn write. It must run before the first acknowledgement that depends on
   * such an edit.
   * @throws IoError, ReadOnlyError
   */
  async syncNames(): Promise<void> {
    if (!this.hasSyncedNames) await this.manifest.sync();
  }

  /** True if all edits that `syncNames` covers are already durable. */
  get hasSyncedNames(): boolean {
    return this.manifest.hasSynced(this.#namedEdits);
  }

  /**
   * Installs the version of the read-only manifest after the writing process has advanced it.
   * @throws CorruptionError naming a missing or corrupt file. The tree is unchanged then.
   */
  follow(): void {
    const { version } = this.manifest;
    this.#openTables(version);
    const previous = this.#current;
    this.#current = this.#makeVersion(version, previous);
    this.onChange();
    previous.release();
  }

  /**
   * Looks for a file of `version` that has the number of an open file but a different identity, and returns its path.
   * Such a file proves that `version` is not a later version of this tree.
   */
  conflictWith(version: Version): string | undefined {
    for (const { fileNumber, identity } of version.levels.flat()) {
      const open = this.#tables.get(fileNumber);
      if (open !== undefined && open.meta.identity !== identity) return this.tablePath(fileNumber);
    }
    for (const [fileNumber, { identity }] of version.valueLog) {
      const open = this.#segments.get(fileNumber);
      if (open !== undefined && open.identity !== identity) return open.path;
    }
    return undefined;
  }

  /**
   * Registers a new value-log segment, which becomes durable with the next `apply`. The segment joins the current
   * version at once, because a reader that holds this version may also hold memtables that point into the segment.
   * @throws IoError
   */
  addSegment(added: AddValueLog): void {
    const edit = {
      timeMs: this.#parts.env.clock.nowMs(),
      reason: 'value log',
      addValueLog: [added],
    };
    this.note(edit);
    const state = this.manifest.version.valueLog.get(added.fileNumber);
    assert(state !== undefined, 'tree: an added segment is in the version');
    const previous = this.#current;
    const valueLog = new Map(previous.version.valueLog).set(added.fileNumber, state);
    this.#current = this.#makeVersion({ ...previous.version, valueLog }, previous);
    this.onChange();
    previous.release();
  }

  close(): void {
    this.#current.release();
    for (const table of this.#tables.values()) table.reader.close();
    this.#tables.clear();
    this.valueLog.close();
  }

  /** Runs in the background. `manifest.rewritten` tells when it has ended. */
  async #maybeRewrite(): Promise<void> {
    const { manifest } = this;
    if (!manifest.isRewriteDue || manifest.failure !== undefined) return;
    if (manifest.rewritten !== undefined) return;
    try {
      await this.#renew();
    } catch (error) {
      // Either the old manifest stays in use, or it has failed permanently and the next edit reports that.
      if (!(error instanceof NokvError)) throw error;
      this.#parts.env.log.write('error', 'manifest not rewritten', { message: error.message });
    }
  }

  #renew(): Promise<void> {
    return this.#rewrite(() => this.checkManifest());
  }

  #rewrite(beforeSwap?: () => void): Promise<void> {
    const { env } = this.#parts;
    const { identity } = this.manifest;
    const init = { ...manifestInit(env, this.nextFileNumber()), identity };
    return this.manifest.rewrite(init, env.clock.nowMs(), beforeSwap);
  }

  #install(version: Version, order: number): void {
    // A later edit may have been installed while this one waited for its sync: it includes this one.
    if (order <= this.#installed) return;
    this.#installed = order;
    const previous = this.#current;
    const latest = { ...version, valueLog: this.#withLaterSegments(version) };
    this.#current = this.#makeVersion(latest, previous);
    this.onChange();
    previous.release();
  }

  /** Segments that were added while this version waited for its sync are in use already. */
  #withLaterSegments(version: Version): Version['valueLog'] {
    const latest = this.manifest.version.valueLog;
    if (latest === version.valueLog) return latest;
    return new Map([...version.valueLog, ...latest]);
  }

  #makeVersion(version: Version, previous?: TreeVersion): TreeVersion {
    for (const [fileNumber, { bucket, identity }] of version.valueLog) {
      const segment = this.#segments.get(fileNumber);
      const path = this.segmentPath(fileNumber, bucket);
      if (segment !== undefined) segment.references++;
      else this.#segments.set(fileNumber, { references: 1, path, identity });
    }
    this.#versions++;
    const onRelease = (released: TreeVersion): void => this.#onReleased(released);
    return new TreeVersion(version, this.#tables, onRelease, previous, this.#parts.pruning);
  }

  #onReleased(released: TreeVersion): void {
    this.#versions--;
    for (const table of released.tables()) {
      if (table.references === 0) this.#dropTable(table, this.#current !== released);
    }
    for (const fileNumber of released.version.valueLog.keys()) {
      const segment = this.#segments.get(fileNumber);
      assert(segment !== undefined, 'tree: released segment is known');
      segment.references--;
      if (segment.references > 0) continue;
      this.#segments.delete(fileNumber);
      if (this.#current !== released) {
        this.valueLog.drop(fileNumber);
        this.#discard(segment.path);
      }
    }
  }

  /** Opens the tables of `version` that are not open yet. If one fails, the others are closed again. */
  #openTables(version: Version): void {
    const opened: TableMeta[] = [];
    try {
      for (const meta of version.levels.flat()) {
        if (this.#tables.has(meta.fileNumber)) continue;
        this.#openTable(meta);
        opened.push(meta);
      }
    } catch (error) {
      this.#closeUnused(opened);
      throw error;
    }
  }

  #openTable(meta: TableMeta): void {
    const { blockCache, tableCache } = this.#parts;
    const path = this.tablePath(meta.fileNumber);
    try {
      const reader = TableReader.open(this.#readFiles, path, meta, blockCache);
      tableCache.add(reader);
      this.#tables.set(meta.fileNumber, new OpenTable(meta, reader));
    } catch (error) {
      if (error instanceof IoError && error.errno === 'ENOENT') throw missing(path);
      throw error;
    }
  }

  /** Opens a segment of any live version, including an older version that a cursor still reads. */
  #openSegment(fileNumber: number): ValueLogFile {
    const segment = this.#segments.get(fileNumber);
    if (segment === undefined) throw missing(valueLogName(fileNumber));
    try {
      return ValueLogFile.open(this.#readFiles, segment.path, {
        fileNumber,
        identity: segment.identity,
      });
    } catch (error) {
      if (error instanceof IoError && error.errno === 'ENOENT') throw missing(segment.path);
      throw error;
    }
  }

  /**
   * Closes a table that no version references, and deletes its file if `isReplaced`. That is false while the whole tree
   * is closing, because the edit that removed the table may then be one that failed, and may or may not be durable.
   */
  #dropTable(table: OpenTable, isReplaced: boolean): void {
    const { fileNumber } = table.meta;
    this.#tables.delete(fileNumber);
    this.#parts.tableCache.remove(table.reader);
    table.reader.close();
    const isLive = this.manifest.version.levels.some((metas) => metas.some((meta) => meta.fileNumber === fileNumber));
    if (isReplaced && !isLive) this.#discard(this.tablePath(fileNumber));
  }

  #discard(path: string): void {
    if (this.#parts.isReadOnly === true) return;
    // A reader may have kept the file for any time after its edit.
    this.checkManifest();
    this.remover.remove(path);
  }

  /** Closes the tables of a failed edit. Their files stay, and the next open decides whether they are orphans. */
  #forgetUnused(edit: VersionEdit): void {
    this.#closeUnused((edit.addTables ?? []).map(({ meta }) => meta));
  }

  #closeUnused(metas: readonly TableMeta[]): void {
    for (const meta of metas) {
      const table = this.#tables.get(meta.fileNumber);
      if (table === undefined || table.references > 0) continue;
      this.#tables.delete(meta.fileNumber);
      this.#parts.tableCache.remove(table.reader);
      table.reader.close();
    }
  }
}

function missing(path: string): CorruptionError {
  return new CorruptionError('file is missing', { file: path, offset: 0 });
}
