/**
 * The database as a cluster store uses it. It opens a workdir in cluster mode, evaluates expiry at a time that the
 * region chooses instead of the local clock, and keeps MVCC history from a safe point on. It also exports and installs
 * the data of Raft snapshots.
 */

import { assert } from '../../base/assert.js';
import { detach } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { CorruptionError, IoError } from '../../base/errors.js';
import type { EncodedRange, UserRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import type { DiskReads } from '../async/disk-reads.js';
import { identitySeed, tableSettings } from '../background/compaction-runner.js';
import type { BatchOperation } from '../batch.js';
import { ALL_KEYS } from '../compaction/job-spec.js';
import type { RangeTable, RangeTablePlan } from '../copy/range-table-job.js';
import { readRangeTable } from '../copy/range-table.js';
import type { Core } from '../core/core.js';
import { unreadableFileOf } from '../corruption/bad-sectors.js';
import { rangesMeet } from '../encoded-ranges.js';
import { RangeSizes } from '../estimate/range-sizes.js';
import type { ExportedPart, ExportJob, PartLimits } from '../external/export-history.js';
import type { KeySpan } from '../external/plain-table.js';
import type { CheckTableJob, Stamp } from '../external/stamp-job.js';
import { writeSystemRows } from '../external/system-rows.js';
import { INCOMING_DIRECTORY, REGION_ROWS, SYSTEM_ROWS } from '../files/file-names.js';
import { MEMBER_MODES } from '../files/mode-file.js';
import { newIdentity } from '../files/unique-identity.js';
import { FAMILY_PIECES, REGION_FAMILIES } from '../key.js';
import type { Version } from '../manifest/version.js';
import type { LoggedMemtable } from '../memtable/logged-memtable.js';
import type { OpenOptions } from '../options.js';
import type { History, Snapshot, SnapshotRegistry } from '../read-state/snapshot.js';
import { type ChangesPlan, ChangesSince, rangeIn } from '../read/changes-since.js';
import type { EntryReader } from '../read/entry-reader.js';
import { hasNewerEntry } from '../read/newer-entries.js';
import { openFor } from '../recovery/recovery.js';
import { FileScrub } from '../scrub/file-scrub.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { TreeVersion } from '../tree/tree-version.js';
import { type DiskUse, diskUse, hasRoomToSpare } from '../write/disk-room.js';
import { storedBytes } from '../write/reserve.js';
import { DbWithSystemRows } from './db-with-system-rows.js';
import { encodedRangeOf, LostRanges } from './lost-ranges.js';
import { OnlineCompaction } from './online-compaction.js';
import { groupsOf, RegionExport } from './region-export.js';
import { Salvager } from './salvager.js';
import { SampleBackfill } from './sample-backfill.js';
import { SharedInput } from './shared-input.js';

export { INCOMING_DIRECTORY };

export class ClusterDb {
  readonly db: DbWithSystemRows;
  readonly salvager: Salvager;
  readonly lost: LostRanges;
  /** Point reads that evaluate expiry at a time given by the caller. */
  readonly reader: EntryReader;
  readonly diskReads: DiskReads;
  /** The calls of `readRangeTable` that have not settled yet. */
  rangeTablesPending = 0;
  readonly #core: Core;
  readonly #snapshots: SnapshotRegistry;
  /** Cancel flags of exports. */
  readonly #exports = new Set<Int32Array>();
  readonly #sizes = new RangeSizes();
  readonly #backfill: SampleBackfill;
  readonly #checkInput: SharedInput;
  readonly #stampInput: SharedInput;

  constructor(db: DbWithSystemRows, core: Core) {
    this.db = db;
    this.salvager = new Salvager(db);
    this.lost = new LostRanges(db);
    this.reader = db.entryReader();
    this.diskReads = core.tree.reads;
    this.#core = core;
    this.#snapshots = core.snapshots;
    this.#backfill = new SampleBackfill(core);
    this.#checkInput = new SharedInput(core.env.clock);
    this.#stampInput = new SharedInput(core.env.clock);
  }

  /** Returns size estimates for key ranges, refreshed from the current tables. @throws ClosedError */
  sizes(): RangeSizes {
    this.#sizes.refresh(this.reader.state);
    this.#backfill.advance();
    return this.#sizes;
  }

  /** Cancels the job that `sizes` may have started, so that closing the database need not wait for it. */
  endSampling(): void {
    this.#backfill.cancel();
  }

  /** Takes a snapshot of the current state that evaluates expiry at `wallMs`. The caller must close it. */
  snapshotAt(wallMs: number): Snapshot {
    return this.#snapshots.create(this.reader.visibleSeq, wallMs);
  }

  /**
   * Starts exporting the current rows of [start, end) in all families of a region, with every version that a read at or
   * after `safePoint` can see. An undefined bound is unbounded. The export builds its tables part by part, and the
   * caller must close it.
   * @throws IoError, ClosedError; CorruptionError if rows of the range are lost
   */
  async beginExport(
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    safePoint: number,
    limits = partLimitsOf(this.#core.options.tableBytes),
  ): Promise<RegionExport> {
    const { tree, seqMax } = await this.#tablesOfNow();
    const lost = this.lost.errorIn({ start, end });
    if (lost !== undefined) {
      tree.release();
      throw lost;
    }
    const ranges = rangesOf(start, end);
    const metas = this.#metasOf(tree.version, ranges).map(({ meta }) => meta);
    const host = {
      build: (some: readonly EncodedRange[], directory: string) =>
        this.#export(tree, { ranges: some, seqMax, safePoint, ...limits }, directory),
      release: () => {
        tree.release();
      },
    };
    return new RegionExport(host, groupsOf(ranges, metas, TABLES_PER_GROUP * this.#core.options.tableBytes));
  }

  async #export(
    tree: TreeVersion,
    what: Pick<ExportJob, 'ranges' | 'seqMax' | 'safePoint' | keyof PartLimits>,
    directory: string,
  ): Promise<ExportedPart> {
    const { freeBytes, unflushedBytes, reserveBytes } = this.diskUse();
    const cancel = new Int32Array(new SharedArrayBuffer(4));
    this.#exports.add(cancel);
    // The caller may close the export, and so release its reference, while the job runs.
    tree.retain();
    try {
      const job: ExportJob = {
        kind: 'export',
        ...this.#outputs(directory),
        ...this.#sourcesOf(tree.version, what.ranges),
        ...what,
        diskBytesMax: freeBytes - unflushedBytes - 2 * reserveBytes,
        cancel: cancel.buffer,
      };
      const run = (): Promise<unknown> => this.#core.env.executor.run(EXPORT_LANE, job);
      return (await this.#core.tree.runJob(run)) as ExportedPart;
    } catch (error) {
      throw this.reported(error);
    } finally {
      tree.release();
      this.#exports.delete(cancel);
    }
  }

  /**
   * Reads the first rows of [start, end) in one family as a table for a backup. The state is pinned before this method
   * returns.
   * @throws (rejects) CorruptionError, IoError, ClosedError
   */
  async readRangeTable(
    {
      family,
      start,
      end,
    }: {
      readonly family: number;
      readonly start: Uint8Array | undefined;
      readonly end: Uint8Array | undefined;
    },
    plan: RangeTablePlan,
  ): Promise<RangeTable> {
    const { state, visibleSeq: seqMax } = this.reader;
    this.rangeTablesPending++;
    try {
      return await readRangeTable(this.#core, { state, seqMax }, rangeIn(family, start, end), plan);
    } catch (error) {
      throw this.reported(error);
    } finally {
      this.rangeTablesPending--;
    }
  }

  /** Flushes, and returns a retained tree version that contains everything that is visible now. */
  async #tablesOfNow(): Promise<{ readonly tree: TreeVersion; readonly seqMax: number }> {
    // The snapshot stops flushes and compactions from dropping entries that are visible now.
    const snapshot = this.db.snapshot();
    try {
      await this.db.flush();
      const { tree } = this.reader.state;
      tree.retain();
      return { tree, seqMax: snapshot.seq };
    } finally {
      snapshot.close();
    }
  }

  /** Returns a scrub of this database's files. The caller must let its last job end before it closes the database. */
  newScrub(): FileScrub {
    return new FileScrub(this.db, this.#core, (fileNumber) => this.salvager.files.has(fileNumber));
  }

  /**
   * Returns a manual compaction of the range in all families. The caller must cancel it before it closes the database.
   */
  newCompaction({ start, end }: UserRange, spareBytes: () => number): OnlineCompaction {
    const isAll = start === undefined && end === undefined;
    return new OnlineCompaction(this.db, isAll ? [ALL_KEYS] : rangesOf(start, end), spareBytes);
  }

  /**
   * The size of the tables, the value log and the WAL. The memtables stand for the WAL, which holds the same entries.
   */
  get storedBytes(): number {
    const { tree, valueLog } = this.#core;
    // Only the manifest's version has the length of a segment that was sealed since the last edit.
    return storedBytes(tree.manifest.version) + valueLog.openBytes + this.diskUse().unflushedBytes;
  }

  /** Cancels the running exports. Call it before closing the database. */
  endExports(): void {
    for (const cancel of this.#exports) Atomics.store(cancel, 0, 1);
  }

  /** False when the disk is so full that optional files would take space that writes need. */
  get hasRoomToSpare(): boolean {
    return hasRoomToSpare(this.#core);
  }

  diskUse(): DiskUse {
    return diskUse(this.#core, this.reader.state);
  }

  #outputs(directory: string): Pick<ExportJob, 'plan' | 'identitySeed'> {
    const { env, options } = this.#core;
    const [table, tableBytes] = [tableSettings(this.#core), options.tableBytes];
    const plan = { directory, name: REGION_ROWS, table, tableBytes };
    return { plan, identitySeed: identitySeed(env) };
  }

  #metasOf(
    { levels }: Pick<Version, 'levels'>,
    ranges: readonly EncodedRange[],
  ): { readonly level: number; readonly meta: TableMeta }[] {
    return levels.flatMap((metas, level) =>
      metas.filter((meta) => ranges.some((range) => rangesMeet(meta, range))).map((meta) => ({ level, meta })),
    );
  }

  /** Tables with keys of the ranges, and the segments that they point into. */
  #sourcesOf({ levels, valueLog }: Version, ranges: readonly EncodedRange[]): Pick<ExportJob, 'inputs' | 'valueLog'> {
    const { tree } = this.#core;
    const inputs = this.#metasOf({ levels }, ranges).map(({ level, meta }) => {
      return { level, meta, path: tree.tablePath(meta.fileNumber) };
    });
    const segments = new Set(inputs.flatMap(({ meta }) => meta.valueLog.map(({ fileNumber }) => fileNumber)));
    return {
      inputs,
      valueLog: [...valueLog]
        .filter(([fileNumber]) => segments.has(fileNumber))
        .map(([fileNumber, { bucket, identity }]) => {
          const path = tree.segmentPath(fileNumber, bucket);
          return { fileNumber, path, identity };
        }),
    };
  }

  /**
   * Atomically and durably replaces all rows of [start, end) with exported tables, and writes the `system` rows in the
   * same step. The database takes ownership of the files. Nothing else may write to the range meanwhile.
   * @throws the errors of `Db.ingest`; LossRefusedError, only after the tables have passed verification. The database
   * is unchanged then.
   */
  async installRows(
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    paths: readonly string[],
    system: readonly BatchOperation[],
  ): Promise<void> {
    const { env, workdir } = this.#core;
    const directory = env.fs.join(workdir, INCOMING_DIRECTORY);
    const plan = {
      directory,
      name: SYSTEM_ROWS,
      table: tableSettings(this.#core),
      tableBytes: MIB,
    };
    const written = await writeSystemRows(env, plan, system);
    const { ingester } = this.db;
    assert(ingester !== undefined, 'cluster db: it is not read-only');
    const [known, range] = [this.lost.all, encodedRangeOf({ start, end })];
    try {
      const replaced = ingester.replace(rangesOf(start, end), [...paths, ...written], this.salvager.forCut(range));
      await this.db.trackSystemRows(system, replaced);
    } catch (error) {
      throw this.reported(error);
    }
    this.lost.remove(range, known);
    this.salvager.onReplaced(range);
  }

  /**
   * Returns the reason why the range needs a Raft snapshot, if it does: some of its rows are lost, or unreadable in a
   * quarantined file.
   */
  corruptionIn(range: UserRange): CorruptionError | undefined {
    const lost = this.lost.errorIn(range);
    return lost ?? (this.salvager.files.size === 0 ? undefined : this.salvager.errorIn(encodedRangeOf(range)));
  }

  /** Reads all rows of a plain table in a worker. @throws (rejects) the errors of `runCheckTable`; ClosedError */
  async checkTable(
    table: Uint8Array,
    { family, first, last }: KeySpan,
    limits: Pick<CheckTableJob, 'rowsMax' | 'rowBytesMax'>,
  ): Promise<void> {
    // A message to a worker carries the whole buffer behind a view.
    const span = {
      family,
      first: detach(first, 0, first.length),
      last: detach(last, 0, last.length),
    };
    await this.#checkInput.lend(table, (shared) => {
      const job: CheckTableJob = { kind: 'check-table', table: shared, span, ...limits };
      return this.#core.env.executor.run(CHECK_LANE, job);
    });
  }

  /**
   * Durably ingests a table that has passed `checkTable`. @throws the errors of `Db.ingest`. The database is unchanged
   * then.
   */
  async ingestTable(table: Uint8Array, stamp: Stamp): Promise<void> {
    const { env } = this.#core;
    const { ingester } = this.db;
    assert(ingester !== undefined, 'cluster db: it is not read-only');
    const [identity, settings] = [newIdentity(env.random), tableSettings(this.#core)];
    await this.#stampInput.lend(table, (shared) =>
      ingester.ingestStamped({ ...stamp, table: shared, identity, settings }),
    );
  }

  /**
   * The length of the piece of a large value that has exactly this version, or undefined. @throws CorruptionError,
   * IoError
   */
  pieceBytes(key: Uint8Array, version: number): number | undefined {
    const { reader } = this;
    // The expiry of a piece only lets compaction drop it, so it is not evaluated here.
    const isFound = reader.has(FAMILY_PIECES, key, 1, version) && reader.version === version;
    return isFound ? reader.valueBytes : undefined;
  }

  /** The content of that piece, or undefined. @throws CorruptionError, IoError */
  readPiece(key: Uint8Array, version: number): Uint8Array | undefined {
    try {
      if (this.pieceBytes(key, version) === undefined) return undefined;
      return this.reader.get(FAMILY_PIECES, key, 1, version);
    } catch (error) {
      throw this.reported(error);
    }
  }

  /** Returns the error, after passing it to the salvager if it is corruption, a bad sector or a missing file. */
  reported(error: unknown): unknown {
    const corruption = error instanceof IoError ? unreadableFileOf(error) : error;
    if (corruption instanceof CorruptionError) this.salvager.report(corruption);
    return error;
  }

  /**
   * True if [start, end) has a write above version `since`. Deletes count, but expiry does not. An undefined bound is
   * unbounded.
   */
  hasNewerRow(family: number, start: Uint8Array | undefined, end: Uint8Array | undefined, since: number): boolean {
    const { lower, upper } = rangeIn(family, start, end);
    return hasNewerEntry(this.reader.state, lower, upper, since);
  }

  /**
   * Returns a walk over the writes to [start, end) with versions in (`above`, `upTo`]. An undefined bound is unbounded.
   * No new write may have a version up to `upTo`, and the history after `above` must be retained until the walk ends.
   */
  changesSince(family: number, { start, end }: UserRange, plan: Omit<ChangesPlan, 'range'>): ChangesSince {
    const host = () => {
      this.lost.checkRange({ start, end });
      const { state, visibleSeq } = this.reader;
      return { state, visibleSeq, valueLog: this.#core.tree.valueLog };
    };
    return new ChangesSince(host, { ...plan, range: rangeIn(family, start, end) });
  }

  /**
   * The highest version of any row or range tombstone, including the sequence numbers of ordinary writes. Needs no I/O.
   */
  get highestVersion(): number {
    const { active, sealed } = this.reader.state;
    return highestVersionOf(this.#core, [active, ...sealed]);
  }

  /** Sets the safe point. Compaction may then drop versions that only older reads could see. */
  keepHistoryFrom(history: History): void {
    this.#snapshots.history = history;
  }
}

/** One export job reads from about this many tables. */
const TABLES_PER_GROUP = 4;
const EXPORT_LANE = 'export';
const CHECK_LANE = 'check';

function partLimitsOf(tableBytes: number): PartLimits {
  return { partBytes: Math.min(2 * tableBytes, 16 * MIB), memoryBytesMax: 64 * MIB };
}

/** The initial safe point, which keeps everything until the regions report theirs. */
const ALL_HISTORY: History = { version: 0, wallMs: 0 };

/** Opens a workdir whose mode is one of `modes`. @throws ModeError if it has another mode; the errors of `openDb` */
export async function openClusterDb(
  env: Env,
  workdir: string,
  given: OpenOptions,
  modes = MEMBER_MODES,
): Promise<ClusterDb> {
  const make = (core: Core): ClusterDb => {
    core.snapshots.history = ALL_HISTORY;
    core.mayUseReserve = true;
    core.tree.readForecasts();
    return new ClusterDb(new DbWithSystemRows(env, workdir, core.options, core), core);
  };
  // A migrated application's options file may still set `multiProcess`, but a replica has no members.
  return openFor(env, workdir, { ...given, multiProcess: false }, make, modes);
}

/**
 * Raises the last sequence number of a workdir to its highest version. Without this, the ordinary writes of an embedded
 * program would get lower versions than the rows that a cluster wrote, and be hidden by them. @throws the errors of
 * `openClusterDb`
 */
export async function continueAbove(env: Env, workdir: string, modes: readonly string[]): Promise<void> {
  const core = await openFor(env, workdir, {}, (opened) => opened, modes);
  await core.close(highestVersionOf(core, core.sealed));
}

function highestVersionOf({ tree, lastSeq }: Core, memtables: readonly LoggedMemtable[]): number {
  const tables = tree.manifest.version.levels.flat().map((meta) => meta.maxVersion);
  const inMemory = memtables.map(({ memtable }) => memtable.maxVersion());
  return [...tables, ...inMemory].reduce((a, b) => Math.max(a, b), lastSeq);
}

/** Returns the encoded ranges of [start, end), one for each family of a region. */
function rangesOf(start: Uint8Array | undefined, end: Uint8Array | undefined): EncodedRange[] {
  return REGION_FAMILIES.map((family) => rangeIn(family, start, end));
}
