/**
 * The destination of a workdir's backup in S3, or in an encrypted directory. It needs no local disk space. A file is
 * read twice: a worker validates it and computes the checksum that is part of its name, and the upload then fails
 * unless it reads the same bytes. Tables of memtables stay in memory.
 */

import { crc32, crc32Of } from '../../base/bytes/crc32.js';
import type { Env, FsFile } from '../../base/env.js';
import { CorruptionError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import type { ObjectStore } from '../../base/object-store.js';
import type { BackupFileJob, BackupFileResult } from '../../engine/copy/file-copy.js';
import { MemoryFile } from '../../engine/files/memory-file.js';
import type { VersionEdit } from '../../engine/manifest/version-edit.js';
import type { TableMeta } from '../../engine/sst/table-meta.js';
import { TableReader } from '../../engine/sst/table-reader.js';
import { neededNames, readCatalog } from '../catalog.js';
import {
  type BackupHead,
  encodeRecord,
  FILES_FOLDER,
  parseStoredName,
  recordName,
  type StoredFile,
  storedName,
} from '../format.js';
import type { Destination, Transfer } from './destination.js';
import { readObject } from './read-object.js';
import { ScratchTables } from './scratch-tables.js';
import { claimTarget, locationOf, type TargetClaim } from './target.js';

export class ObjectDestination implements Destination {
  /** The listing shows unreferenced files at no extra cost, so there is no marker for an interrupted run. */
  readonly wasCutOff = true;
  readonly mayLink = false;
  readonly scratch = new ScratchTables();
  readonly #env: Env;
  readonly #store: ObjectStore;
  readonly #claim: TargetClaim;
  readonly #signal: AbortSignal | undefined;
  /** The files in the target, each with its actual length. */
  readonly #lengths = new Map<string, number>();
  /** The names of the objects that the records need. Undefined if a record is unreadable. */
  #needed: Set<string> | undefined;
  readonly #created: string[] = [];

  private constructor(env: Env, store: ObjectStore, claim: TargetClaim, signal?: AbortSignal) {
    this.#env = env;
    this.#store = store;
    this.#claim = claim;
    this.#signal = signal;
  }

  /** Does not take over the store, which the caller closes. @throws (rejects) the errors of `claimTarget` */
  static async claim(env: Env, store: ObjectStore, signal?: AbortSignal): Promise<Destination> {
    const destination = new ObjectDestination(env, store, await claimTarget(store, signal), signal);
    try {
      for (const { name, bytes } of await store.list(FILES_FOLDER, signal)) {
        destination.#lengths.set(name.slice(FILES_FOLDER.length), bytes);
      }
      destination.#needed = neededNames(await readCatalog(store, signal));
      return destination;
    } catch (error) {
      await destination.close();
      throw error;
    }
  }

  pathOf(name: string): string {
    return locationOf(this.#store, FILES_FOLDER + name);
  }

  stored(): StoredFile[] {
    return [...this.#lengths].flatMap(([name, bytes]) => {
      const stored = parseStoredName(name);
      return stored?.bytes === bytes ? [stored] : [];
    });
  }

  /** No release has made hard links in such a target. */
  hardLinkIdOf(): undefined {
    return undefined;
  }

  async isSound(stored: StoredFile, transfer: Transfer): Promise<boolean> {
    try {
      await this.#download(stored, transfer, undefined);
      return true;
    } catch (error) {
      if (error instanceof CorruptionError) return false;
      throw error;
    }
  }

  async metaOf(stored: StoredFile, transfer: Transfer): Promise<TableMeta> {
    const file = new MemoryFile(this.pathOf(storedName(stored)), new Uint8Array(stored.bytes));
    await this.#download(stored, transfer, file);
    const reader = TableReader.openAlone({ open: () => file }, file.path);
    reader.close();
    return reader.meta;
  }

  #download(stored: StoredFile, transfer: Transfer, into: FsFile | undefined): Promise<void> {
    const take = (piece: Uint8Array, offset: number): Promise<void> => {
      into?.write(piece, 0, piece.length, offset);
      return transfer.pace(piece.length);
    };
    const object = { ...stored, name: FILES_FOLDER + storedName(stored) };
    return readObject(this.#store, object, take, this.#signal);
  }

  async prepare(job: BackupFileJob, fileNumber: number, transfer: Transfer): Promise<BackupFileResult> {
    const built = this.scratch.get(job.from)?.bytes;
    if (built === undefined) return transfer.run({ ...job, to: undefined, mayLink: false }, fileNumber);
    let sum = 0;
    for (let at = 0; at < built.length; at += MIB) {
      sum = crc32Of(built.subarray(at, at + MIB), sum);
      await this.#env.clock.nextTurn();
    }
    return { crc32: sum, isLinked: false, soundBytes: built.length };
  }

  async keep({ from }: BackupFileJob, stored: StoredFile, transfer: Transfer): Promise<void> {
    let sum = 0;
    const read = async (start: number, length: number): Promise<Uint8Array> => {
      const bytes = new Uint8Array(length);
      for (let at = 0; at < length; at += MIB) {
        const count = Math.min(MIB, length - at);
        await this.#env.clock.nextTurn();
        await transfer.pace(count);
        const file = this.scratch.get(from) ?? transfer.fileOf(stored.fileNumber);
        sum = crc32(bytes, at, file.read(bytes, at, count, stored.start + start + at), sum);
      }
      if (start + length < stored.bytes || sum === stored.crc32) return bytes;
      const place = { file: from, offset: stored.start, expected: stored.crc32, actual: sum };
      throw new CorruptionError('file has a different checksum when it is read again', place);
    };
    const name = storedName(stored);
    await this.#store.putFrom(FILES_FOLDER + name, { bytes: stored.bytes, read }, this.#signal);
    this.scratch.remove(from);
    if (!this.#lengths.has(name)) this.#created.push(name);
    this.#lengths.set(name, stored.bytes);
  }

  async undo(): Promise<void> {
    for (const name of this.#created.splice(0)) await this.#remove(name);
  }

  async removeUnused(isWanted: (stored: StoredFile) => boolean): Promise<void> {
    if (this.#needed === undefined) return;
    for (const name of [...this.#lengths.keys()]) {
      const stored = parseStoredName(name);
      if (stored === undefined || this.#needed.has(FILES_FOLDER + name) || isWanted(stored)) continue;
      await this.#remove(name);
    }
  }

  async #remove(name: string): Promise<void> {
    await this.#claim.confirm();
    await this.#store.remove(FILES_FOLDER + name, this.#signal);
    this.#lengths.delete(name);
  }

  nextId(): number {
    return this.#claim.nextId;
  }

  async add(head: BackupHead, edit: VersionEdit): Promise<void> {
    await this.#claim.confirm();
    // A put that fails may still have stored the record, so its files must stay from here on.
    this.#created.length = 0;
    for (const name of head.files.keys()) this.#needed?.add(FILES_FOLDER + name);
    await this.#store.put(recordName(head.id), encodeRecord(head, edit), this.#signal);
  }

  /** There is no marker to remove. */
  finish(): Promise<void> {
    return Promise.resolve();
  }

  close(): Promise<void> {
    return this.#claim.release();
  }
}
