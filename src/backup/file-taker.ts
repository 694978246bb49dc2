/**
 * Puts the files of a pinned state into a backup target. Files that are already there are verified and shared, and the
 * others are copied or uploaded. A stored file that is a hard link to the file of the database, as releases up to
 * 0.10.0 made them, is replaced by a copy.
 *
 * The active value-log segment grows from one backup to the next. The pieces that earlier backups have are compared
 * with it, and only the new tail is copied. Once the segment is sealed, it is stored as a whole.
 *
 * A whole file is shared without a comparison, so every copy of the database must have the same bytes under its number,
 * identity and length. That does not hold for a torn segment: a copy of a running database may lack blocks that the
 * original has. Such a segment is therefore stored as one piece.
 */

import type { Env, FileAccess, Fs, FsFile, OpenMode } from '../base/env.js';
import { ClosedError, CorruptionError, hasCode } from '../base/errors.js';
import { isForbidden } from '../base/files/file-access.js';
import type { JobSteps } from '../base/files/job-steps.js';
import { MIB } from '../base/limits.js';
import { RateLimiter } from '../base/time/rate-limiter.js';
import { type BackupFileJob, type BackupFileResult, type CopyFs, backupFileSteps } from '../engine/copy/file-copy.js';
import type { PinnedState } from '../engine/copy/pinned-state.js';
import { checkValuesBehind } from '../engine/copy/value-check.js';
import type { DbParts } from '../engine/parts.js';
import type { TableMeta } from '../engine/sst/table-meta.js';
import { type StoredFile, storedName } from './format.js';
import type { ReserveGuard } from './reserve-guard.js';
import type { Destination, Transfer } from './target/destination.js';

/** A table or segment that a backup needs. `part`: it is still written to. */
export interface Source extends Pick<StoredFile, 'kind' | 'fileNumber' | 'identity' | 'bytes'> {
  readonly path: string;
  readonly table?: TableMeta;
}

type FileId = Pick<StoredFile, 'kind' | 'fileNumber' | 'identity'>;

interface TakerOptions {
  readonly mayLink: boolean;
  readonly isQuick: boolean;
  /** The names of stored files that are known to be intact. */
  readonly verified: ReadonlySet<string>;
  readonly guard: ReserveGuard;
  readonly bytesPerSecond: number | undefined;
  readonly signal: AbortSignal | undefined;
}

const BACKUP_LANE = 'backup';
/** A segment that is stored in this many pieces is copied again as one. */
const PIECES_MAX = 64;

export class FileTaker {
  /** The files of this backup, by name. */
  readonly files = new Map<string, StoredFile>();
  newFiles = 0;
  replacedFiles = 0;
  copiedBytes = 0;
  linkedBytes = 0;
  readonly #parts: DbParts;
  readonly #env: Env;
  readonly #backups: Destination;
  readonly #pinned: PinnedState;
  readonly #mayLink: boolean;
  readonly #isQuick: boolean;
  readonly #verified: ReadonlySet<string>;
  readonly #guard: ReserveGuard;
  /** The bytes that the target lacks of each announced source that has not been taken yet, and their sum. */
  readonly #awaited = new Map<Source, number>();
  #awaitedBytes = 0;
  readonly #cancel: Int32Array<SharedArrayBuffer>;
  /**
   * The files of earlier backups, including interrupted ones. A key has several if a replacement got a different
   * checksum.
   */
  readonly #known = new Map<string, StoredFile[]>();
  readonly #pieces: StoredFile[] = [];
  readonly #transfer: Transfer;
  /** The listener of the running `take`. */
  #onTransferred: ((bytes: number) => void) | undefined;

