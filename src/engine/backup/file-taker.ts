/**
 * Puts the files of a moment into a directory of backups: those that are there already are shared, others linked or copied.
 * A file is read before it is shared. A damaged one is replaced by a rename, never in place: it may be a link to the database.
 *
 * A segment that is still written to grows from backup to backup: the pieces that earlier ones have are compared with it,
 * and only what came since is copied. When it is sealed, it is taken as a whole.
 */
import type { Env, Fs, FsFile, OpenMode } from '../../base/env.js';
import { ClosedError, CorruptionError, IoError } from '../../base/errors.js';
import { BlockCache } from '../cache/block-cache.js';
import type { DbParts } from '../parts.js';
import { TableReader } from '../sst/table-reader.js';
import type { TableMeta } from '../table-meta.js';
import type { BackupDirectory } from './backup-directory.js';
import {
  type BackupFileJob,
  type BackupFileResult,
  type CopyFs,
  runBackupFile,
} from './file-copy.js';
import { type StoredFile, type StoredKind, storedName } from './format.js';
import type { Moment } from './moment.js';
import { checkValuesBehind } from './value-check.js';

/** A table or segment that a backup needs. `part`: it is still written to. */
export interface Source extends Pick<StoredFile, 'kind' | 'fileNumber' | 'identity' | 'bytes'> {
  readonly path: string;
  readonly table?: TableMeta;
}

const BACKUP_LANE = 'backup';
/** A segment in more pieces than that is copied anew. */
const PIECES_MAX = 64;

export class FileTaker {
  /** Of this backup. */
  readonly files: Map<string, StoredFile>;
  newFiles: number;
  replacedFiles: number;
  copiedBytes: number;
  linkedBytes: number;
  readonly #parts: DbParts;
  readonly #env: Env;
  readonly #backups: BackupDirectory;
  readonly #moment: Moment;
  readonly #mayLink: boolean;
  readonly #isQuick: boolean;
  readonly #cancel: Int32Array<SharedArrayBuffer>;
  /** What earlier backups have, or one that was cut off. Several of one key: a replacement got another checksum. */
  readonly #known: Map<string, StoredFile[]>;
  readonly #pieces: StoredFile[];
  /** Names that nobody needed before. */
  readonly #created: string[];

  /** `cancel`: not zero ends a call with ClosedError. */
  constructor(
    parts: DbParts,
    backups: BackupDirectory,
    moment: Moment,
    { mayLink, isQuick }: { readonly mayLink: boolean; readonly isQuick: boolean },
    cancel: Int32Array<SharedArrayBuffer>,
  ) {
    this.files = new Map();
    this.newFiles = 0;
    this.replacedFiles = 0;
    this.copiedBytes = 0;
    this.linkedBytes = 0;
    this.#parts = parts;
    this.#env = parts.env;
    this.#backups = backups;
    this.#moment = moment;
    this.#mayLink = mayLink;
    this.#isQuick = isQuick;
    this.#cancel = cancel;
    this.#known = new Map();
    this.#pieces = [];
    this.#created = [];
    for (const stored of backups.stored()) {
      if (stored.kind === 'part') this.#pieces.push(stored);
      else this.#known.set(keyOf(stored), [...this.#knownAs(stored), stored]);
    }
  }

  /** Where a file is written before it has its name. */
  temporary({ fileNumber, identity }: Pick<Source, 'fileNumber' | 'identity'>): string {
    return this.#backups.pathOf(`${fileNumber}-${identity}.tmp`);
  }

  /** A table that is there already is part of this backup, too; undefined when it is not. */
  async shareTable(fileNumber: number, identity: string): Promise<TableMeta | undefined> {
    const table = { kind: 'sst', fileNumber, identity } as const;
    const stored = await this.#firstSound(this.#knownAs(table));
    if (stored === undefined) {
      // `take` follows, and need not read them again.
      this.#known.delete(keyOf(table));
      return undefined;
    }
    const path = this.#backups.pathOf(storedName(stored));
    const reader = TableReader.openAlone(this.#env.fs, path, new BlockCache(0));
    reader.close();
    this.#share(stored);
    return reader.meta;
  }

  /** @throws CorruptionError when the file is damaged; IoError, ClosedError */
  async take(source: Source): Promise<void> {
    if (source.kind === 'part') return this.#takePieces(source);
    const known = this.#knownAs(source).filter(({ bytes }) => bytes === source.bytes);
    await this.#shareOrStore(known, source, 0);
  }

  #knownAs(file: Parameters<typeof keyOf>[0]): readonly StoredFile[] {
    return this.#known.get(keyOf(file)) ?? [];
  }

