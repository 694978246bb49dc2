/**
 * The disk of a database that has as many files as the process may open, or more. Files that are only read (tables,
 * value-log segments) are lent: so many stay open, the others come back at their next reads. A call that finds no descriptor
 * closes all of them, and from then on fewer stay open: others in the process want some, too. Without this a tree that
 * has grown to the limit could never be made smaller: compaction opens its inputs beside the tables that are open for reads.
 *
 * For the one process that writes: a file that is read has its name as long as it is in use. A follower has to hold
 * its files, which their owner removes.
 */
import type { DirectoryLock, FileStat, Fs, FsFile, OpenMode } from '../../base/env.js';
import { IoError, NokvError } from '../../base/errors.js';

/** Of the descriptors of a process so many are for others than the lent files, and a quarter of the rest. */
const RESERVE = 64;
/** So many lent files may always stay open. */
const LENT_MIN = 8;
/** Times that a job is run again for want of descriptors, while there are any to give back. */
const JOB_RUNS_MAX = 8;

export interface FrugalFsOptions {
  /** Files that the process may have open. Default: without end. */
  readonly openFilesMax?: number | undefined;
  /** Every file that is opened for reading is lent. Default false. */
  readonly lendsAll?: boolean;
  /** Asks for `wanted` open lent files, and returns how many are granted: at least 1, if any is wanted. Default: all. */
  readonly claim?: (wanted: number) => number;
}

/** How many lent files may stay open in a process with this limit. */
export function lentFilesMax(openFilesMax: number): number {
  return Math.max(LENT_MIN, Math.floor((openFilesMax - RESERVE) * 0.75));
}

export class FrugalFs implements Fs {
  readonly #fs: Fs;
  readonly #lendsAll: boolean;
  /** Lent files with a descriptor, the one that has had it for longest first. */
  readonly #held: Set<LentFile>;
  /** How many there may be. */
  #heldMax: number;
  /** So many of them are left to other threads. */
  #setAside: number;
  readonly #claim: FrugalFsOptions['claim'];

  constructor(fs: Fs, { openFilesMax = Infinity, lendsAll = false, claim }: FrugalFsOptions = {}) {
    this.#fs = fs;
    this.#lendsAll = lendsAll;
    this.#held = new Set();
    this.#heldMax = lentFilesMax(openFilesMax);
    this.#setAside = 0;
    this.#claim = claim;
  }