  /** A non-zero `cancel` makes the running call throw a ClosedError. */
  constructor(
    parts: DbParts,
    backups: Destination,
    pinned: PinnedState,
    { mayLink, isQuick, verified, guard, bytesPerSecond, signal }: TakerOptions,
    cancel: Int32Array<SharedArrayBuffer>,
  ) {
    this.#parts = parts;
    this.#env = parts.env;
    this.#backups = backups;
    this.#pinned = pinned;
    this.#mayLink = mayLink && backups.mayLink;
    this.#guard = guard;
    this.#isQuick = isQuick;
    this.#verified = verified;
    this.#cancel = cancel;
    const limiter = new RateLimiter(parts.env.clock, bytesPerSecond);
    this.#transfer = {
      isReader: parts.core.options.readOnly,
      runWith: (job, execute) => {
        pinned.mustBeHeld();
        return parts.tree.runJob(() => execute({ ...job, cancel: cancel.buffer }));
      },
      run: (job, fileNumber) => this.#run({ ...job, cancel: cancel.buffer }, fileNumber),
      fileOf: (fileNumber) => {
        pinned.mustBeHeld();
        return pinned.fileOf(fileNumber);
      },
      pace: async (bytes) => {
        // A whole file is paced in steps, so that the progress moves while the rate limit holds the backup back.
        let left = bytes;
        do {
          const step = Math.min(left, MIB);
          await limiter.take(step, signal);
          this.#onTransferred?.(step);
          left -= step;
        } while (left > 0);
        pinned.mustBeHeld();
      },
    };
    for (const stored of backups.stored()) {
      if (stored.kind === 'part') this.#pieces.push(stored);
      else this.#known.set(keyOf(stored), [...this.#knownAs(stored), stored]);
    }
  }

  /** Returns the temporary path of a file, from which it is renamed when complete. */
  temporary({ fileNumber, identity }: Pick<Source, 'fileNumber' | 'identity'>): string {
    return this.#backups.pathOf(`${fileNumber}-${identity}.tmp`);
  }

  /** Adds a table that the target already has to this backup. Returns undefined if there is no intact copy. */
  async shareTable(fileNumber: number, identity: string): Promise<TableMeta | undefined> {
    const table = { kind: 'sst', fileNumber, identity } as const;
    const stored = await this.#firstSound(this.#knownAs(table));
    if (stored === undefined) {
      // The caller will call `take` next, which need not read the corrupt copies again.
      this.#known.delete(keyOf(table));
      return undefined;
    }
    this.#share(stored);
    return this.#backups.metaOf(stored, this.#transfer);
  }

  /** Announces the files that `take` will get, so that a backup without room for them fails before its first copy. */
  announce(sources: readonly Source[]): void {
    for (const source of sources) {
      const bytes = source.bytes - this.#storedBytesOf(source);
      if (bytes > 0) this.#awaited.set(source, bytes);
      this.#awaitedBytes += bytes;
    }
  }

  /** Returns how much of a source the target seems to have, without reading any file. */
  #storedBytesOf(source: Source): number {
    if (source.kind !== 'part') {
      return this.#knownAs(source).some((stored) => !this.#isHardLink(stored, source)) ? source.bytes : 0;
    }
    let end = 0;
    for (let next = this.#pieceAt(source, 0); next !== undefined; next = this.#pieceAt(source, end)) end += next.bytes;
    return end;
  }

  /**
   * Adds a file to the backup. `onTransferred` gets the size of each step that is copied or verified.
   * @throws CorruptionError if the file is corrupt; NokvError NOKV_NO_SPACE; IoError, ClosedError
   */
  async take(source: Source, onTransferred?: (bytes: number) => void): Promise<void> {
    this.#onTransferred = onTransferred;
    await (source.kind === 'part' ? this.#takePieces(source) : this.#takeWhole(source));
    this.#awaitedBytes -= this.#awaited.get(source) ?? 0;
    this.#awaited.delete(source);
  }

  async #takeWhole(source: Source): Promise<void> {
    const known = this.#knownAs(source).filter(({ bytes }) => bytes === source.bytes);
    const torn = known.length === 0 ? await this.#tornPieceOf(source) : undefined;
    await this.#shareOrStore(torn === undefined ? known : [torn], source, 0);
  }

  /** Returns the piece that has the whole content of a sealed segment, if that segment is torn. */
  async #tornPieceOf(source: Source): Promise<StoredFile | undefined> {
    const piece = source.kind === 'vlog' ? this.#pieceAt(source, 0) : undefined;
    if (piece?.bytes !== source.bytes) return undefined;
    const job = { ...this.#jobOf(source, 0), to: undefined, mayLink: false };
    const { crc32, soundBytes } = await this.#run(job, source.fileNumber);
    return crc32 === piece.crc32 && soundBytes < source.bytes ? piece : undefined;
  }

  #knownAs(file: FileId): readonly StoredFile[] {
    return this.#known.get(keyOf(file)) ?? [];
  }

  async #shareOrStore(known: readonly StoredFile[], source: Source, start: number): Promise<void> {
    const sound = await this.#firstSound(known);
    // The replacement of a corrupt file gets blocks of its own, so that earlier backups do not come to depend on
    // those of the database.
    if (sound === undefined) await this.#storeNew(source, start, known.length === 0);
    else if (this.#isHardLink(sound, source)) await this.#store(source, start, true);
    else this.#share(sound);
  }

  /** True if a stored file and the file of the database are one file with two names. */
  #isHardLink(stored: StoredFile, { path }: Source): boolean {
    const id = this.#backups.hardLinkIdOf(stored);
    return id !== undefined && this.#env.fs.stat(path)?.hardLinkId === id;
  }

  /** Returns the first intact copy of a file. If there is none, the caller must take the file from the database. */
  async #firstSound(copies: readonly StoredFile[]): Promise<StoredFile | undefined> {
    const [first] = copies;
    if (first === undefined || (this.#isQuick && copies.length === 1)) return first;
    const verified = copies.find((copy) => this.#verified.has(storedName(copy)));
    if (verified !== undefined) return verified;
    const file = this.#backups.pathOf(storedName(first));
    try {
      for (const copy of copies) if (await this.#backups.isSound(copy, this.#transfer)) return copy;
    } catch (error) {
      if (!isForbidden(error)) throw error;
      this.#env.log.write('warn', 'no permission to read a file of an earlier backup', { file });
      return undefined;
    }
    this.#env.log.write('warn', 'file of an earlier backup is corrupt', { file });
    this.replacedFiles++;
    return undefined;
  }

  async #takePieces(source: Source): Promise<void> {
    const shared: StoredFile[] = [];
    let end = 0;
    for (let next = this.#pieceAt(source, 0); next !== undefined; next = this.#pieceAt(source, end)) {
      const { crc32 } = await this.#run(
        { ...this.#jobOf(source, end), to: undefined, bytes: next.bytes },
        source.fileNumber,
      );
      // The piece may differ from the segment, because the bytes of a failed write can be overwritten later.
      if (crc32 !== next.crc32) break;
      shared.push(next);
      end += next.bytes;
    }
    if (shared.length >= PIECES_MAX) [shared.length, end] = [0, 0];
    for (const piece of shared) {
      await this.#shareOrStore([piece], { ...source, bytes: piece.start + piece.bytes }, piece.start);
    }
    if (end < source.bytes) await this.#storeNew(source, end, true);
  }

  /** The longest known piece of a segment that begins there. */
  #pieceAt({ fileNumber, identity, bytes }: Source, start: number): StoredFile | undefined {
    let longest: StoredFile | undefined;
    for (const piece of this.#pieces) {
      if (piece.fileNumber !== fileNumber || piece.identity !== identity || piece.start !== start) continue;
      if (piece.bytes > 0 && start + piece.bytes <= bytes && piece.bytes > (longest?.bytes ?? 0)) longest = piece;
    }
    return longest;
  }

  #share(stored: StoredFile): void {
    this.files.set(storedName(stored), stored);
  }

  async #storeNew(source: Source, start: number, mayLink: boolean): Promise<void> {
    await this.#store(source, start, mayLink);
    this.newFiles++;
  }

  /** Copies a file from `start` on, and gives it its name. */
  async #store(source: Source, start: number, mayLink: boolean): Promise<void> {
    const { kind, fileNumber, identity } = source;
    const job = { ...this.#jobOf(source, start), ...(mayLink ? {} : { mayLink: false }) };
    const { crc32, isLinked, soundBytes } = await this.#prepare(job, source);
    const isTorn = job.segment !== undefined && soundBytes < job.bytes;
    if (isTorn) {
      const { tables } = this.#pinned;
      await this.inSteps(checkValuesBehind(tables, this.#parts.valueLog, fileNumber, soundBytes));
    }
    const stored: StoredFile = {
      kind: isTorn ? 'part' : kind,
      fileNumber,
      identity,
      start,
      bytes: job.bytes,
      crc32,
    };
    await this.#backups.keep(job, stored, this.#transfer);
    this.#share(stored);
    if (isLinked) this.linkedBytes += job.bytes;
    else this.copiedBytes += job.bytes;
  }

  /** A reflink takes no space, so it is tried even if a copy would take the reserve of the database. */
  async #prepare(job: BackupFileJob, source: Source): Promise<BackupFileResult> {
    // A piece is always copied, which does not show that the other files will be.
    const isLikeOthers = source.kind !== 'part' && this.#awaited.has(source);
    const refusal = await this.#guard(isLikeOthers ? this.#awaitedBytes : job.bytes);
    if (refusal === undefined) return this.#backups.prepare(job, source.fileNumber, this.#transfer);
    if (!job.mayLink) throw refusal;
    return this.#backups
      .prepare({ ...job, mustLink: true }, source.fileNumber, this.#transfer)
      .catch((error: unknown) => {
        throw hasCode(error, 'NOKV_NO_SPACE') ? refusal : error;
      });
  }

  #jobOf(source: Source, start: number): BackupFileJob {
    const { kind, fileNumber, identity, bytes, path, table } = source;
    const to = this.temporary(source);
    return {
      kind: 'backup',
      from: path,
      to,
      start,
      bytes: bytes - start,
      mayLink: kind !== 'part' && path !== to && this.#mayLink,
      table,
      segment: kind === 'vlog' ? { fileNumber, identity } : undefined,
      cancel: this.#cancel.buffer,
    };
  }

  /**
   * Runs a job in a worker or, for a read-only database or one that has lost its workdir, in this thread, which has the
   * files open. Without `fileNumber`, the job reads a file of the backup directory.
   */
  async #run(job: BackupFileJob, fileNumber?: number): Promise<BackupFileResult> {
    this.#pinned.mustBeHeld();
    try {
      const { tree, options } = this.#parts.core;
      const { executor, fs } = this.#env;
      if (!options.readOnly && tree.loss === undefined) {
        return (await tree.runJob(() => executor.run(BACKUP_LANE, job))) as BackupFileResult;
      }
      const open = fileNumber === undefined ? fs : withOpenFile(fs, job, () => this.#pinned.fileOf(fileNumber));
      return await this.inSteps(backupFileSteps(job, open));
    } catch (error) {
      // The path of a reflink may name a different file by now. Retry by copying, which reads the open file.
      if (!job.mayLink || !(error instanceof CorruptionError)) throw error;
      return this.#run({ ...job, mayLink: false }, fileNumber);
    }
  }

  /**
   * Runs the steps in this thread. It awaits their syncs, and yields to the event loop. @throws ClosedError if the
   * backup is cancelled
   */
  async inSteps<T>(steps: JobSteps<T>): Promise<T> {
    let step = steps.next();
    while (step.done !== true) {
      try {
        await (step.value === undefined ? this.#env.clock.nextTurn() : step.value.sync());
        if (Atomics.load(this.#cancel, 0) !== 0) throw new ClosedError('back up');
      } catch (error) {
        step = steps.throw(error);
        continue;
      }
      step = steps.next();
    }
    return step.value;
  }

  /** Deletes the files of an interrupted backup that this backup cannot reuse. */
  removeUnused(sources: readonly Source[]): Promise<void> {
    const wanted = new Set(sources.map((source) => `${source.fileNumber} ${source.identity}`));
    return this.#backups.removeUnused((stored) => {
      return this.files.has(storedName(stored)) || wanted.has(`${stored.fileNumber} ${stored.identity}`);
    });
  }
}

/**
 * Returns the key that identifies a file. Its number is unique within a database, and its random identity across
 * databases.
 */
function keyOf({ kind, fileNumber, identity }: FileId): string {
  return `${fileNumber}-${identity}.${kind}`;
}

/**
 * Wraps `fs` so that opening the job's source returns the already open file, whose path the writer may have deleted.
 */
function withOpenFile(fs: Fs, { from, to }: BackupFileJob, fileOf: () => FsFile): CopyFs {
  const open = (path: string, mode: OpenMode, limit?: FileAccess): FsFile => {
    if (path !== from || from === to) return fs.open(path, mode, limit);
    const file = fileOf();
    return {
      path,
      read: (...range) => file.read(...range),
      write: (...range) => file.write(...range),
      truncate: (size) => {
        file.truncate(size);
      },
      size: () => file.size(),
      sync: () => file.sync(),
      syncBlocking: () => {
        file.syncBlocking();
      },
      close: () => undefined,
    };
  };
  return {
    open,
    reflink: (a, b, limit) => fs.reflink?.(a, b, limit) ?? false,
    remove: (path) => {
      fs.remove(path);
    },
    stat: (path) => fs.stat(path),
  };
}
