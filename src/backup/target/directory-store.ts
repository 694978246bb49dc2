/**
 * A backup target in a directory. An object is a file, which is written as `<name>.tmp`, synced and then renamed.
 * Listings omit these temporary files, lock files, and entries that file systems add by themselves. Nothing is created
 * until the first put or lock.
 *
 * The directory is reached only through `disk`, never through `env.fs`, so that a hung target cannot block the calling
 * thread.
 */

import type { Env, FileAccess, FileStat, Fs } from '../../base/env.js';
import { refineHint } from '../../base/errors.js';
import { isForbidden, limitOfCopies, limitOfHashes, privateLimit } from '../../base/files/file-access.js';
import { KEY_NAME } from '../../base/files/marker-names.js';
import { lockPatiently } from '../../base/files/patient-lock.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { MIB } from '../../base/limits.js';
import type { ObjectSource, ObjectStore, StoredObject, TargetContent, TargetLock } from '../../base/object-store.js';
import { isOfLock } from '../../engine/copy/directory-calls.js';
import { BACKUPS_NAME, CURRENT_NAME } from '../../engine/files/file-names.js';
import { newIdentity } from '../../engine/files/unique-identity.js';
import { TEMPORARY } from '../format.js';
import { isOwnTemporary } from './own-names.js';
import { TargetDisk } from './target-disk.js';

/** Each piece is synced, so a piece is larger than most objects. */
const PIECE_BYTES = 16 * MIB;
/** A write of this size runs beside the short calls. */
const BULK_BYTES = MIB;
const FORBIDDEN_HINT =
  'Run as the owner of that file, or as root, and check the permissions above it. A file that holds password hashes or ' +
  'the rows of a private workdir is closed to other users, even in an open directory (docs/operations/files.md)';

export class DirectoryStore implements ObjectStore {
  readonly disk: TargetDisk;
  /** Bounds the access to the files and folders that this store creates. */
  limit: FileAccess | undefined;
  /** The objects with password hashes that are being stored (password-hashes.ts). */
  readonly namesWithHashes = new Set<string>();
  readonly #env: Env;
  #realPath: string | undefined;

  constructor(env: Env, directory: string) {
    this.disk = new TargetDisk(env, directory);
    this.#env = env;
  }

  get directory(): string {
    return this.#realPath ?? this.disk.path;
  }

  get location(): string {
    return this.directory;
  }

  /**
   * Resolves the symbolic links of the directory once, so that a later change of a link does not redirect the store.
   */
  async settle(signal?: AbortSignal): Promise<void> {
    if (this.#realPath !== undefined) return;
    const path = await this.disk.call(signal, 'realPath', this.disk.path);
    this.#realPath ??= path;
  }

  /** Returns the path of an object or a folder. Call it only after `settle` or another asynchronous method. */
  pathOf(name: string): string {
    return this.#env.fs.join(this.directory, ...name.split('/').filter((part) => part !== ''));
  }

  /** Returns the limit for copies of an object at the top of the target. */
  async limitOf(name: string, signal?: AbortSignal): Promise<FileAccess | undefined> {
    await this.settle(signal);
    const directory = await this.disk.call(signal, 'accessOf', this.directory);
    return limitOfCopies(directory, await this.disk.call(signal, 'accessOf', this.pathOf(name)));
  }

  /** Returns the limit for a file with password hashes, or undefined if the file system has no permissions. */
  async limitOfHashes(signal?: AbortSignal): Promise<FileAccess | undefined> {
    const directory = await this.disk.call(signal, 'accessOf', this.directory);
    return directory && limitOfHashes(directory);
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    return this.putFrom(name, sourceOf(bytes), signal);
  }

  async putFrom(name: string, source: ObjectSource, signal?: AbortSignal): Promise<void> {
    await this.settle(signal);
    const path = this.pathOf(name);
    const limit = this.namesWithHashes.has(name) ? (this.limit ?? (await this.limitOfHashes(signal))) : undefined;
    await this.writeDraft(`${path}.tmp`, source, signal, limit);
    try {
      await this.disk.call(signal, 'publish', `${path}.tmp`, path);
    } catch (error) {
      await this.disk.cleanUp('discard', `${path}.tmp`);
      throw error;
    }
  }

  /**
   * Writes and syncs a temporary file, which the caller renames. After an error, the file is removed. `ownLimit`
   * replaces the limit of the store for the file, but not for its folder.
   */
  async writeDraft(path: string, source: ObjectSource, signal?: AbortSignal, ownLimit?: FileAccess): Promise<void> {
    const { disk } = this;
    // The marker holds no data, and every user of the target must read it. A key file is useless without the user's
    // key.
    const markers = [BACKUPS_NAME, KEY_NAME].map((name) => this.pathOf(name));
    const isMarker = markers.some((marker) => path === `${marker}.tmp`);
    const limit = isMarker ? this.limit && { ...this.limit, mode: 0o777 } : this.limit;
    // A new target gets a marker or a lock first, so other objects need not pay for this call.
    if (isMarker) await this.#create(signal);
    await disk.call(signal, 'prepareDraft', path, limit);
    // An earlier process may have created the target, and been killed before it synced the parents.
    if (isMarker) await disk.call(signal, 'syncNames', this.directory);
    try {
      for (let at = 0; at === 0 || at < source.bytes; at += PIECE_BYTES) {
        const piece = await source.read(at, Math.min(PIECE_BYTES, source.bytes - at));
        if (source.bytes < BULK_BYTES) await disk.call(signal, 'write', path, piece, at, ownLimit ?? limit);
        else await disk.bulk(signal, 'write', path, piece, at, ownLimit ?? limit);
      }
      // The process that changes the key may have another account or umask, so the new file takes the owner and mode of
      // the old one.
      if (isMarker) await disk.call(signal, 'takeAccess', path, [path.replace(TEMPORARY, ''), ...markers]);
    } catch (error) {
      await disk.cleanUp('discard', path);
      throw error;
    }
  }

  async get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    await this.#begin(signal);
    return explained(this.disk.call(signal, 'read', this.pathOf(name)));
  }

