/**
 * Lists the live files of an open database, and verifies them in a worker thread (scrub-job.ts). It holds no file
 * between two jobs, so a slow scrub never keeps disk space from being freed. A file may therefore vanish at any time,
 * and what a job finds counts only if the file is still live afterwards.
 */

import { CorruptionError, errorFromPlain } from '../../base/errors.js';
import { MAGIC_MANIFEST, MAGIC_WAL } from '../../base/record-log/record-log.js';
import type { Core } from '../core/core.js';
import { CURRENT_NAME } from '../files/file-names.js';
import { readCurrent } from '../manifest/current.js';
import type { EntryReader } from '../read/entry-reader.js';
import type { TableMeta } from '../sst/table-meta.js';
import type { ScrubJob, ScrubResult, ScrubTarget } from './scrub-job.js';

/** The part of the database that the scrub uses beside its core. */
interface ScrubbedDb {
  entryReader(): EntryReader;
  flush(): Promise<void>;
}

export const SCRUB_LANE = 'scrub';

/** What one job has read and found. */
export interface ScrubStep {
  readonly bytes: number;
  readonly errors: readonly CorruptionError[];
}

export interface ScrubFile {
  readonly fileNumber: number;
  /**
   * Verifies the file in one or more jobs. The next job starts when the caller asks for it. @throws IoError,
   * ClosedError
   */
  verify(): AsyncIterable<ScrubStep>;
  /**
   * Replaces the file from memory. Only the manifest and the WAL have all their content there. @throws IoError,
   * ReadOnlyError
   */
  readonly rewrite?: () => Promise<void> | void;
}

export class FileScrub {
  readonly #core: Core;
  readonly #db: ScrubbedDb;
  readonly #isQuarantined: (fileNumber: number) => boolean;
  readonly #cancel = new Int32Array<SharedArrayBuffer>(new SharedArrayBuffer(4));

  /** The scrub skips the files in quarantine, whose corruption is known already. */
  constructor(db: ScrubbedDb, core: Core, isQuarantined: (fileNumber: number) => boolean) {
    this.#isQuarantined = isQuarantined;
    this.#core = core;
    this.#db = db;
  }

