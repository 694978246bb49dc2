/**
 * A backup directory: its backups and the files that they share. Changing it requires its lock. Reading takes no lock, so the
 * directory may be on a read-only mount.
 *
 * A backup exists once its record has been renamed into place, and all its files are durable before that. A file is deleted when
 * no record names it, but nothing is deleted while any record is unreadable.
 */
import type { DirectoryLock, Env, Fs } from '../../base/env.js';
import { CorruptionError, IoError } from '../../base/errors.js';
import { lockPatiently } from '../../base/files/patient-lock.js';
import { writeWhole } from '../../base/files/write-whole.js';
import { makeDurableDirectory } from '../../engine/files/durable-directory.js';
import { BACKUPS_NAME } from '../../engine/files/file-names.js';
import type { VersionEdit } from '../../engine/manifest/version-edit.js';
import { BlockCache } from '../../engine/cache/block-cache.js';
import { TableReader } from '../../engine/sst/table-reader.js';
import type { TableMeta } from '../../engine/table-meta.js';
import { type Catalog, decodeEntry, neededNames, unreadableEntry } from '../catalog.js';
import type { Destination, Transfer } from './destination.js';
import { contentOf } from './directory-store.js';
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

export class BackupDirectory implements Destination {
  readonly path: string;
  readonly files: string;
  readonly scratch: Fs;
  readonly #fs: Fs;
  /** The paths of the files that `keep` created. */
  readonly #created: string[] = [];
  #lock: DirectoryLock | undefined;
  wasCutOff = false;

  private constructor(fs: Fs, path: string, lock: DirectoryLock | undefined) {
    this.path = path;
    this.files = fs.join(path, FILES_DIRECTORY);
    this.scratch = fs;
    this.#fs = fs;
    this.#lock = lock;
  }

  /**
   * Opens a directory for reading.
   * @throws NokvError NOKV_NOT_FOUND; NOKV_INVALID if it is not a backup directory; FormatError, CorruptionError
   */
  static open(fs: Fs, path: string): BackupDirectory {
    const marker = fs.join(path, BACKUPS_NAME);
    if (fs.stat(marker) === undefined) throw unmarkedTarget(path, contentOf(fs, path));
    checkMarker(fs.readFile(marker), marker);
    return new BackupDirectory(fs, path, undefined);
  }

  /**
   * Locks a directory for changing it, and creates it if necessary. Deletes the temporary files of an interrupted backup, but
   * keeps its complete files.
   * @throws LockedError; the errors of `open`
   */
  static async claim(env: Env, path: string): Promise<BackupDirectory> {
    const { fs } = env;
    const marker = fs.join(path, BACKUPS_NAME);
    const content = contentOf(fs, path);
    if (content === 'absent') makeDurableDirectory(fs, path);
    else if (content !== 'empty' && fs.stat(marker) === undefined)
      throw unmarkedTarget(path, content);
    const lock = await lockPatiently(() => fs.lockDirectory(path), env.clock, env.log);
    try {
      const directory = new BackupDirectory(fs, path, lock);
      directory.#prepare(marker);
      return directory;
    } catch (error) {
      lock.release();
      throw error;
    }
  }

  #prepare(marker: string): void {
    const fs = this.#fs;
    this.#removeTemporary(this.path, '');
    if (fs.stat(marker) === undefined) this.#publish(BACKUPS_NAME, encodeMarker());
    else checkMarker(fs.readFile(marker), marker);
    if (fs.stat(this.files) === undefined) {
      fs.makeDirectory(this.files);
      fs.syncDirectory(this.path);
    }
    this.#removeTemporary(this.files, FILES_FOLDER);
    const unfinished = fs.join(this.path, UNFINISHED_NAME);
    this.wasCutOff = fs.stat(unfinished) !== undefined;
    if (this.wasCutOff) return;
    fs.open(unfinished, 'create').close();
    fs.syncDirectory(this.path);
  }

  #removeTemporary(directory: string, folder: string): void {
    const fs = this.#fs;
    for (const name of fs.list(directory)) {
      if (isOwnTemporary(folder + name)) fs.remove(fs.join(directory, name));
    }
  }

  /** Returns the ids of the backups in ascending order. */
  #ids(): number[] {
    const ids = this.#fs.list(this.path).map(recordId);
    return ids.filter((id) => id !== undefined).sort((a, b) => a - b);
  }

  catalog(): Catalog {
    return this.#ids().map((id) => {
      const path = this.#fs.join(this.path, recordName(id));
      try {
        return decodeEntry(id, this.#fs.readFile(path), path);
      } catch (error) {
        return unreadableEntry(id, error);
      }
    });
  }

  nextId(): number {
    return 1 + (this.#ids().at(-1) ?? 0);
  }

  stored(): StoredFile[] {
    return this.#fs.list(this.files).flatMap((name) => {
      const stored = parseStoredName(name);
      return stored !== undefined && this.#fs.stat(this.pathOf(name))?.bytes === stored.bytes
        ? [stored]
        : [];
    });
  }

  pathOf(name: string): string {
    return this.#fs.join(this.files, name);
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

  add(head: BackupHead, edit: VersionEdit): Promise<void> {
    this.#fs.syncDirectory(this.files);
    this.#publish(recordName(head.id), encodeRecord(head, edit));
    return Promise.resolve();
  }

  removeUnused(isWanted: (stored: StoredFile) => boolean): Promise<void> {
    const needed = neededNames(this.catalog());
    for (const name of this.#fs.list(this.files)) {
      const stored = parseStoredName(name);
      if (stored === undefined || needed?.has(FILES_FOLDER + name) !== false) continue;
      if (!isWanted(stored)) this.#fs.remove(this.pathOf(name));
    }
    return Promise.resolve();
  }

  finish(): void {
    this.#fs.remove(this.#fs.join(this.path, UNFINISHED_NAME));
  }

  close(): Promise<void> {
    this.#lock?.release();
    this.#lock = undefined;
    return Promise.resolve();
  }

  #publish(name: string, bytes: Uint8Array): void {
    const fs = this.#fs;
    const temporary = fs.join(this.path, `${name}.tmp`);
    const file = fs.open(temporary, 'create');
    try {
      writeWhole(file, bytes, 0, bytes.length, 0);
      file.syncBlocking();
    } catch (error) {
      file.close();
      fs.remove(temporary);
      throw error;
    }
    file.close();
    fs.rename(temporary, fs.join(this.path, name));
    // The record now refers to the new files, so they must stay even if the sync fails.
    this.#created.length = 0;
    fs.syncDirectory(this.path);
  }
}
