/**
 * The real disk over the synchronous calls of node:fs. Every failed system call becomes an
 * IoError(op, path, errno); the meaning of each method is in base/env.ts.
 */

import {
  closeSync,
  constants,
  existsSync,
  linkSync,
  lstatSync,
  openSync,
  renameSync,
  statfsSync,
  statSync,
} from 'node:fs';
import { dirname, join, sep } from 'node:path';
import type { DirectoryLock, DirectoryThreads, FileAccess, FileStat, Fs, FsFile, Host, OpenMode } from '../base/env.js';
import { IoError } from '../base/errors.js';
import { runBlocking, runOffThread, type SyncSteps } from '../base/files/sync-steps.js';
import { SerialQueue } from '../base/serial-queue.js';
import { syncDirectory, syncDirectoryBlocking } from './directory-sync.js';
import { createDirectory, createFile, handOver, isForeignLink } from './hand-over.js';
import { type DirectoryLockOptions, takeDirectoryLockSteps } from './lock/directory-lock.js';
import { LeasedFile, type LockLease } from './lock/lock-lease.js';
import { LostFiles } from './lost-files.js';
import { sortNames } from './names.js';
import { accessOf, creationMode, setAccess } from './node-access.js';
import { FILE_MODE, NodeFile } from './node-file.js';
import { createNodeHost } from './node-host.js';
import { deleteDirectory, deleteFile, listUndeleted } from './platform/deletion.js';
import { isFileAt, OPEN_FILES_HOLD_NAMES, retryWhileInUse } from './platform/files.js';
import { IS_DISK_KNOWN } from './platform/locks.js';
import { closeLater } from './pooled-calls.js';
import { realPathOf } from './real-path.js';
import { reflink } from './reflink.js';
import { errnoOf, toIoError } from './system-error.js';

export interface NodeFsOptions {
  /** Leave the access times of files that are opened for reading alone, where the system can. Default false. */
  readonly keepAccessTimes?: boolean;
  /** The identity recorded in the locks that this file system takes. Default: this process on this machine. */
  readonly host?: Host;
  /** Options for those locks, for tests. */
  readonly lock?: DirectoryLockOptions;
  /** Implements `Fs.openThreads`. Default: there are no threads. */
  readonly openThreads?: (directory: string) => DirectoryThreads | undefined;
}

const DIRECTORY_MODE = 0o777;

/**
 * Creates a directory and its parents. Another process may create any of them at the same time. Node's recursive
 * mkdirSync loops forever if a file system such as /proc reports ENOENT although the parent exists, so this function
 * tries each directory at most twice.
 */
function mkdirWithParents(directory: string, limit?: FileAccess, isParent = false): void {
  const create = (): void => {
    try {
      const mode = creationMode(directory, DIRECTORY_MODE, isParent ? undefined : limit);
      createDirectory(directory, mode, limit);
    } catch (error) {
      const errno = errnoOf(error);
      // ENOTEMPTY comes from the rename of root's draft (hand-over.ts). Windows reports EPERM for the root of a drive.
      const exists = errno === 'EEXIST' || errno === 'ENOTEMPTY' || (errno === 'EPERM' && existsSync(directory));
      if (!exists || !statSync(directory).isDirectory()) throw error;
    }
  };
  try {
    create();
  } catch (error) {
    const parent = dirname(directory);
    if (errnoOf(error) !== 'ENOENT' || parent === directory) throw error;
    if (!existsSync(parent)) mkdirWithParents(parent, limit, true);
    create();
  }
}

const OPEN_FLAGS: Readonly<Record<OpenMode, number>> = {
  read: constants.O_RDONLY,
  create: constants.O_RDWR | constants.O_CREAT | constants.O_EXCL,
  update: constants.O_RDWR,
};

export class NodeFs implements Fs {
  readonly #host: Host;
  readonly #lockOptions: DirectoryLockOptions;
  /** The leases of locked workdirs on shared disks. */
  readonly #leases = new Set<LockLease>();
  /** The move detectors of all locked workdirs. */
  readonly #places = new Set<HeldPlace>();
  /** The loss detectors of all locked workdirs. */
  readonly #losses = new Set<LostFiles>();
  readonly #removals = new SerialQueue();
  /** O_NOATIME, or 0. */
  readonly #readFlag: number;
  readonly #openThreads: NodeFsOptions['openThreads'];

  constructor(options: NodeFsOptions = {}) {
    this.#host = options.host ?? createNodeHost();
    this.#lockOptions = options.lock ?? {};
    this.#openThreads = options.openThreads;
    // The constant is absent outside Linux.
    const noAccessTime = constants.O_NOATIME as number | undefined;
    this.#readFlag = options.keepAccessTimes === true ? (noAccessTime ?? 0) : 0;
  }

