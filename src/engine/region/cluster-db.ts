/**
 * A database as a node of a cluster uses it: opened in that mode, read at a time that the region decides instead of the clock of this
 * machine, its history kept from a safe point on.
 */
import type { Env } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { BatchOperation } from '../batch.js';
import { ChangesSince } from './changes-since.js';
import { type KeyRange, rangesMeet } from '../compaction/drop-rules.js';
import { identitySeed, tableSettings } from '../background/compaction-runner.js';
import type { Core } from '../core.js';
import { Db } from '../db.js';
import { hasRoomToSpare } from '../write/disk-room.js';
import type { EntryReader } from '../read/entry-reader.js';
import type { ExportJob } from '../external/export-history.js';
import { writeSystemRows } from '../external/system-rows.js';
import { INCOMING_DIRECTORY, REGION_ROWS, SYSTEM_ROWS } from '../files/file-names.js';
import { encodeKey, REGION_FAMILIES } from '../key.js';
import type { LoggedMemtable } from '../write/logged-memtable.js';
import type { Version } from '../manifest/version.js';
import { MEMBER_MODES } from '../files/mode-file.js';
import type { OpenOptions } from '../options.js';
import { hasNewerEntry } from '../read/newer-entries.js';
import { openFor } from '../recovery/recovery.js';
import { RangeSizes } from '../read/range-sizes.js';
import { partsOf, RegionExport } from './region-export.js';
import type { History, Snapshot, SnapshotRegistry } from '../read/snapshot.js';
import type { TableMeta } from '../table-meta.js';
import type { TreeVersion } from '../tree-version.js';

export { INCOMING_DIRECTORY };

export class ClusterDb {
  readonly db: Db;
  /** Point reads at a time of the caller's. */
  readonly reader: EntryReader;
  readonly #core: Core;
  readonly #snapshots: SnapshotRegistry;
  /** Cancel flags of exports. */
  readonly #exports: Set<Int32Array>;
  readonly #sizes: RangeSizes;

  constructor(db: Db, core: Core) {
    this.db = db;
    this.reader = db.entryReader();
    this.#core = core;
    this.#snapshots = core.snapshots;
    this.#exports = new Set();
    this.#sizes = new RangeSizes();
  }

  /** How many bytes lie where, by the tables of now. @throws IoError, ClosedError */
  sizes(): RangeSizes {
    this.#sizes.refresh(this.reader.state);
    return this.#sizes;
  }

  /** The present, with expiry judged at `wallMs`. The caller closes it. */
  snapshotAt(wallMs: number): Snapshot {
    return this.#snapshots.create(this.reader.visibleSeq, wallMs);
  }

