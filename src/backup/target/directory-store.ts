/**
 * A backup target in a directory. An object is a file, which is written as `<name>.tmp`, synced and then renamed. Listings omit these
 * temporary files, lock files, and entries that file systems add by themselves. Nothing is created until the first put or lock.
 */
import type { Env, Fs } from '../../base/env.js';
import { IoError, refineHint } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type {
  ObjectSource,
  ObjectStore,
  StoredObject,
  TargetContent,
  TargetLock,
} from '../../base/object-store.js';
import { lockPatiently } from '../../base/files/patient-lock.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { writeWhole } from '../../base/files/write-whole.js';
import { makeDurableDirectory } from '../../engine/files/durable-directory.js';
import { BACKUPS_NAME, CURRENT_NAME, LOCK_NAME } from '../../engine/files/file-names.js';
import { TEMPORARY } from '../format.js';
import { isOwnTemporary } from './own-names.js';

const PIECE_BYTES = 4 * MIB;

export class DirectoryStore implements ObjectStore {
  readonly location: string;
  readonly directory: string;
  readonly #env: Env;
  readonly #fs: Fs;

  constructor(env: Env, directory: string) {
    this.location = directory;
    this.directory = directory;
    this.#env = env;
    this.#fs = env.fs;
  }

  put(name: string, bytes: Uint8Array, signal?: AbortSignal): Promise<void> {
    const read = (start: number, length: number): Promise<Uint8Array> =>
      Promise.resolve(bytes.subarray(start, start + length));
    return this.putFrom(name, { bytes: bytes.length, read }, signal);
  }

  async putFrom(name: string, source: ObjectSource, signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted();
    const fs = this.#fs;
    const path = this.#pathOf(name);
    const parent = fs.join(path, '..');
    const temporary = `${path}.tmp`;
    makeDurableDirectory(fs, parent);
    if (fs.stat(temporary) !== undefined) fs.remove(temporary);
    const file = fs.open(temporary, 'create');
    try {
      for (let at = 0; at < source.bytes; at += PIECE_BYTES) {
        const piece = await source.read(at, Math.min(PIECE_BYTES, source.bytes - at));
        signal?.throwIfAborted();
        const done = (await file.writeUncached?.(piece, at)) ?? 0;
        writeWhole(file, piece, done, piece.length - done, at + done);
      }
      await file.sync();
    } catch (error) {
      file.close();
      fs.remove(temporary);
      throw error;
    }
    file.close();
    fs.rename(temporary, path);
    fs.syncDirectory(parent);
  }

  get(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined> {
    return this.#step(signal, () => unlessAbsent(() => this.#fs.readFile(this.#pathOf(name))));
  }

  getRange(
    name: string,
    start: number,
    length: number,
    signal?: AbortSignal,
  ): Promise<Uint8Array | undefined> {
    return this.#step(signal, () => {
      const file = unlessAbsent(() => this.#fs.open(this.#pathOf(name), 'read'));
      if (file === undefined) return undefined;
      try {
        const bytes = new Uint8Array(length);
        return bytes.subarray(0, file.read(bytes, 0, length, start));
      } finally {
        file.close();
      }
    });
  }

  content(signal?: AbortSignal): Promise<TargetContent> {
    return this.#step(signal, () => contentOf(this.#fs, this.directory));
  }

  list(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.#step(signal, () => objectsAmong(this.filesIn(folder, true)));
  }

  listDirect(folder: string, signal?: AbortSignal): Promise<StoredObject[]> {
    return this.#step(signal, () => objectsAmong(this.filesIn(folder, false)));
  }

  /** Lists a folder at once. Unlike `list`, it includes temporary files, and does not sort them. */
  filesIn(folder: string, isRecursive: boolean): StoredObject[] {
    const entries = unlessAbsent(() => this.#fs.list(this.#pathOf(folder))) ?? [];
    return entries.flatMap((entry) => {
      if (isOfLock(entry) || isStrayName(entry)) return [];
      const name = folder + entry;
      const stat = this.#fs.stat(this.#pathOf(name));
      if (stat === undefined) return [];
      if (!stat.isDirectory) return [{ name, bytes: stat.bytes }];
      return isRecursive ? this.filesIn(`${name}/`, true) : [];
    });
  }

  remove(name: string, signal?: AbortSignal): Promise<void> {
    return this.#step(signal, () => this.#remove(name));
  }

  discardUnfinished(folder: string, signal?: AbortSignal): Promise<void> {
    return this.#step(signal, () => {
      for (const { name } of this.filesIn(folder, true)) {
        if (isOwnTemporary(name)) this.#remove(name);
      }
    });
  }

  async lock(folder: string, signal?: AbortSignal): Promise<TargetLock> {
    signal?.throwIfAborted();
    const { fs, clock, log } = this.#env;
    const path = this.#pathOf(folder);
    makeDurableDirectory(fs, path);
    const lock = await lockPatiently(() => fs.lockDirectory(path), clock, log).catch(
      (error: unknown) => {
        throw refineHint(error, 'NOKV_LOCKED', 'Wait until that process has finished, or stop it');
      },
    );
    return {
      confirm: () => Promise.resolve(),
      release: () => Promise.resolve(lock.release()),
    };
  }

  close(): void {
    // A directory has no connections.
  }

  /** Yields to the event loop first, so that a long series of calls does not starve timers, signals and other requests. */
  async #step<T>(signal: AbortSignal | undefined, work: () => T): Promise<T> {
    await this.#env.clock.nextTurn();
    signal?.throwIfAborted();
    return work();
  }

  #pathOf(name: string): string {
    return this.#fs.join(this.directory, ...name.split('/').filter((part) => part !== ''));
  }

  /** The removal is durable, so that a record cannot reappear without its files. Emptied folders below the top level are removed too. */
  #remove(name: string): void {
    const fs = this.#fs;
    const path = this.#pathOf(name);
    const parent = fs.join(path, '..');
    unlessAbsent(() => {
      fs.remove(path);
      fs.syncDirectory(parent);
    });
    const folders = name.split('/').slice(0, -1);
    try {
      for (; folders.length > 1; folders.pop()) fs.removeDirectory(this.#pathOf(folders.join('/')));
    } catch (error) {
      // The folder is not empty.
      if (!(error instanceof IoError)) throw error;
    }
  }
}

function objectsAmong(files: readonly StoredObject[]): StoredObject[] {
  const objects = files.filter(({ name }) => !TEMPORARY.test(name));
  return objects.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function unlessAbsent<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (error instanceof IoError && /^(ENOENT|ENOTDIR)$/.test(error.errno)) return undefined;
    throw error;
  }
}

export function contentOf(fs: Fs, path: string): TargetContent {
  const stat = fs.stat(path);
  if (stat === undefined) return 'absent';
  if (!stat.isDirectory) return 'a file';
  if (othersIn(fs, path) === undefined) return 'empty';
  const isDatabase = fs.stat(fs.join(path, CURRENT_NAME)) !== undefined;
  return isDatabase ? 'a database' : 'a directory with other files';
}

/** Returns the name of any entry other than lock files, an unfinished marker, and entries that file systems add by themselves. */
export function othersIn(fs: Fs, path: string): string | undefined {
  return fs
    .list(path)
    .find((name) => !isOfLock(name) && !isStrayName(name) && name !== `${BACKUPS_NAME}.tmp`);
}

function isOfLock(name: string): boolean {
  return name === LOCK_NAME || name.startsWith(`${LOCK_NAME}.`);
}
