/**
 * A file system that keeps one workdir in memory, like a tmpfs that is mounted there. Every other path leads to the
 * real disk, so that backups, exports and ingests work. As between two mounts, a link or rename across the boundary
 * fails with EXDEV.
 *
 * The root is a relative name without separators. It cannot be confused with a caller's path, because the engine makes
 * those absolute. Paths below the root use `/` on every platform.
 */

import { posix } from 'node:path';
import type {
  Clock,
  DirectoryLock,
  DirectoryThreads,
  FileAccess,
  FileStat,
  Fs,
  FsFile,
  OpenMode,
} from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { directorySync } from '../../base/files/sync-steps.js';
import { sortNames } from '../names.js';
import { type FileContent, MemoryFile } from './memory-file.js';

type Entry = FileContent | 'directory';

/** The parent of the root. The engine syncs it when it creates the workdir. */
const PARENT = '.';

export class MemoryFs implements Fs {
  readonly #root: string;
  readonly #disk: Fs;
  readonly #clock: Clock;
  /** The files and directories in memory, by the path that `join` returns. */
  readonly #entries = new Map<string, Entry>();

  /** The root does not exist until `makeDirectory` creates it. */
  constructor(root: string, disk: Fs, clock: Clock) {
    this.#root = root;
    this.#disk = disk;
    this.#clock = clock;
  }

  open(path: string, mode: OpenMode, limit?: FileAccess): FsFile {
    if (!this.#isInMemory(path)) return this.#disk.open(path, mode, limit);
    if (mode === 'create') {
      this.#add('open', path, { pages: [], size: 0, modifiedMs: this.#clock.nowMs() });
    }
    return new MemoryFile(path, this.#file('open', path), mode !== 'read', this.#clock);
  }

  readFile(path: string): Uint8Array {
    if (!this.#isInMemory(path)) return this.#disk.readFile(path);
    const file = this.open(path, 'read');
    const bytes = new Uint8Array(file.size());
    file.read(bytes, 0, bytes.length, 0);
    return bytes;
  }

  stat(path: string): FileStat | undefined {
    if (!this.#isInMemory(path)) return this.#disk.stat(path);
    const entry = this.#entries.get(path);
    if (entry === undefined) return undefined;
    return entry === 'directory'
      ? { bytes: 0, isDirectory: true, isFile: false, modifiedMs: 0 }
      : { bytes: entry.size, isDirectory: false, isFile: true, modifiedMs: entry.modifiedMs };
  }

  lstat(path: string): FileStat | undefined {
    return this.#isInMemory(path) ? this.stat(path) : this.#disk.lstat(path);
  }

  list(directory: string): string[] {
    if (!this.#isInMemory(directory)) return this.#disk.list(directory);
    this.#mustBeDirectory('list', directory);
    const paths = [...this.#entries.keys()].filter((path) => posix.dirname(path) === directory);
    return sortNames(paths.map((path) => posix.basename(path)));
  }

  makeDirectory(directory: string, limit?: FileAccess): void {
    if (!this.#isInMemory(directory)) return this.#disk.makeDirectory(directory, limit);
    if (this.#entries.get(directory) === 'directory') return;
    if (directory !== this.#root) this.makeDirectory(posix.dirname(directory));
    this.#add('mkdir', directory, 'directory');
  }

  /** Only files can be renamed in memory. */
  rename(from: string, to: string): void {
    if (!this.#areInMemory('rename', from, to)) return this.#disk.rename(from, to);
    const content = this.#file('rename', from);
    this.#mustBeDirectory('rename', posix.dirname(to));
    if (this.#entries.get(to) === 'directory') throw failure('rename', to, 'EISDIR');
    this.#entries.delete(from);
    this.#entries.set(to, content);
  }

  link(from: string, to: string): void {
    if (this.#areInMemory('link', from, to)) this.#add('link', to, this.#file('link', from));
    else this.#disk.link(from, to);
  }

  remove(path: string): void {
    if (!this.#isInMemory(path)) return this.#disk.remove(path);
    this.#file('remove', path);
    this.#entries.delete(path);
  }

  async removeLater(path: string): Promise<void> {
    if (this.#isInMemory(path)) this.remove(path);
    else await this.#disk.removeLater(path);
  }

  removeDirectory(directory: string): void {
    if (!this.#isInMemory(directory)) return this.#disk.removeDirectory(directory);
    if (this.list(directory).length > 0) throw failure('remove', directory, 'ENOTEMPTY');
    this.#entries.delete(directory);
  }

  syncDirectory(directory: string): void {
    if (directory !== PARENT && !this.#isInMemory(directory)) this.#disk.syncDirectory(directory);
  }

  async syncDirectoryLater(directory: string): Promise<void> {
    if (!this.#isInMemory(directory)) await directorySync(this.#disk, directory).sync();
  }

  freeBytes(path: string): number | undefined {
    return this.#isInMemory(path) ? undefined : this.#disk.freeBytes(path);
  }

  /**
   * Only one database can reach the root, so its lock excludes nothing. The database releases it last, which frees the
   * memory.
   */
  lockDirectory(directory: string): DirectoryLock {
    if (directory !== this.#root) return this.#disk.lockDirectory(directory);
    return { release: () => this.#entries.clear() };
  }

  join(...parts: string[]): string {
    return this.#isInMemory(parts[0] ?? '') ? posix.join(...parts) : this.#disk.join(...parts);
  }

  realPath(path: string): string {
    return this.#isInMemory(path) ? path : (this.#disk.realPath?.(path) ?? path);
  }

  openThreads(directory: string): DirectoryThreads | undefined {
    return this.#isInMemory(directory) ? undefined : this.#disk.openThreads?.(directory, this.#disk);
  }

  #isInMemory(path: string): boolean {
    return path === this.#root || path.startsWith(`${this.#root}/`);
  }

  /** True if both paths are in memory, false if both are on the disk. @throws IoError EXDEV otherwise */
  #areInMemory(op: string, from: string, to: string): boolean {
    if (this.#isInMemory(from) !== this.#isInMemory(to)) throw failure(op, from, 'EXDEV');
    return this.#isInMemory(from);
  }

  #add(op: string, path: string, entry: Entry): void {
    if (this.#entries.has(path)) throw failure(op, path, 'EEXIST');
    if (path !== this.#root) this.#mustBeDirectory(op, posix.dirname(path));
    this.#entries.set(path, entry);
  }

  #file(op: string, path: string): FileContent {
    const entry = this.#entries.get(path);
    if (typeof entry === 'object') return entry;
    throw failure(op, path, entry === undefined ? 'ENOENT' : 'EISDIR');
  }

  #mustBeDirectory(op: string, path: string): void {
    const entry = this.#entries.get(path);
    if (entry !== 'directory') throw failure(op, path, entry === undefined ? 'ENOENT' : 'ENOTDIR');
  }
}

function failure(op: string, path: string, errno: string): IoError {
  return new IoError({ op, path, errno });
}