  /** The manifest, the WAL segments, the tables and the value-log segments that are live now. */
  files(): ScrubFile[] {
    const { tree } = this.#core;
    const { levels, valueLog } = tree.current.version;
    return [
      this.#manifest(),
      ...this.#wals(),
      ...levels.flat().map((meta) => ({ fileNumber: meta.fileNumber, verify: () => this.#verifyTable(meta) })),
      ...Array.from(valueLog.keys(), (fileNumber) => ({
        fileNumber,
        verify: () => this.#verifySegment(fileNumber),
      })),
    ].filter(({ fileNumber }) => !this.#isQuarantined(fileNumber));
  }

  /** Verifies a file in one job, if `isLive` is true before and after it. */
  async *verify(target: ScrubTarget, isLive: () => boolean): AsyncIterable<ScrubStep> {
    if (!isLive()) return;
    let result = await this.#run(target);
    // Corruption in the Raft log stops the store, so a single bad read is not enough. A salvage reads the other files
    // again anyway.
    if (target.type === 'log' && result.errors.length > 0) result = await this.#run(target);
    yield stepOf(result, isLive());
  }

  /** Ends the running job and all later ones with a ClosedError. */
  cancel(): void {
    Atomics.store(this.#cancel, 0, 1);
  }

  async #run(target: ScrubTarget): Promise<ScrubResult> {
    const job: ScrubJob = { kind: 'scrub', target, cancel: this.#cancel.buffer };
    return (await this.#core.env.executor.run(SCRUB_LANE, job)) as ScrubResult;
  }

  #manifest(): ScrubFile {
    const { tree } = this.#core;
    const rewrite = (): Promise<void> => tree.rewriteManifest();
    return { fileNumber: tree.manifest.fileNumber, verify: () => this.#verifyManifest(), rewrite };
  }

  async *#verifyManifest(): AsyncIterable<ScrubStep> {
    const { manifest } = this.#core.tree;
    while (manifest.rewritten !== undefined) await manifest.rewritten;
    const { fileNumber, path, failure } = manifest;
    if (failure !== undefined) return;
    const isLive = (): boolean => manifest.fileNumber === fileNumber && manifest.failure === undefined;
    const errors = this.#errorsOfCurrent(fileNumber);
    if (errors.length > 0) yield { bytes: 0, errors };
    yield* this.verify({ type: 'log', path, magic: MAGIC_MANIFEST, bytes: manifest.syncedPosition().bytes }, isLive);
  }

  #errorsOfCurrent(fileNumber: number): CorruptionError[] {
    const { env, workdir } = this.#core;
    try {
      if (readCurrent(env.fs, workdir) === fileNumber) return [];
      return [
        new CorruptionError('it does not name the live manifest', {
          file: env.fs.join(workdir, CURRENT_NAME),
          offset: 0,
        }),
      ];
    } catch (error) {
      if (error instanceof CorruptionError) return [error];
      throw error;
    }
  }

  /**
   * A flush moves the content of all segments into tables. A recovered memtable has no writer, and is being flushed
   * anyway.
   */
  #wals(): ScrubFile[] {
    const { active, sealed } = this.#db.entryReader().state;
    return [active, ...sealed].flatMap((memtable) => {
      const { wal } = memtable;
      if (wal === undefined) return [];
      const isLive = (): boolean => !memtable.isFlushed && wal.failure === undefined;
      const verify = () => this.verify({ type: 'log', path: wal.path, magic: MAGIC_WAL, bytes: wal.bytes }, isLive);
      return [{ fileNumber: wal.fileNumber, verify, rewrite: () => this.#db.flush() }];
    });
  }

  #hasTable({ fileNumber }: TableMeta): boolean {
    return this.#core.tree.current.version.levels.some((metas) => metas.some((meta) => meta.fileNumber === fileNumber));
  }

  #verifyTable(meta: TableMeta): AsyncIterable<ScrubStep> {
    const path = this.#core.tree.tablePath(meta.fileNumber);
    return this.verify({ type: 'table', path, meta }, () => this.#hasTable(meta));
  }

  /**
   * Walks the records in file order. After an invalid one the boundaries are unknown, so the pointers of the tables
   * lead to the rest.
   */
  async *#verifySegment(fileNumber: number): AsyncIterable<ScrubStep> {
    const { tree } = this.#core;
    const isLive = (): boolean => tree.current.version.valueLog.has(fileNumber);
    const state = tree.current.version.valueLog.get(fileNumber);
    if (state === undefined) return;
    const place = {
      path: tree.segmentPath(fileNumber, state.bucket),
      fileNumber,
      identity: state.identity,
    };
    let from = 0;
    for (let isInvalid = false; !isInvalid;) {
      const result = await this.#run({ type: 'records', ...place, from, bytes: state.sealedBytes });
      yield stepOf(result, isLive());
      if (result.next === undefined || !isLive()) return;
      [from, isInvalid] = [result.next, result.isInvalid];
    }
    // An idle store may keep pointers in its memtable for a long time.
    await this.#db.flush();
    for (const meta of tree.current.version.levels.flat()) {
      if (!meta.valueLog.some((reference) => reference.fileNumber === fileNumber)) continue;
      const table = { path: tree.tablePath(meta.fileNumber), meta };
      yield* this.verify({ type: 'pointers', ...place, from, table }, () => this.#hasTable(meta));
    }
  }
}

function stepOf({ bytes, errors }: ScrubResult, isLive: boolean): ScrubStep {
  return {
    bytes,
    errors: isLive ? errors.map(errorFromPlain).filter((error) => error instanceof CorruptionError) : [],
  };
}
