/**
 * The destination of a workdir's backup in a directory. A DirectoryStore locks the directory and publishes the records. The files of
 * the database bypass the store, because a worker thread hard-links or copies them.
 *
 * A backup exists once its record has been renamed into place, and all its files are durable before that. A file is deleted when
 * no record names it, but nothing is deleted while any record is unreadable.
 */
import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, IoError } from '../../base/errors.js';
import type { TargetLock } from '../../base/object-store.js';
import { makeDurableDirectory } from '../../engine/files/durable-directory.js';
import { BACKUPS_NAME } from '../../engine/files/file-names.js';
import type { VersionEdit } from '../../engine/manifest/version-edit.js';
import { BlockCache } from '../../engine/cache/block-cache.js';
import { TableReader } from '../../engine/sst/table-reader.js';
import type { TableMeta } from '../../engine/table-meta.js';
import { type Catalog, decodeEntry, neededNames, unreadableEntry } from '../catalog.js';
import type { Destination, Transfer } from './destination.js';
import { contentOf, DirectoryStore } from './directory-store.js';
import type { BackupFileJob, BackupFileResult } from '../../engine/copy/file-copy.js';
import {
  type BackupHead,
  checkMarker,
  encodeMarker,
  encodeRecord,
  FILES_DIRECTORY,
  FILES_FOLDER,
  parseStoredName,
  recordId,
  recordName,
  type StoredFile,
  storedName,
  UNFINISHED_NAME,
} from '../format.js';
import { isOwnTemporary } from './own-names.js';
import { unmarkedTarget } from './target.js';

/**
 * Reads the records of a directory synchronously. It takes no lock, so the directory may be on a read-only mount.
 * @throws NokvError NOKV_NOT_FOUND; NOKV_INVALID if it is not a backup directory; FormatError, CorruptionError
 */
export function readDirectoryCatalog(fs: Fs, path: string): Catalog {
  if (!isMarked(fs, path)) throw unmarkedTarget(path, contentOf(fs, path));
  return catalogOf(fs, path);
}

/** @throws FormatError, CorruptionError if the marker exists but is not valid */
function isMarked(fs: Fs, path: string): boolean {
  const marker = fs.join(path, BACKUPS_NAME);
  if (fs.stat(marker) === undefined) return false;
  checkMarker(fs.readFile(marker), marker);
  return true;
}

/** Returns the ids of the backups in ascending order. */
function idsOf(fs: Fs, path: string): number[] {
  const ids = fs.list(path).map(recordId);
  return ids.filter((id) => id !== undefined).sort((a, b) => a - b);
}

function catalogOf(fs: Fs, path: string): Catalog {
  return idsOf(fs, path).map((id) => {
    const file = fs.join(path, recordName(id));
    try {
      return decodeEntry(id, fs.readFile(file), file);
    } catch (error) {
      return unreadableEntry(id, error);
    }
  });
}

export class BackupDirectory implements Destination {
  readonly scratch: Fs;
  readonly #fs: Fs;
  readonly #store: DirectoryStore;
  readonly #lock: TargetLock;
  readonly #path: string;
  readonly #files: string;
  /** The paths of the files that `keep` created. */
  #created: string[] = [];
  wasCutOff = false;

  private constructor(fs: Fs, store: DirectoryStore, lock: TargetLock) {
    this.scratch = fs;
    this.#fs = fs;
    this.#store = store;
    this.#lock = lock;
    this.#path = store.directory;
    this.#files = fs.join(store.directory, FILES_DIRECTORY);
  }

  /**
   * Locks a directory for changing it, and creates it if necessary. Deletes the temporary files of an interrupted backup, but
   * keeps its complete files.
   * @throws (rejects) LockedError; the errors of `readDirectoryCatalog`
   */
  static async claim(env: Env, path: string): Promise<BackupDirectory> {
    const { fs } = env;
    const content = contentOf(fs, path);
    const isNew = content === 'absent' || content === 'empty';
    if (!isNew && fs.stat(fs.join(path, BACKUPS_NAME)) === undefined)
      throw unmarkedTarget(path, content);
    const store = new DirectoryStore(env, path);
    const directory = new BackupDirectory(fs, store, await store.lock(''));
    try {
      await directory.#prepare();
      return directory;
    } catch (error) {
      await directory.close();
      throw error;
    }
  }