  /**
   * All rows between two user keys, of every family of a region, as of now: what readers from `safePoint` on find. undefined: no bound.
   * They are written to tables part by part. The caller closes it.
   * @throws IoError, ClosedError
   */
  async beginExport(
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    safePoint: number,
  ): Promise<RegionExport> {
    const { tree, seqMax } = await this.#tablesOfNow();
    const ranges = rangesOf(start, end);
    const metas = this.#metasOf(tree.version, ranges).map(({ meta }) => meta);
    const host = {
      write: (some: readonly KeyRange[], directory: string) =>
        this.#export(tree, { ranges: some, seqMax, safePoint }, directory),
      release: () => {
        tree.release();
      },
    };
    return new RegionExport(
      host,
      partsOf(ranges, metas, TABLES_PER_PART * this.#core.options.tableBytes),
    );
  }

  async #export(
    tree: TreeVersion,
    what: Pick<ExportJob, 'ranges' | 'seqMax' | 'safePoint'>,
    directory: string,
  ): Promise<readonly string[]> {
    const cancel = new Int32Array(new SharedArrayBuffer(4));
    this.#exports.add(cancel);
    // Whoever began it may let go of it meanwhile.
    tree.retain();
    try {
      const job: ExportJob = {
        kind: 'export',
        ...this.#outputs(directory),
        ...this.#sourcesOf(tree.version, what.ranges),
        ...what,
        cancel: cancel.buffer,
      };
      const run = (): Promise<unknown> => this.#core.env.executor.run(EXPORT_LANE, job);
      return (await this.#core.tree.runJob(run)) as readonly string[];
    } finally {
      tree.release();
      this.#exports.delete(cancel);
    }
  }

  /** Retained tables that hold all that is visible now. */
  async #tablesOfNow(): Promise<{ readonly tree: TreeVersion; readonly seqMax: number }> {
    // Flushes and compactions keep what it sees.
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

  /** Ends exports that are under way: before the database closes. */
  endExports(): void {
    for (const cancel of this.#exports) Atomics.store(cancel, 0, 1);
  }

  /** While rows are exported: false when their files begin to take the place of what is written here. */
  get hasRoomToSpare(): boolean {
    return hasRoomToSpare(this.#core);
  }

  #outputs(directory: string): Pick<ExportJob, 'plan' | 'identitySeed'> {
    const { env, options } = this.#core;
    const [table, tableBytes] = [tableSettings(options), options.tableBytes];
    const plan = { directory, name: REGION_ROWS, table, tableBytes };
    return { plan, identitySeed: identitySeed(env) };
  }

  #metasOf(
    { levels }: Pick<Version, 'levels'>,
    ranges: readonly KeyRange[],
  ): { readonly level: number; readonly meta: TableMeta }[] {
    return levels.flatMap((metas, level) =>
      metas
        .filter((meta) => ranges.some((range) => rangesMeet(meta, range)))
        .map((meta) => ({ level, meta })),
    );
  }

  /** Tables with keys of the ranges, and the segments that they point into. */
  #sourcesOf(
    { levels, valueLog }: Version,
    ranges: readonly KeyRange[],
  ): Pick<ExportJob, 'inputs' | 'valueLog'> {
    const { tree } = this.#core;
    const inputs = this.#metasOf({ levels }, ranges).map(({ level, meta }) => {
      return { level, meta, path: tree.tablePath(meta.fileNumber) };
    });
    const segments = new Set(
      inputs.flatMap(({ meta }) => meta.valueLog.map(({ fileNumber }) => fileNumber)),
    );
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
   * Puts tables that an export made, and rows of the system, in the place of all rows between two user keys: durably, at one moment.
   * Takes the files. Nobody else writes there meanwhile.
   * @throws as Db.ingest; then everything is as it was
   */
  async installRows(
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    paths: readonly string[],
    system: readonly BatchOperation[],
  ): Promise<void> {
    const { env, workdir, options } = this.#core;
    const directory = env.fs.join(workdir, INCOMING_DIRECTORY);
    const plan = { directory, name: SYSTEM_ROWS, table: tableSettings(options), tableBytes: MIB };
    const written = await writeSystemRows(env, plan, system);
    await this.db.ingester?.replace(rangesOf(start, end), [...paths, ...written]);
  }

  /** Has somebody written to a range of user keys since this version? Deletes count, expiry does not. undefined: no bound. */
  hasNewerRow(
    family: number,
    start: Uint8Array | undefined,
    end: Uint8Array | undefined,
    since: number,
  ): boolean {
    const { lower, upper } = rangeIn(family, start, end);
    return hasNewerEntry(this.reader.state, lower, upper, since);
  }

  /**
   * What was written to a range of user keys at versions behind `above`, up to `upTo`, at which nobody writes any more. undefined: no
   * bound. Requires that the history behind `above` is kept until it ends.
   */
  changesSince(
    family: number,
    {
      start,
      end,
    }: { readonly start: Uint8Array | undefined; readonly end: Uint8Array | undefined },
    plan: { readonly above: number; readonly upTo: number; readonly bytesMax: number },
  ): ChangesSince {
    const host = () => {
      const { state, visibleSeq } = this.reader;
      return { state, visibleSeq, valueLog: this.#core.tree.valueLog };
    };
    return new ChangesSince(host, { ...plan, range: rangeIn(family, start, end) });
  }

  /** Of any row or range delete, the sequence numbers of ordinary ones included. From memory. */
  get highestVersion(): number {
    const { active, sealed } = this.reader.state;
    return highestVersionOf(this.#core, [active, ...sealed]);
  }

  /** Compaction may drop what is older. */
  keepHistoryFrom(history: History): void {
    this.#snapshots.history = history;
  }
}

/** Of an export: so much lies on the disk at a time, 256 MiB by default. */
const TABLES_PER_PART = 4;
const EXPORT_LANE = 'export';

/** Nothing may go before the regions say so. */
const ALL_HISTORY: History = { version: 0, wallMs: 0 };

/** `modes`: those in which the workdir may be. @throws ModeError when it is not one of a cluster; as openDb */
export async function openClusterDb(
  env: Env,
  workdir: string,
  given: OpenOptions,
  modes = MEMBER_MODES,
): Promise<ClusterDb> {
  const make = (core: Core): ClusterDb => {
    core.snapshots.history = ALL_HISTORY;
    core.tree.readForecasts();
    return new ClusterDb(new Db(env, workdir, core.options, core), core);
  };
  return openFor(env, workdir, given, make, modes);
}

/**
 * Ordinary rows that are written from now on hide every row that is there, also those with versions of a cluster: as long as their numbers
 * were lower, embedded programs would write below these. @throws as openClusterDb
 */
export async function continueAbove(
  env: Env,
  workdir: string,
  modes: readonly string[],
): Promise<void> {
  const core = await openFor(env, workdir, {}, (opened) => opened, modes);
  await core.close(highestVersionOf(core, core.sealed));
}

function highestVersionOf({ tree, lastSeq }: Core, memtables: readonly LoggedMemtable[]): number {
  const tables = tree.manifest.version.levels.flat().map((meta) => meta.maxVersion);
  const inMemory = memtables.map(({ memtable }) => memtable.maxVersion());
  return [...tables, ...inMemory].reduce((a, b) => Math.max(a, b), lastSeq);
}

/** Encoded keys between two user keys, one range a family. */
function rangesOf(start: Uint8Array | undefined, end: Uint8Array | undefined): KeyRange[] {
  return REGION_FAMILIES.map((family) => rangeIn(family, start, end));
}

function rangeIn(
  family: number,
  start: Uint8Array | undefined,
  end: Uint8Array | undefined,
): KeyRange {
  return {
    lower: start === undefined ? Uint8Array.of(family) : encodeKey(family, start),
    upper: end === undefined ? Uint8Array.of(family + 1) : encodeKey(family, end),
  };
}
