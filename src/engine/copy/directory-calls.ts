/**
 * Every access to a backup directory, as calls whose arguments and results are plain data. The calls block, so they run
 * in the threads of `Fs.openThreads` if the file system has them. One instance serves one thread, and owns the locks
 * that were taken in it.
 */

import type { DirectoryCall, DirectoryLock, FileAccess, FileStat, Fs } from '../../base/env.js';
import { IoError, LockedError } from '../../base/errors.js';
import { isForbidden, isSharedBeyond, restrictAccess } from '../../base/files/file-access.js';
import { withBlockingSyncs } from '../../base/files/job-steps.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { runBlocking } from '../../base/files/sync-steps.js';
import { writeWhole } from '../../base/files/write-whole.js';
import { makeDirectorySteps, syncAncestorsSteps } from '../files/durable-directory.js';
import { LOCK_NAME } from '../files/file-names.js';
import { freeBytes } from '../files/free-bytes.js';
import type { TableMeta } from '../sst/table-meta.js';
import { TableReader } from '../sst/table-reader.js';
import { type BackupFileJob, type BackupFileResult, backupFileSteps } from './file-copy.js';

export interface DirectoryEntry extends FileStat {
  readonly name: string;
}

export type CallName = Exclude<keyof DirectoryCalls, 'run'>;

/** Every method throws IoError. A `limit` bounds the access to what the method creates. */
export class DirectoryCalls {
  readonly #fs: Fs;
  readonly #locks = new Map<string, DirectoryLock>();

  constructor(fs: Fs) {
    this.#fs = fs;
  }

  run({ name, args }: Pick<DirectoryCall, 'name' | 'args'>): unknown {
    return (this[name as CallName] as (...args: readonly unknown[]) => unknown)(...args);
  }

  realPath(path: string): string {
    return this.#fs.realPath?.(path) ?? path;
  }

  stat(path: string): FileStat | undefined {
    return this.#fs.stat(path);
  }