  async #prepare(): Promise<void> {
    const fs = this.#fs;
    this.#removeTemporary(this.#path, '');
    if (!isMarked(fs, this.#path)) await this.#store.put(BACKUPS_NAME, encodeMarker());
    makeDurableDirectory(fs, this.#files);
    this.#removeTemporary(this.#files, FILES_FOLDER);
    const unfinished = fs.join(this.#path, UNFINISHED_NAME);
    this.wasCutOff = fs.stat(unfinished) !== undefined;
    if (this.wasCutOff) return;
    fs.open(unfinished, 'create').close();
    fs.syncDirectory(this.#path);
  }

  #removeTemporary(directory: string, folder: string): void {
    const fs = this.#fs;
    for (const name of fs.list(directory)) {
      if (isOwnTemporary(folder + name)) fs.remove(fs.join(directory, name));
    }
  }

  nextId(): number {
    return 1 + (idsOf(this.#fs, this.#path).at(-1) ?? 0);
  }

  stored(): StoredFile[] {
    return this.#store.filesIn(FILES_FOLDER, false).flatMap(({ name, bytes }) => {
      const stored = parseStoredName(name.slice(FILES_FOLDER.length));
      return stored?.bytes === bytes ? [stored] : [];
    });
  }

  pathOf(name: string): string {
    return this.#fs.join(this.#files, name);
  }

  async isSound(stored: StoredFile, transfer: Transfer): Promise<boolean> {
    const { bytes } = stored;
    const from = this.pathOf(storedName(stored));
    const job = { kind: 'backup', from, to: undefined, start: 0, bytes, mayLink: false } as const;
    try {
      const { crc32 } = await transfer.run(job);
      await transfer.pace(bytes);
      return crc32 === stored.crc32;
    } catch (error) {
      if (error instanceof IoError || error instanceof CorruptionError) return false;
      throw error;
    }
  }

  metaOf(stored: StoredFile): Promise<TableMeta> {
    const path = this.pathOf(storedName(stored));
    const reader = TableReader.openAlone(this.#fs, path, new BlockCache(0));
    reader.close();
    return Promise.resolve(reader.meta);
  }

  async prepare(
    job: BackupFileJob,
    fileNumber: number,
    transfer: Transfer,
  ): Promise<BackupFileResult> {
    const result = await transfer.run(job, fileNumber);
    await transfer.pace(job.bytes);
    return result;
  }

  /** A corrupt file is replaced by a rename, never overwritten, because it may be a hard link to a file of the database. */
  keep(job: BackupFileJob, stored: StoredFile): Promise<void> {
    const path = this.pathOf(storedName(stored));
    const isNew = this.#fs.stat(path) === undefined;
    this.#fs.rename(job.to as string, path);
    if (isNew) this.#created.push(path);
    return Promise.resolve();
  }

  undo(): Promise<void> {
    for (const path of this.#created.splice(0)) this.#fs.remove(path);
    return Promise.resolve();
  }

  async add(head: BackupHead, edit: VersionEdit): Promise<void> {
    const name = recordName(head.id);
    this.#fs.syncDirectory(this.#files);
    const created = this.#created.splice(0);
    try {
      await this.#store.put(name, encodeRecord(head, edit));
    } catch (error) {
      // If only the sync of the directory has failed, the record exists, and `undo` must leave its files.
      if (this.#fs.stat(this.#fs.join(this.#path, name)) === undefined) this.#created = created;
      throw error;
    }
  }

  removeUnused(isWanted: (stored: StoredFile) => boolean): Promise<void> {
    const needed = neededNames(catalogOf(this.#fs, this.#path));
    for (const name of this.#fs.list(this.#files)) {
      const stored = parseStoredName(name);
      if (stored === undefined || needed?.has(FILES_FOLDER + name) !== false) continue;
      if (!isWanted(stored)) this.#fs.remove(this.pathOf(name));
    }
    return Promise.resolve();
  }

  finish(): void {
    this.#fs.remove(this.#fs.join(this.#path, UNFINISHED_NAME));
  }

  close(): Promise<void> {
    return this.#lock.release();
  }
}
