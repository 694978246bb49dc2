/**
 * One thread's view of a simulated disk that several processes share. The thread's death closes its files and releases
 * its locks, and leaves the disk to the others. Its asynchronous calls end in events of the thread, so a freeze delays
 * them and its death drops them.
 */

import type { DirectoryLock, FileStat, Fs, FsFile, OpenMode } from '../../../base/env.js';
import { IoError, LockedError } from '../../../base/errors.js';
import { EVENT_KINDS } from '../world/event-kind.js';
import type { SimProcess } from '../world/process.js';
import type { MemFs } from './mem-fs.js';

/** The kernel copies a write page by page, so another process may see a part of it, and a kill may leave one. */
const PAGE_BYTES = 4096;
const READ_US = 100;

/** Makes single syncs much slower than the others. */
export interface SyncStalls {
  /** Returns the extra time of the next sync in microseconds, which is mostly 0. */
  nextUs(): number;
  /** Lets time pass within the running event. */
  block(us: number): void;
}

export class ProcessFs implements Fs {
  /** Called before each change of the disk. It may kill the thread, and the change then does not happen. */
  beforeChange: (what: string) => void = () => undefined;
  readonly process: SimProcess;
  readonly files = new Set<FsFile>();
  readonly locks = new Set<DirectoryLock>();
  readonly #disk: MemFs;
  readonly #stalls: SyncStalls | undefined;

  constructor(disk: MemFs, process: SimProcess, stalls?: SyncStalls) {
    this.#disk = disk;
    this.#stalls = stalls;
    this.process = process;
  }

  simulateThread<T>(work: () => T): T {
    return this.#disk.simulateThread(work);
  }

  /** Lets the time of a blocking sync pass. */
  awaitBlockingSync(): void {
    this.#stalls?.block(this.#stalls.nextUs());
  }

  /** Does what the kernel does when the thread has ended. */
  releaseAll(): void {
    for (const file of this.files) file.close();
    for (const lock of this.locks) lock.release();
  }

  /** Returns the disk for a call. @throws IoError if the thread is dead */
  enter(op: string, path: string): MemFs {
    if (this.process.isDead) throw new IoError({ op, path, errno: 'EIO' });
    return this.#disk;
  }

  /** Like `enter`, for a call that changes the disk. */
  change(op: string, path: string): MemFs {
    if (!this.process.isDead) this.beforeChange(`${op} ${path}`);
    return this.enter(op, path);
  }

  /** Settles like `work`, but in an event of the thread. */
  later<T>(work: Promise<T>, delayUs = 0): Promise<T> {
    return work.finally(() => new Promise<void>((resolve) => this.process.post(delayUs, EVENT_KINDS.disk, resolve)));
  }

  open(path: string, mode: OpenMode): FsFile {
    const disk = mode === 'create' ? this.change('create', path) : this.enter('open', path);
    return new ProcessFile(this, disk.open(path, mode));
  }

  readFile(path: string): Uint8Array {
    return this.enter('open', path).readFile(path);
  }

  stat(path: string): FileStat | undefined {
    return this.enter('stat', path).stat(path);
  }

  lstat(path: string): FileStat | undefined {
    return this.stat(path);
  }

  list(directory: string): string[] {
    return this.enter('list', directory).list(directory);
  }

  makeDirectory(directory: string): void {
    const exists = this.stat(directory) !== undefined;
    (exists ? this.#disk : this.change('mkdir', directory)).makeDirectory(directory);
  }

  rename(from: string, to: string): void {
    this.change('rename', from).rename(from, to);
  }

  link(from: string, to: string): void {
    this.change('link', from).link(from, to);
  }

  reflink(from: string, to: string): boolean {
    return this.change('reflink', from).reflink(from, to);
  }

  remove(path: string): void {
    this.change('remove', path).remove(path);
  }

  async removeLater(path: string): Promise<void> {
    await this.later(this.change('remove', path).removeLater(path));
  }

  removeDirectory(directory: string): void {
    this.change('remove', directory).removeDirectory(directory);
  }

  syncDirectory(directory: string): void {
    this.change('syncdir', directory).syncDirectory(directory);
    this.awaitBlockingSync();
  }

  async syncDirectoryLater(directory: string): Promise<void> {
    await this.later(this.change('syncdir', directory).syncDirectoryLater(directory));
  }

  freeBytes(path: string): number | undefined {
    return this.enter('stat', path).freeBytes(path);
  }

  /** Only the owner of a shared database takes a lock on such a disk, and the error says so. */
  lockDirectory(directory: string): DirectoryLock {
    let taken: DirectoryLock;
    try {
      taken = this.enter('lock', directory).lockDirectory(directory);
    } catch (error) {
      if (!(error instanceof LockedError)) throw error;
      throw new LockedError({ workdir: directory, holder: 'an owner', multiProcess: true });
    }
    const lock = {
      release: (): void => {
        this.locks.delete(lock);
        taken.release();
      },
    };
    this.locks.add(lock);
    return lock;
  }

  join(...parts: string[]): string {
    return this.#disk.join(...parts);
  }
}

class ProcessFile implements FsFile {
  readonly path: string;
  readonly #fs: ProcessFs;
  readonly #file: FsFile;

  constructor(fs: ProcessFs, file: FsFile) {
    this.path = file.path;
    this.#fs = fs;
    this.#file = file;
    fs.files.add(this);
  }

  read(target: Uint8Array, start: number, length: number, position: number): number {
    return this.#file.read(target, start, length, position);
  }

  async readAsync(target: Uint8Array, start: number, length: number, position: number): Promise<number> {
    return this.#fs.later(Promise.resolve(this.read(target, start, length, position)), READ_US);
  }

  /** A write that crosses a page boundary happens in two steps. */
  write(source: Uint8Array, start: number, length: number, position: number): number {
    const first = Math.min(length, PAGE_BYTES - (position % PAGE_BYTES));
    this.#fs.change('write', this.path);
    const count = this.#file.write(source, start, first, position);
    if (count === length || count < first) return count;
    this.#fs.change('write the rest of', this.path);
    return first + this.#file.write(source, start + first, length - first, position + first);
  }

  truncate(size: number): void {
    this.#fs.change('truncate', this.path);
    this.#file.truncate(size);
  }

  size(): number {
    return this.#file.size();
  }

  async sync(): Promise<void> {
    this.#fs.change('sync', this.path);
    await this.#fs.later(this.#file.sync());
  }

  syncBlocking(): void {
    this.#fs.change('sync', this.path);
    this.#file.syncBlocking();
    this.#fs.awaitBlockingSync();
  }

  close(): void {
    this.#fs.files.delete(this);
    this.#file.close();
  }
}