  /** Returns Infinity if the free space is unknown. */
  freeBytes(directory: string): number {
    return freeBytes({ fs: this.#fs }, directory);
  }

  accessOf(path: string): FileAccess | undefined {
    return this.#fs.accessOf?.(path);
  }

  /**
   * Restricts a folder of the target. Returns true if the folder now keeps its content within the limit, whatever the
   * modes of its files. A group that shares the folder keeps its access, because its members could not write their own
   * backups otherwise.
   */
  restrict(path: string, limit: FileAccess): boolean {
    const [fs, access] = [this.#fs, this.accessOf(path)];
    // The owner of the target can make a link lead to any directory of this process.
    if (fs.lstat(path)?.isDirectory !== true) return false;
    const target = this.accessOf(fs.join(path, '..'));
    // In a target that root shares with another group, a folder root:root is writable only because of root's umask.
    const isSharedByRoot = target?.uid === 0 && limit.uid === 0 && target.gid === limit.gid && (limit.mode & 0o070) > 0;
    const isLeftByRoot = isSharedByRoot && access?.uid === 0 && access.gid === 0;
    if (access !== undefined && !isLeftByRoot && isSharedBeyond(access, limit)) {
      restrictAccess(fs, path, { ...access, mode: 0o770 });
      return false;
    }
    if (!restrictAccess(fs, path, limit)) return false;
    const targetUid = target?.uid ?? 0;
    // The members of the new group keep the access that they had as other users.
    if (targetUid === limit.uid) fs.handOver?.(path, limit, ((access?.mode ?? 0) & 0o007) << 3);
    // A folder of root counts as the target owner's, who gets it with all its files when root backs up a workdir
    // of that user.
    const folderUid = this.accessOf(path)?.uid ?? 0;
    const uid = folderUid === 0 ? targetUid : folderUid;
    return uid === 0 || uid === limit.uid;
  }

  list(directory: string): string[] {
    return this.#fs.list(directory);
  }

  /** Omits lock files, and entries that file systems add by themselves. A missing directory has no entries. */
  entries(directory: string): DirectoryEntry[] {
    const names = unlessAbsent(() => this.#fs.list(directory)) ?? [];
    return names.flatMap((name) => {
      if (isOfLock(name) || isStrayName(name)) return [];
      const stat = this.#fs.stat(this.#fs.join(directory, name));
      return stat === undefined ? [] : [{ name, ...stat }];
    });
  }

  /** Returns undefined if the file does not exist. */
  read(path: string): Uint8Array | undefined {
    return unlessAbsent(() => this.#fs.readFile(path));
  }

  readRange(path: string, start: number, length: number): Uint8Array | undefined {
    const file = unlessAbsent(() => this.#fs.open(path, 'read'));
    if (file === undefined) return undefined;
    try {
      const bytes = new Uint8Array(length);
      return bytes.subarray(0, file.read(bytes, 0, length, start));
    } finally {
      file.close();
    }
  }

  /** @throws CorruptionError */
  tableMeta(path: string): TableMeta {
    const reader = TableReader.openAlone(this.#fs, path);
    reader.close();
    return reader.meta;
  }

  makeDirectory(directory: string, limit: FileAccess | undefined): void {
    runBlocking(makeDirectorySteps(this.#fs, directory, limit));
  }

  /** Creates the directory of a temporary file, and removes the file if an interrupted write has left it. */
  prepareDraft(path: string, limit: FileAccess | undefined): void {
    this.makeDirectory(this.#fs.join(path, '..'), limit);
    if (this.#fs.stat(path) !== undefined) this.#fs.remove(path);
  }

  /** Writes and syncs a piece of a file. The piece at position 0 creates the file. */
  async write(path: string, bytes: Uint8Array, position: number, limit: FileAccess | undefined): Promise<void> {
    const file = this.#fs.open(path, position === 0 ? 'create' : 'update', limit);
    try {
      const done = (await file.writeUncached?.(bytes, position)) ?? 0;
      writeWhole(file, bytes, done, bytes.length - done, position + done);
      await file.sync();
    } finally {
      file.close();
    }
  }

  /** Gives a draft the owner and the mode of the first of `models` that exists. */
  takeAccess(draft: string, models: readonly string[]): void {
    const access = models.map((path) => this.accessOf(path)).find((one) => one !== undefined);
    if (access !== undefined) this.#fs.setAccess?.(draft, { ...access, mode: access.mode & 0o777 });
  }

  /** Creates an empty file durably. */
  createEmpty(path: string, limit: FileAccess | undefined): void {
    this.#fs.open(path, 'create', limit).close();
    this.#fs.syncDirectory(this.#fs.join(path, '..'));
  }

  /** @throws the errors of `backupFileSteps` */
  backUpFile(job: BackupFileJob): BackupFileResult {
    const steps = withBlockingSyncs(backupFileSteps(job, this.#fs));
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
    }
  }

  rename(from: string, to: string): void {
    this.#fs.rename(from, to);
  }

  /**
   * Like `rename`, for a file that a process may have open. Windows lets such a file be moved, but not replaced. It is
   * then moved to a temporary name first.
   */
  replace(from: string, to: string): void {
    const [fs, aside] = [this.#fs, `${to}.tmp`];
    try {
      return fs.rename(from, to);
    } catch (error) {
      if (!isForbidden(error)) throw error;
    }
    fs.rename(to, aside);
    try {
      fs.rename(from, to);
    } catch (error) {
      fs.rename(aside, to);
      throw error;
    }
    fs.remove(aside);
  }

  /** Renames a file within its directory, durably. */
  publish(draft: string, path: string): void {
    this.#fs.rename(draft, path);
    this.#fs.syncDirectory(this.#fs.join(path, '..'));
  }

  syncDirectory(directory: string): void {
    this.#fs.syncDirectory(directory);
  }

  /** Syncs the entries of a directory and of its ancestors in their parents. */
  syncNames(directory: string): void {
    runBlocking(syncAncestorsSteps(this.#fs, directory));
  }

  /** Removes a file if it exists. The removal is not durable. */
  discard(path: string): void {
    unlessAbsent(() => this.#fs.remove(path));
  }

  /** Removes a file durably if it exists, and then up to `depth` of the directories above it while they are empty. */
  remove(path: string, depth: number): void {
    const fs = this.#fs;
    let parent = fs.join(path, '..');
    unlessAbsent(() => {
      fs.remove(path);
      fs.syncDirectory(parent);
    });
    try {
      for (let i = 0; i < depth; i++, parent = fs.join(parent, '..')) fs.removeDirectory(parent);
    } catch (error) {
      // The directory is not empty.
      if (!(error instanceof IoError)) throw error;
    }
  }

  /**
   * The caller chooses `id`, so that it can release the lock without waiting for this call. @throws as
   * `Fs.lockDirectory`
   */
  lock(directory: string, id: string): void {
    this.#locks.set(id, this.#fs.lockDirectory(directory));
  }

  /** @throws LockedError if the lock was taken in a thread that has died since */
  confirmLock(directory: string, id: string): void {
    if (!this.#locks.has(id)) {
      throw new LockedError({
        workdir: directory,
        holder: 'any process, because the lock was lost',
      });
    }
  }

  unlock(id: string): void {
    const lock = this.#locks.get(id);
    this.#locks.delete(id);
    lock?.release();
  }
}

export function isOfLock(name: string): boolean {
  return name === LOCK_NAME || name.startsWith(`${LOCK_NAME}.`);
}

function unlessAbsent<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof IoError && /^(ENOENT|ENOTDIR)$/.test(error.errno)) return undefined;
    throw error;
  }
}