  /** Opens a file for reads that nobody removes or changes before it is closed. */
  lend(path: string): FsFile {
    return new LentFile(path, this, this.#held);
  }

  /** For a lent file. @throws IoError */
  openToLend(path: string): FsFile {
    this.trim(1);
    return this.#retried(() => this.#fs.open(path, 'read'));
  }

  /** Leaves `count` descriptors to other threads, until the next call. */
  setAside(count: number): void {
    this.#setAside = count;
    this.trim();
  }

  /** Closes the oldest lent files until the others, and `coming` new ones, are within the limits. */
  trim(coming = 0): void {
    const ownMax = Math.max(LENT_MIN, this.#heldMax - this.#setAside);
    const wanted = Math.min(this.#held.size + coming, ownMax);
    const granted = this.#claim?.(wanted) ?? wanted;
    for (const file of this.#held) {
      if (this.#held.size + coming <= granted) break;
      file.release();
    }
  }

  /** Gives the descriptors of all lent files back; false when there was none. From now on half as many are kept. */
  release(): boolean {
    if (this.#held.size === 0) return false;
    this.#heldMax = Math.max(LENT_MIN, Math.min(this.#heldMax, Math.floor(this.#held.size / 2)));
    for (const file of [...this.#held]) file.release();
    return true;
  }

  /** Runs a job that opens files elsewhere, and again when it ran out of descriptors which are lent here. */
  async runJob<T>(run: () => Promise<T>): Promise<T> {
    for (let runs = 1; ; runs++) {
      try {
        return await run();
      } catch (error) {
        const isShort = isOutOfDescriptors(error) || hasThreadStopped(error);
        // Reads that went on meanwhile have taken some again.
        if (!isShort || runs === JOB_RUNS_MAX || !this.release()) throw error;
      }
    }
  }

  open(path: string, mode: OpenMode): FsFile {
    if (this.#lendsAll && mode === 'read') return this.lend(path);
    return this.#retried(() => this.#fs.open(path, mode));
  }

  readFile(path: string): Uint8Array {
    return this.#retried(() => this.#fs.readFile(path));
  }

  stat(path: string): FileStat | undefined {
    return this.#fs.stat(path);
  }

  lstat(path: string): FileStat | undefined {
    return this.#fs.lstat(path);
  }

  list(directory: string): string[] {
    return this.#retried(() => this.#fs.list(directory));
  }

  makeDirectory(directory: string): void {
    this.#fs.makeDirectory(directory);
  }

  rename(from: string, to: string): void {
    this.#fs.rename(from, to);
  }

  link(from: string, to: string): void {
    this.#fs.link(from, to);
  }

  remove(path: string): void {
    this.#fs.remove(path);
  }

  removeLater(path: string): Promise<void> {
    return this.#fs.removeLater(path);
  }

  removeDirectory(directory: string): void {
    this.#fs.removeDirectory(directory);
  }

  syncDirectory(directory: string): void {
    this.#retried(() => {
      this.#fs.syncDirectory(directory);
    });
  }

  freeBytes(path: string): number | undefined {
    return this.#fs.freeBytes(path);
  }

  lockDirectory(directory: string): DirectoryLock {
    return this.#fs.lockDirectory(directory);
  }

  join(...parts: string[]): string {
    return this.#fs.join(...parts);
  }

  realPath(path: string): string {
    return this.#fs.realPath?.(path) ?? path;
  }

  /** Once more with the descriptors of lent files: a call that found none has done nothing. */
  #retried<T>(call: () => T): T {
    try {
      return call();
    } catch (error) {
      if (!isOutOfDescriptors(error) || !this.release()) throw error;
      return call();
    }
  }
}

function isOutOfDescriptors(error: unknown): boolean {
  return error instanceof IoError && (error.errno === 'EMFILE' || error.errno === 'ENFILE');
}

/** As one does, with its own words for it, that finds no descriptors to begin with. */
function hasThreadStopped(error: unknown): boolean {
  return error instanceof NokvError && error.code === 'NOKV_IO' && error.details['op'] === 'job';
}

/** Only to be read; without a descriptor in between. */
class LentFile implements FsFile {
  readonly path: string;
  readonly #fs: FrugalFs;
  readonly #held: Set<LentFile>;
  /** undefined when the descriptor was given back. */
  #file: FsFile | undefined;
  #isClosed: boolean;

  constructor(path: string, fs: FrugalFs, held: Set<LentFile>) {
    this.path = path;
    this.#fs = fs;
    this.#held = held;
    this.#file = fs.openToLend(path);
    this.#isClosed = false;
    held.add(this);
  }

  read(target: Uint8Array, start: number, length: number, position: number): number {
    const file = this.#file ?? this.#reopen('read');
    return file.read(target, start, length, position);
  }

  size(): number {
    return (this.#file ?? this.#reopen('stat')).size();
  }

  write(): never {
    throw this.#closed('write');
  }

  truncate(): never {
    throw this.#closed('truncate');
  }

  sync(): Promise<void> {
    return Promise.reject(this.#closed('sync'));
  }

  syncBlocking(): never {
    throw this.#closed('sync');
  }

  close(): void {
    this.#isClosed = true;
    this.release();
  }

  release(): void {
    this.#held.delete(this);
    this.#file?.close();
    this.#file = undefined;
  }

  #reopen(op: string): FsFile {
    if (this.#isClosed) throw this.#closed(op);
    const file = this.#fs.openToLend(this.path);
    this.#file = file;
    this.#held.add(this);
    return file;
  }

  #closed(op: string): IoError {
    return new IoError({ op, path: this.path, errno: 'EBADF' });
  }
}