  async getRange(name: string, start: number, length: number, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    await this.#begin(signal);
    return explained(this.disk.call(signal, 'readRange', this.pathOf(name), start, length));
  }

  async content(signal?: AbortSignal): Promise<TargetContent> {
    await this.#begin(signal);
    const stat = await this.disk.call(signal, 'stat', this.directory);
    const names = stat?.isDirectory === true ? await this.disk.call(signal, 'list', this.directory) : [];
    return contentAmong(stat, names);
  }

  async list(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    await this.#begin(signal);
    return objectsAmong(await this.filesIn(folder, true, signal));
  }

  async listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    await this.#begin(signal);
    return objectsAmong(await this.filesIn(folder, false, signal));
  }

  /** Unlike `list`, this listing includes temporary files, and is not sorted. */
  async filesIn(folder: string, isRecursive: boolean, signal?: AbortSignal): Promise<StoredObject[]> {
    const files: StoredObject[] = [];
    for (const entry of await this.disk.call(signal, 'entries', this.pathOf(folder))) {
      const name = folder + entry.name;
      if (!entry.isDirectory) files.push({ name, bytes: entry.bytes });
      else if (isRecursive) for (const file of await this.filesIn(`${name}/`, true, signal)) files.push(file);
    }
    return files;
  }

  async remove(name: string, signal?: AbortSignal): Promise<void> {
    await this.#begin(signal);
    await this.#remove(name, signal);
  }

  async discardUnfinished(folder: string, signal?: AbortSignal): Promise<void> {
    await this.#begin(signal);
    for (const { name } of await this.filesIn(folder, true, signal)) {
      if (isOwnTemporary(name)) await this.#remove(name, signal);
    }
  }

  async lock(folder: string, signal?: AbortSignal): Promise<TargetLock> {
    await this.settle(signal);
    const { disk, limit } = this;
    const { clock, log, random } = this.#env;
    // Several stores may share the thread that holds the locks.
    const [path, id] = [this.pathOf(folder), newIdentity(random)];
    await this.#create(signal);
    if (folder !== '') await disk.call(signal, 'makeDirectory', path, undefined);
    const release = (): Promise<void> => disk.cleanUp('unlock', id);
    try {
      await lockPatiently(() => disk.call(signal, 'lock', path, id), clock, log);
      // A killed process may have left the folder or a record unsynced, and a follower relies on both without writing
      // them.
      if (folder !== '') await disk.call(signal, 'syncDirectory', this.directory);
      // A folder is restricted only now, so that a group which shares it can keep it.
      // The directory itself belongs to the user, and stays as it is.
      if (folder !== '' && limit !== undefined) await disk.call(signal, 'restrict', path, limit);
    } catch (error) {
      // An abandoned attempt may still take the lock.
      await release();
      throw refineHint(error, 'NOKV_LOCKED', 'Wait until that process has finished, or stop it');
    }
    return { confirm: () => disk.call(signal, 'confirmLock', path, id), release };
  }

  close(): void {
    this.disk.close();
  }

  /** Creates the directory if it does not exist, for its owner alone. */
  #create(signal: AbortSignal | undefined): Promise<void> {
    return this.disk.call(signal, 'makeDirectory', this.directory, privateLimit(this.limit));
  }

  /**
   * Without threads, it yields to the event loop, so that a long series of calls does not starve timers, signals and
   * other requests.
   */
  async #begin(signal: AbortSignal | undefined): Promise<void> {
    if (!this.disk.hasThreads) await this.#env.clock.nextTurn();
    await this.settle(signal);
  }

  /**
   * The removal is durable, so that a record cannot reappear without its files. Emptied folders below the top level are
   * removed too.
   */
  #remove(name: string, signal: AbortSignal | undefined): Promise<void> {
    return this.disk.call(signal, 'remove', this.pathOf(name), name.split('/').length - 2);
  }
}

/** Tells a reader why a file is closed, which the mode of the directory does not explain. */
async function explained<T>(reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (error) {
    throw isForbidden(error) ? Object.assign(error as Error, { hint: FORBIDDEN_HINT }) : error;
  }
}

export function sourceOf(bytes: Uint8Array): ObjectSource {
  return {
    bytes: bytes.length,
    read: (start, length) => Promise.resolve(bytes.subarray(start, start + length)),
  };
}

function objectsAmong(files: readonly StoredObject[]): StoredObject[] {
  const objects = files.filter(({ name }) => !TEMPORARY.test(name));
  return objects.sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Like `ObjectStore.content`, but blocks the calling thread. */
export function contentOf(fs: Fs, path: string): TargetContent {
  const stat = fs.stat(path);
  return contentAmong(stat, stat?.isDirectory === true ? fs.list(path) : []);
}

function contentAmong(stat: FileStat | undefined, names: readonly string[]): TargetContent {
  if (stat === undefined) return 'absent';
  if (!stat.isDirectory) return 'a file';
  if (!names.some(isOther)) return 'empty';
  return names.includes(CURRENT_NAME) ? 'a database' : 'a directory with other files';
}

/**
 * Returns the name of any entry other than lock files, an unfinished marker, and entries that file systems add by
 * themselves.
 */
export function othersIn(fs: Fs, path: string): string | undefined {
  return fs.list(path).find(isOther);
}

function isOther(name: string): boolean {
  return !isOfLock(name) && !isStrayName(name) && name !== `${BACKUPS_NAME}.tmp`;
}