  async #shareOrStore(known: readonly StoredFile[], source: Source, start: number): Promise<void> {
    const sound = await this.#firstSound(known);
    // A replacement is a copy: earlier backups must not come to depend on the files of the database.
    if (sound === undefined) await this.#store(source, start, known.length === 0);
    else this.#share(sound);
  }

  /** Of the copies of one file. undefined: the caller takes the file from the database. */
  async #firstSound(copies: readonly StoredFile[]): Promise<StoredFile | undefined> {
    const [first] = copies;
    if (first === undefined || (this.#isQuick && copies.length === 1)) return first;
    for (const copy of copies) if (await this.#isSound(copy)) return copy;
    const file = this.#backups.pathOf(storedName(first));
    this.#env.log.write('warn', 'file of an earlier backup is damaged', { file });
    this.replacedFiles++;
    return undefined;
  }

  async #isSound(stored: StoredFile): Promise<boolean> {
    try {
      const { crc32 } = await this.#run({
        kind: 'backup',
        from: this.#backups.pathOf(storedName(stored)),
        to: undefined,
        start: 0,
        bytes: stored.bytes,
        mayLink: false,
        cancel: this.#cancel.buffer,
      });
      return crc32 === stored.crc32;
    } catch (error) {
      if (error instanceof IoError || error instanceof CorruptionError) return false;
      throw error;
    }
  }

  async #takePieces(source: Source): Promise<void> {
    const shared: StoredFile[] = [];
    let end = 0;
    for (
      let next = this.#pieceAt(source, 0);
      next !== undefined;
      next = this.#pieceAt(source, end)
    ) {
      const { crc32 } = await this.#run(
        { ...this.#jobOf(source, end), to: undefined, bytes: next.bytes },
        source,
      );
      // What a write that failed has left may have been written over.
      if (crc32 !== next.crc32) break;
      shared.push(next);
      end += next.bytes;
    }
    if (shared.length >= PIECES_MAX) [shared.length, end] = [0, 0];
    for (const piece of shared) {
      await this.#shareOrStore(
        [piece],
        { ...source, bytes: piece.start + piece.bytes },
        piece.start,
      );
    }
    if (end < source.bytes) await this.#store(source, end);
  }

  /** The longest known piece of a segment that begins there. */
  #pieceAt({ fileNumber, identity, bytes }: Source, start: number): StoredFile | undefined {
    let longest: StoredFile | undefined;
    for (const piece of this.#pieces) {
      if (piece.fileNumber !== fileNumber || piece.identity !== identity || piece.start !== start)
        continue;
      if (piece.bytes > 0 && start + piece.bytes <= bytes && piece.bytes > (longest?.bytes ?? 0))
        longest = piece;
    }
    return longest;
  }

  #share(stored: StoredFile): void {
    this.files.set(storedName(stored), stored);
  }

  /** Links or copies a file from `start` on, and gives it its name. */
  async #store(source: Source, start: number, isNew = true): Promise<void> {
    const { kind, fileNumber, identity } = source;
    const { fs } = this.#env;
    const job = { ...this.#jobOf(source, start), ...(isNew ? {} : { mayLink: false }) };
    const { crc32, isLinked, soundBytes } = await this.#run(job, source);
    if (job.segment !== undefined && soundBytes < job.bytes) {
      const { tables } = this.#moment;
      await this.inSteps(checkValuesBehind(tables, this.#parts.valueLog, fileNumber, soundBytes));
    }
    const stored = {
      kind,
      fileNumber,
      identity,
      start,
      bytes: job.bytes,
      crc32,
    };
    const name = storedName(stored);
    const path = this.#backups.pathOf(name);
    // A damaged one of this name may be needed by others.
    if (fs.stat(path) === undefined) this.#created.push(name);
    fs.rename(job.to as string, path);
    this.#share(stored);
    this.newFiles++;
    if (isLinked) this.linkedBytes += job.bytes;
    else this.copiedBytes += job.bytes;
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

  /** In a worker; of a database that is open read-only here, where its files are open. No `source`: a file of the backups. */
  async #run(job: BackupFileJob, source?: Source): Promise<BackupFileResult> {
    this.#moment.mustBeHeld();
    try {
      const { tree, options } = this.#parts;
      const { executor, fs } = this.#env;
      if (!options.readOnly) {
        return (await tree.runJob(() => executor.run(BACKUP_LANE, job))) as BackupFileResult;
      }
      const open =
        source === undefined
          ? fs
          : withOpenFile(fs, job, () => this.#moment.fileOf(source.fileNumber));
      return await this.inSteps(runBackupFile(job, open));
    } catch (error) {
      // The name may be another file's by now: what is open is the right one.
      if (!job.mayLink || !(error instanceof CorruptionError)) throw error;
      return this.#run({ ...job, mayLink: false }, source);
    }
  }

  /** Lets others have their turn between two steps. @throws ClosedError when it is cancelled */
  async inSteps<T>(steps: Generator<void, T, void>): Promise<T> {
    for (let step = steps.next(); ; step = steps.next()) {
      if (step.done === true) return step.value;
      await this.#env.clock.nextTurn();
      if (Atomics.load(this.#cancel, 0) !== 0) steps.throw(new ClosedError('back up'));
    }
  }

  /** Removes what a backup that was cut off has left, and this one has no use for. */
  removeUnused(sources: readonly Source[]): void {
    const wanted = new Set(sources.map((source) => `${source.fileNumber} ${source.identity}`));
    this.#backups.removeUnused((stored) => {
      return (
        this.files.has(storedName(stored)) || wanted.has(`${stored.fileNumber} ${stored.identity}`)
      );
    });
  }

  /** Gives back the space that this backup took. */
  undo(): void {
    for (const name of this.#created.splice(0)) this.#env.fs.remove(this.#backups.pathOf(name));
  }
}

/** What makes two files the same: a number is used once in a database, an identity is random. */
function keyOf({
  kind,
  fileNumber,
  identity,
}: {
  kind: StoredKind;
  fileNumber: number;
  identity: string;
}): string {
  return `${fileNumber}-${identity}.${kind}`;
}

/** The disk, with one file that is open already: others may have removed its name. */
function withOpenFile(fs: Fs, { from, to }: BackupFileJob, fileOf: () => FsFile): CopyFs {
  const open = (path: string, mode: OpenMode): FsFile => {
    if (path !== from || from === to) return fs.open(path, mode);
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
    link: (a, b) => {
      fs.link(a, b);
    },
    remove: (path) => {
      fs.remove(path);
    },
    stat: (path) => fs.stat(path),
  };
}
