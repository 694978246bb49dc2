/**
 * A backup directory: its backups and the files that they share. Changing it requires its lock. Reading takes no lock, so the
 * directory may be on a read-only mount.
 *
 * A backup exists once its record has been renamed into place, and all its files are durable before that. A file is deleted when
 * no record names it, but nothing is deleted while any record is unreadable.
 */
import type { DirectoryLock, Env, Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { lockPatiently } from '../../base/patient-lock.js';
import { writeWhole } from '../../log/write-whole.js';
import { makeDurableDirectory } from '../files/durable-directory.js';
import { BACKUPS_NAME } from '../files/file-names.js';
import type { VersionEdit } from '../manifest/version-edit.js';
import { contentOf } from './directory-store.js';
import {
  type BackupHead,
  type BackupRecord,
  checkMarker,
  decodeHead,
  decodeRecord,
  encodeMarker,
  encodeRecord,
  FILES_DIRECTORY,
  parseStoredName,
  recordId,
  recordName,
  type StoredFile,
  TEMPORARY,
  UNFINISHED_NAME,
} from './format.js';
import { unmarkedTarget } from './target.js';

/** A listed backup, with either its header or the error that reading it caused. */
export interface ListedBackup {
  readonly id: number;
  readonly head: BackupHead | undefined;
  readonly error: NokvError | undefined;
}

export class BackupDirectory {
  readonly path: string;
  readonly files: string;
  readonly #fs: Fs;
  #lock: DirectoryLock | undefined;
  /** True if an earlier change of the directory was interrupted, so there may be unreferenced files. */
  wasCutOff: boolean;

  private constructor(fs: Fs, path: string, lock: DirectoryLock | undefined) {
    this.path = path;
    this.files = fs.join(path, FILES_DIRECTORY);
    this.#fs = fs;
    this.#lock = lock;
    this.wasCutOff = false;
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
   * Locks a directory for changing it, and creates it if `mayCreate`. Deletes the temporary files of an interrupted backup, but
   * keeps its complete files.
   * @throws LockedError; the errors of `open`
   */
  static async claim(env: Env, path: string, mayCreate: boolean): Promise<BackupDirectory> {
    const { fs } = env;
    if (!mayCreate) BackupDirectory.open(fs, path);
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
    this.#removeTemporary(this.path);
    if (fs.stat(marker) === undefined) this.#publish(BACKUPS_NAME, encodeMarker());
    else checkMarker(fs.readFile(marker), marker);
    if (fs.stat(this.files) === undefined) {
      fs.makeDirectory(this.files);
      fs.syncDirectory(this.path);
    }
    this.#removeTemporary(this.files);
    const unfinished = fs.join(this.path, UNFINISHED_NAME);
    this.wasCutOff = fs.stat(unfinished) !== undefined;
    if (this.wasCutOff) return;
    fs.open(unfinished, 'create').close();
    fs.syncDirectory(this.path);
  }

  #removeTemporary(directory: string): void {
    const fs = this.#fs;
    for (const name of fs.list(directory)) {
      if (TEMPORARY.test(name)) fs.remove(fs.join(directory, name));
    }
  }

  /** Returns the ids of the backups in ascending order. */
  ids(): number[] {
    const ids = this.#fs.list(this.path).map(recordId);
    return ids.filter((id) => id !== undefined).sort((a, b) => a - b);
  }

  /** Oldest first. */
  list(): ListedBackup[] {
    return this.ids().map((id) => {
      const path = this.#recordPath(id);
      try {
        return {
          id,
          head: { ...decodeHead(this.#fs.readFile(path), path), id },
          error: undefined,
        };
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        return { id, head: undefined, error };
      }
    });
  }

  /** @throws CorruptionError, FormatError, IoError */
  read(id: number): BackupRecord {
    const path = this.#recordPath(id);
    return { ...decodeRecord(this.#fs.readFile(path), path), id };
  }

  /** Reads every record, oldest first. `errors` says by id why the others cannot be read. */
  readAll(): { readonly records: BackupRecord[]; readonly errors: Map<number, NokvError> } {
    const records: BackupRecord[] = [];
    const errors = new Map<number, NokvError>();
    for (const id of this.ids()) {
      try {
        records.push(this.read(id));
      } catch (error) {
        if (!(error instanceof NokvError)) throw error;
        errors.set(id, error);
      }
    }
    return { records, errors };
  }

  #recordPath(id: number): string {
    return this.#fs.join(this.path, recordName(id));
  }

  /** Returns one more than the highest existing id. */
  nextId(): number {
    return 1 + (this.ids().at(-1) ?? 0);
  }

  /** Returns the stored files whose length matches their name. */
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

  /** Commits a backup by writing its record. Its files must already be in place and synced. */
  add(head: BackupHead, edit: VersionEdit): void {
    this.#fs.syncDirectory(this.files);
    this.#publish(recordName(head.id), encodeRecord(head, edit));
  }

  /** Deletes the record of a backup. `removeUnused` then deletes its files. */
  forget(id: number): void {
    this.#fs.remove(this.#recordPath(id));
    this.#fs.syncDirectory(this.path);
  }

  /**
   * Deletes the files that no backup needs and `keep` rejects, and returns their size. Deletes nothing if any record is
   * unreadable, because that record may need them.
   */
  removeUnused(keep: (stored: StoredFile) => boolean = () => false): number {
    const used = new Set<string>();
    for (const { head } of this.list()) {
      if (head === undefined) return 0;
      for (const name of head.files.keys()) used.add(name);
    }
    let bytes = 0;
    for (const name of this.#fs.list(this.files)) {
      const stored = parseStoredName(name);
      if (stored === undefined || used.has(name) || keep(stored)) continue;
      this.#fs.remove(this.pathOf(name));
      bytes += stored.bytes;
    }
    return bytes;
  }

  /** Marks the change of the directory as complete. */
  finish(): void {
    this.#fs.remove(this.#fs.join(this.path, UNFINISHED_NAME));
  }

  /** Releases the lock. Idempotent. */
  close(): void {
    this.#lock?.release();
    this.#lock = undefined;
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
    fs.syncDirectory(this.path);
  }
}
