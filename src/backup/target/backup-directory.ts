/**
 * The destination of a workdir's backup in a plain directory. A DirectoryStore locks the directory and publishes the
 * records. The files of the database bypass the store, because a thread of its disk copies them.
 *
 * A backup exists once its record has been renamed into place, and all its files are durable before that. A file is
 * deleted when no record names it, but nothing is deleted while any record is unreadable.
 */

import { unreachable } from '../../base/assert.js';
import { crc32 } from '../../base/bytes/crc32.js';
import type { Env, Fs } from '../../base/env.js';
import { CorruptionError, IoError } from '../../base/errors.js';
import { isForbidden } from '../../base/files/file-access.js';
import { MIB } from '../../base/limits.js';
import type { ObjectStore, StoredObject, TargetLock } from '../../base/object-store.js';
import { type BackupFileJob, type BackupFileResult, mustHaveRoomToCopy } from '../../engine/copy/file-copy.js';
import { BACKUPS_NAME } from '../../engine/files/file-names.js';
import type { VersionEdit } from '../../engine/manifest/version-edit.js';
import type { TableMeta } from '../../engine/sst/table-meta.js';
import { type Catalog, decodeEntry, neededNames, readCatalog, unreadableEntry } from '../catalog.js';
import {
  type BackupHead,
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
import type { Destination, Transfer } from './destination.js';
import { contentOf, type DirectoryStore, sourceOf } from './directory-store.js';
import { directoryBehind } from './forwarding-store.js';
import { checkClaimable, checkPlainTarget, markTarget, unmarkedTarget } from './marker.js';
import { isOwnTemporary } from './own-names.js';
import { ScratchTables } from './scratch-tables.js';
import type { TargetDisk } from './target-disk.js';

/**
 * Reads the records of a directory synchronously. It takes no lock, so the directory may be on a read-only mount.
 * @throws NokvError NOKV_NOT_FOUND; NOKV_INVALID if it is not a backup directory; NOKV_DENIED if it is encrypted;
 * FormatError, CorruptionError
 */
export function readDirectoryCatalog(fs: Fs, path: string): Catalog {
  const marker = fs.join(path, BACKUPS_NAME);
  const bytes = fs.stat(marker) === undefined ? undefined : fs.readFile(marker);
  const names = fs.stat(path)?.isDirectory === true ? fs.list(path) : [];
  checkPlainTarget(path, marker, bytes, names);
  if (bytes === undefined) throw unmarkedTarget(path, contentOf(fs, path));
  return idsAmong(names).map((id) => {
    const file = fs.join(path, recordName(id));
    try {
      return decodeEntry(id, fs.readFile(file), file);
    } catch (error) {
      return unreadableEntry(id, error);
    }
  });
}

/** Returns the ids of the backups in ascending order. */
function idsAmong(names: readonly string[]): number[] {
  const ids = names.map(recordId);
  return ids.filter((id) => id !== undefined).sort((a, b) => a - b);
}

export class BackupDirectory implements Destination {
  readonly scratch = new ScratchTables();
  wasCutOff = false;
  /** A reflink has the mode of the database's file for a moment, so only the folder can keep it private. */
  mayLink = true;
  readonly #env: Env;
  /** The target as the caller has opened it, and the store behind it. */
  readonly #target: ObjectStore;
  readonly #store: DirectoryStore;
  readonly #disk: TargetDisk;
  readonly #lock: TargetLock;
  readonly #signal: AbortSignal | undefined;
  readonly #files: string;
  #stored: StoredFile[] = [];
  #nextId = 1;
  /** The `hardLinkId` of each file in `files/` that has one. */
  readonly #hardLinkIds = new Map<string, string>();
  /** The paths of the files that `keep` created. */
  #created: string[] = [];

  private constructor(env: Env, target: ObjectStore, lock: TargetLock, signal?: AbortSignal) {
    this.#env = env;
    this.#target = target;
    this.#store = directoryBehind(target) ?? unreachable('backup: the target is not a directory');
    this.#disk = this.#store.disk;
    this.#lock = lock;
    this.#signal = signal;
    this.#files = this.#store.pathOf(FILES_DIRECTORY);
  }

  /**
   * Locks a directory for changing it, and creates it if necessary. Deletes the temporary files of an interrupted
   * backup, but keeps its complete files. The caller closes the store.
   * @throws (rejects) LockedError; the errors of `readDirectoryCatalog`
   */
  static async claim(env: Env, target: ObjectStore, signal?: AbortSignal): Promise<BackupDirectory> {
    await checkClaimable(target, signal);
    const directory = new BackupDirectory(env, target, await target.lock('', signal), signal);
    try {
      await directory.#prepare();
      return directory;
    } catch (error) {
      await directory.close();
      throw error;
    }
  }

  async #prepare(): Promise<void> {
    const [store, disk, signal] = [this.#store, this.#disk, this.#signal];
    const { limit } = store;
    await markTarget(this.#target, this.#lock, signal);
    const top = await this.#withoutTemporary('');
    await disk.call(signal, 'makeDirectory', this.#files, undefined);
    if (limit !== undefined) this.mayLink = await disk.call(signal, 'restrict', this.#files, limit);
    this.#stored = (await this.#withoutTemporary(FILES_FOLDER)).flatMap(({ name, bytes }) => {
      const stored = parseStoredName(name.slice(FILES_FOLDER.length));
      return stored?.bytes === bytes ? [stored] : [];
    });
    for (const { name, hardLinkId } of await disk.call(signal, 'entries', this.#files)) {
      if (hardLinkId !== undefined) this.#hardLinkIds.set(name, hardLinkId);
    }
    const names = await disk.call(signal, 'list', store.directory);
    this.#nextId = 1 + (idsAmong(names).at(-1) ?? 0);
    this.wasCutOff = top.some(({ name }) => name === UNFINISHED_NAME);
    if (!this.wasCutOff) await disk.call(signal, 'createEmpty', store.pathOf(UNFINISHED_NAME), limit);
  }

  /** Deletes the temporary files of a folder, and returns its other files. */
  async #withoutTemporary(folder: string): Promise<StoredObject[]> {
    const files = await this.#store.filesIn(folder, false, this.#signal);
    for (const { name } of files) {
      if (isOwnTemporary(name)) await this.#discard(this.#store.pathOf(name));
    }
    return files.filter(({ name }) => !isOwnTemporary(name));
  }

  #discard(path: string): Promise<void> {
    return this.#disk.call(this.#signal, 'discard', path);
  }

  nextId(): number {
    return this.#nextId;
  }

  stored(): StoredFile[] {
    return this.#stored;
  }

  hardLinkIdOf(stored: StoredFile): string | undefined {
    return this.#hardLinkIds.get(storedName(stored));
  }

  pathOf(name: string): string {
    return this.#env.fs.join(this.#files, name);
  }

  async isSound(stored: StoredFile, transfer: Transfer): Promise<boolean> {
    const { bytes } = stored;
    const from = this.pathOf(storedName(stored));
    const job = { kind: 'backup', from, to: undefined, start: 0, bytes, mayLink: false } as const;
    try {
      const { crc32 } = await this.#run(job, transfer);
      await transfer.pace(bytes);
      return crc32 === stored.crc32;
    } catch (error) {
      if (isForbidden(error)) throw error;
      if (error instanceof IoError || error instanceof CorruptionError) return false;
      throw error;
    }
  }

  metaOf(stored: StoredFile): Promise<TableMeta> {
    return this.#disk.call(this.#signal, 'tableMeta', this.pathOf(storedName(stored)));
  }

  async prepare(given: BackupFileJob, fileNumber: number, transfer: Transfer): Promise<BackupFileResult> {
    const job = { ...given, limit: this.#store.limit };
    const result = await this.#take(job, fileNumber, transfer);
    await transfer.pace(job.bytes);
    return result;
  }

  async #take(job: BackupFileJob, fileNumber: number, transfer: Transfer): Promise<BackupFileResult> {
    const built = this.scratch.get(job.from);
    if (built !== undefined) {
      await this.#store.writeDraft(job.from, sourceOf(built.bytes), this.#signal);
      this.scratch.remove(job.from);
      return this.#run(job, transfer);
    }
    if (!this.#disk.hasThreads) return transfer.run(job, fileNumber);
    // The thread opens the file by its path. If that may lead to another file, only the identity in a whole file can
    // reveal it.
    const isVerified = job.table !== undefined || job.segment !== undefined;
    try {
      if (isVerified || !transfer.isReader) return await this.#run(job, transfer);
    } catch (error) {
      const isGone = error instanceof IoError && error.errno === 'ENOENT';
      if (!isGone && !(error instanceof CorruptionError)) throw error;
    }
    mustHaveRoomToCopy(job);
    const copiedCrc32 = await this.#copyOpenFile(job, fileNumber, transfer);
    return this.#run({ ...job, mayLink: false, copiedCrc32 }, transfer);
  }

  /** Copies a range of a file that the database has open, and returns its CRC-32. */
  async #copyOpenFile(job: BackupFileJob, fileNumber: number, transfer: Transfer): Promise<number> {
    let sum = 0;
    const read = async (start: number, length: number): Promise<Uint8Array> => {
      const bytes = new Uint8Array(length);
      for (let at = 0; at < length; at += MIB) {
        await this.#env.clock.nextTurn();
        const [count, offset] = [Math.min(MIB, length - at), job.start + start + at];
        if (transfer.fileOf(fileNumber).read(bytes, at, count, offset) < count) {
          throw new CorruptionError('file is truncated', { file: job.from, offset });
        }
        sum = crc32(bytes, at, count, sum);
      }
      return bytes;
    };
    await this.#store.writeDraft(job.to as string, { bytes: job.bytes, read }, this.#signal);
    return sum;
  }

  /** Runs a job in the threads of the directory, so that a hung target cannot take a worker of the engine. */
  #run(job: Omit<BackupFileJob, 'cancel'>, transfer: Transfer): Promise<BackupFileResult> {
    if (!this.#disk.hasThreads) return transfer.run(job);
    return transfer.runWith(job, (whole) => this.#disk.bulk(this.#signal, 'backUpFile', whole));
  }

  /**
   * A file is replaced by a rename, never overwritten. Releases up to 0.10.0 made hard links to the database's files.
   */
  async keep(job: BackupFileJob, stored: StoredFile): Promise<void> {
    const path = this.pathOf(storedName(stored));
    const isNew = (await this.#disk.call(this.#signal, 'stat', path)) === undefined;
    await this.#disk.call(this.#signal, isNew ? 'rename' : 'replace', job.to as string, path);
    if (isNew) this.#created.push(path);
  }

  async undo(): Promise<void> {
    for (const path of this.#created.splice(0)) await this.#discard(path);
  }

  async add(head: BackupHead, edit: VersionEdit): Promise<void> {
    const [name, signal] = [recordName(head.id), this.#signal];
    await this.#disk.call(signal, 'syncDirectory', this.#files);
    await this.#lock.confirm();
    const created = this.#created.splice(0);
    try {
      await this.#target.put(name, encodeRecord(head, edit), signal);
    } catch (error) {
      // If only the sync of the directory has failed, the record exists, and `undo` must leave its files.
      if ((await this.#disk.call(signal, 'stat', this.#store.pathOf(name))) === undefined) this.#created = created;
      throw error;
    }
  }

  async removeUnused(isWanted: (stored: StoredFile) => boolean): Promise<void> {
    const needed = neededNames(await readCatalog(this.#target, this.#signal));
    await this.#lock.confirm();
    for (const name of await this.#disk.call(this.#signal, 'list', this.#files)) {
      const stored = parseStoredName(name);
      if (stored === undefined || needed?.has(FILES_FOLDER + name) !== false) continue;
      if (!isWanted(stored)) await this.#discard(this.pathOf(name));
    }
  }

  /** The backup exists by now, and a marker that stays only makes the next backup look for unreferenced files. */
  finish(): Promise<void> {
    return this.#disk.cleanUp('discard', this.#store.pathOf(UNFINISHED_NAME));
  }

  close(): Promise<void> {
    return this.#lock.release();
  }
}