  open(path: string, mode: OpenMode, limit?: FileAccess): FsFile {
    try {
      this.#mustLeadTo(path, 'open');
      if (mode === 'read' && this.#readFlag !== 0) return this.#openQuietly(path);
      const lease = mode === 'read' ? undefined : this.#mustHold(path);
      const descriptor =
        mode === 'create'
          ? createFile(path, OPEN_FLAGS.create, creationMode(path, FILE_MODE, limit), limit)
          : openSync(path, OPEN_FLAGS[mode]);
      const file = lease === undefined ? new NodeFile(path, descriptor) : new LeasedFile(path, descriptor, lease);
      if (mode !== 'read') for (const losses of this.#losses) losses.track(file, descriptor);
      return file;
    } catch (error) {
      throw toIoError('open', path, error);
    }
  }

  /** O_NOATIME is for the owner of a file only; others fall back to an ordinary open. */
  #openQuietly(path: string): FsFile {
    try {
      return new NodeFile(path, openSync(path, constants.O_RDONLY | this.#readFlag));
    } catch (error) {
      if (errnoOf(error) !== 'EPERM') throw error;
      return new NodeFile(path, openSync(path, constants.O_RDONLY));
    }
  }

  #mustLeadTo(path: string, op: string): void {
    for (const place of this.#places) place.mustLeadTo(path, op);
  }

  /**
   * Checks and returns the lease that covers `path`, if any. Call it before each change. @throws IoError if the lease
   * is lost
   */
  #mustHold(path: string): LockLease | undefined {
    if (this.#leases.size === 0) return undefined;
    for (const lease of this.#leases) {
      if (!lease.covers(path)) continue;
      lease.mustHold(path);
      return lease;
    }
    return undefined;
  }

  readFile(path: string): Uint8Array {
    const file = this.open(path, 'read');
    try {
      const content = new Uint8Array(file.size());
      const count = file.read(content, 0, content.length, 0);
      return count === content.length ? content : content.slice(0, count);
    } finally {
      file.close();
    }
  }

  stat(path: string): FileStat | undefined {
    return this.#statWith(statSync, path);
  }

  lstat(path: string): FileStat | undefined {
    return this.#statWith(lstatSync, path);
  }

  #statWith(call: typeof statSync, path: string): FileStat | undefined {
    try {
      const found = call(path, { throwIfNoEntry: false });
      if (found === undefined) return undefined;
      const isDirectory = found.isDirectory();
      const bytes = isDirectory ? 0 : found.size;
      const stat = { bytes, isDirectory, isFile: found.isFile(), modifiedMs: found.mtimeMs };
      return stat.isFile && found.nlink > 1 ? { hardLinkId: `${found.dev}:${found.ino}`, ...stat } : stat;
    } catch (error) {
      const errno = errnoOf(error);
      // A symlink loop counts as a missing file.
      if (errno === 'ENOTDIR' || errno === 'ELOOP') return undefined;
      throw toIoError('stat', path, error);
    }
  }

  list(directory: string): string[] {
    try {
      return sortNames(listUndeleted(directory));
    } catch (error) {
      throw toIoError('list', directory, error);
    }
  }

  makeDirectory(directory: string, limit?: FileAccess): void {
    this.#mustLeadTo(directory, 'mkdir');
    this.#mustHold(directory);
    try {
      mkdirWithParents(directory, limit);
    } catch (error) {
      throw toIoError('mkdir', directory, error);
    }
  }

  rename(from: string, to: string): void {
    this.#mustLeadTo(to, 'rename');
    this.#mustHold(to);
    try {
      retryWhileInUse(() => renameSync(from, to));
    } catch (error) {
      throw toIoError('rename', from, error);
    }
  }

  link(from: string, to: string): void {
    this.#mustLeadTo(to, 'link');
    this.#mustHold(to);
    try {
      const source = lstatSync(from);
      // On Linux the second name would be one of the symlink, and end with the file that it points to.
      if (source.isSymbolicLink()) throw new IoError({ op: 'link', path: from, errno: 'ENOTSUP' });
      if (isForeignLink(from, source, to)) throw new IoError({ op: 'link', path: from, errno: 'EPERM' });
      linkSync(from, to);
    } catch (error) {
      throw toIoError('link', from, error);
    }
  }

  reflink(from: string, to: string, limit?: FileAccess): boolean {
    this.#mustLeadTo(to, 'open');
    this.#mustHold(to);
    try {
      return reflink(from, to, limit);
    } catch (error) {
      throw toIoError('open', to, error);
    }
  }

  remove(path: string): void {
    this.#mustLeadTo(path, 'remove');
    this.#mustHold(path);
    try {
      retryWhileInUse(() => deleteFile(path));
    } catch (error) {
      throw toIoError('remove', path, error);
    }
  }

  /** Removes a file in the background. Removals run one at a time, so that they use only one descriptor. */
  removeLater(path: string): Promise<void> {
    return this.#removals.run(() => this.#removeOpen(path));
  }

  /**
   * Unlinks the file in this thread, because the path could lead to another directory by the time the thread pool runs.
   * The slow part, freeing the blocks, happens in the asynchronous close.
   */
  async #removeOpen(path: string): Promise<void> {
    let descriptor: number;
    try {
      descriptor = openSync(path, constants.O_RDONLY);
    } catch {
      this.remove(path);
      return;
    }
    try {
      this.remove(path);
    } finally {
      await new Promise<void>((resolve) => {
        closeLater(descriptor, () => resolve());
      });
    }
  }

  removeDirectory(directory: string): void {
    this.#mustLeadTo(directory, 'remove');
    this.#mustHold(directory);
    try {
      retryWhileInUse(() => deleteDirectory(directory));
    } catch (error) {
      throw toIoError('remove', directory, error);
    }
  }

  syncDirectory(directory: string): void {
    try {
      syncDirectoryBlocking(directory);
    } catch (error) {
      throw toIoError('syncdir', directory, error);
    }
  }

  async syncDirectoryLater(directory: string): Promise<void> {
    try {
      await syncDirectory(directory);
    } catch (error) {
      throw toIoError('syncdir', directory, error);
    }
  }

  freeBytes(path: string): number | undefined {
    try {
      const found = statfsSync(path);
      return found.bavail * found.bsize;
    } catch (error) {
      const errno = errnoOf(error);
      if (errno === 'ENOSYS' || errno === 'ENOTSUP') return undefined;
      throw toIoError('stat', path, error);
    }
  }

  lockDirectory(directory: string): DirectoryLock {
    return runBlocking(this.#lockSteps(directory));
  }

  async lockDirectoryLater(directory: string, user: Fs): Promise<DirectoryLock> {
    if (this.#isWrappedBy(user)) return user.lockDirectory(directory);
    return runOffThread(this.#lockSteps(directory));
  }

  *#lockSteps(directory: string): SyncSteps<DirectoryLock> {
    const held = yield* takeDirectoryLockSteps(directory, this.#host, this.#lockOptions);
    const { lease } = held;
    if (lease !== undefined) this.#leases.add(lease);
    const { realPath } = held;
    const place = HeldPlace.of(realPath);
    if (place !== undefined) this.#places.add(place);
    const losses = new LostFiles(realPath, place?.descriptor, IS_DISK_KNOWN && lease === undefined);
    this.#losses.add(losses);
    let isHeld = true;
    return {
      isOfCopy: held.isOfCopy,
      isDisplaced: () => held.isDisplaced(),
      lostFiles: (user) => (this.#isWrappedBy(user) ? undefined : losses),
      markWorkdir: () => held.markWorkdir(),
      release: () => {
        if (!isHeld) return;
        isHeld = false;
        if (lease !== undefined) this.#leases.delete(lease);
        if (place !== undefined) this.#places.delete(place);
        this.#losses.delete(losses);
        place?.close();
        held.release();
      },
    };
  }

  join(...parts: string[]): string {
    return join(...parts);
  }

  realPath(path: string): string {
    return realPathOf(path);
  }

  accessOf(path: string): FileAccess | undefined {
    try {
      return accessOf(path);
    } catch (error) {
      throw toIoError('stat', path, error);
    }
  }

  handOver(path: string, limit: FileAccess, groupMode?: number): void {
    try {
      handOver(path, limit, groupMode);
    } catch (error) {
      throw toIoError('chown', path, error);
    }
  }

  setAccess(path: string, access: FileAccess): void {
    try {
      setAccess(path, access);
    } catch (error) {
      throw toIoError('chmod', path, error);
    }
  }

  openThreads(directory: string, user: Fs): DirectoryThreads | undefined {
    return this.#isWrappedBy(user) ? undefined : this.#openThreads?.(directory);
  }

  #isWrappedBy(user: Fs): boolean {
    // All fields are private, so an own property is a method that the program has replaced.
    return user !== this || Object.keys(this).length > 0;
  }
}

/**
 * Detects that an open workdir was moved. The engine finds its files by path, so if the directory were replaced, for
 * example by a restored backup, further file operations would corrupt both. Each lookup under the workdir therefore
 * first checks that the path still leads to the directory that was opened. Operations resume if the directory is moved
 * back.
 */
class HeldPlace {
  readonly #directory: string;
  /** The prefix of every path in the directory. */
  readonly #prefix: string;
  /**
   * The open descriptor keeps the inode number from being reused, or from changing on file systems that synthesize it.
   */
  readonly descriptor: number;

  private constructor(directory: string, descriptor: number) {
    this.#directory = directory;
    this.#prefix = join(directory, sep);
    this.descriptor = descriptor;
  }

  /**
   * Returns undefined if the directory cannot be opened, and on Windows, which does not move a directory with open
   * files.
   */
  static of(directory: string): HeldPlace | undefined {
    if (OPEN_FILES_HOLD_NAMES) return undefined;
    try {
      return new HeldPlace(directory, openSync(directory, constants.O_RDONLY));
    } catch {
      return undefined;
    }
  }

  /**
   * Call this before looking up `path`. @throws IoError ESTALE if `path` is in the directory and the directory has
   * moved
   */
  mustLeadTo(path: string, op: string): void {
    if (!path.startsWith(this.#prefix) || isFileAt(this.#directory, this.descriptor)) return;
    throw new IoError({ op, path, errno: 'ESTALE' });
  }

  /** Call this only once. */
  close(): void {
    closeSync(this.descriptor);
  }
}
