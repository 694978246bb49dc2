/**
 * Restores a backup into an ordinary workdir. Every file is copied, never linked, and is verified as it is written. So the new
 * database cannot affect the backup or the original database.
 *
 *   1. Check that the target is empty, lock it, and create the marker RESTORING.
 *   2. Copy and sync the tables and value-log segments.
 *   3. Write the manifest, and CURRENT last. From this point the target is a database.
 *
 * If the restore is interrupted before step 3, every open rejects the directory, and the next restore starts over in it.
 */
import type { Env, Fs } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { lockPatiently } from '../../base/patient-lock.js';
import { RateLimiter } from '../../base/rate-limiter.js';
import { writeWhole } from '../../log/write-whole.js';
import { isCutOffRestore } from '../recovery/cut-off-restore.js';
import { makeDurableDirectory, syncDirectoryNames } from '../files/durable-directory.js';
import {
  CURRENT_TEMP_NAME,
  RESTORING_NAME,
  segmentPath,
  tableName,
  VALUE_LOG_DIRECTORY,
} from '../files/file-names.js';
import { ManifestLog } from '../manifest/manifest-log.js';
import { settledPath } from '../files/settled-path.js';
import { manifestInit } from '../tree.js';
import { type CatalogEntry, readCatalog, readEntry } from './catalog.js';
import { othersIn } from './directory-store.js';
import { type BackupRecord, FILES_FOLDER, type StoredFile } from './format.js';
import { mayBeOfOneSource } from './lineage.js';
import { type BackupInfo, infoOf } from './list-backups.js';
import { readObject } from './read-object.js';
import {
  backupIds,
  checkTarget,
  checkTargetOptions,
  type TransferOptions,
  withTarget,
} from './target.js';

export interface RestoreOptions extends TransferOptions {
  /** The id of the backup to restore. Default: the newest. */
  readonly id?: number | undefined;
  /** Aborts the restore and deletes what it has written. */
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((bytesDone: number, bytesTotal: number) => void) | undefined;
}

const OPTION_NAMES = new Set(['id', 'signal', 'onProgress', 'bytesPerSecond', 's3']);

/** Implements `restoreBackup` with an environment of the caller's choice. */
export async function restoreWith(
  env: Env,
  source: string,
  target: string,
  options: RestoreOptions = {},
): Promise<BackupInfo> {
  checkTargetOptions(options, OPTION_NAMES);
  if (typeof target !== 'string' || target === '') {
    throw new NokvError(
      'NOKV_INVALID',
      'Cannot restore: the target must be the path of a directory',
    );
  }
  options.signal?.throwIfAborted();
  return withTarget(env, source, options, async (store) => {
    const entry = await chooseBackup(store, options.id, options.signal);
    if (entry.kind === 'workdir')
      return restoreWorkdirBackup(env, store, entry.record, target, options);
    throw new NokvError('NOKV_INVALID', `Cannot restore backup ${entry.id}: it is of a cluster`, {
      hint: 'Restore it with "nokv backup restore"',
    });
  });
}

/** Restores the backup of a workdir from an open target into the workdir `target`. `options.id` is ignored. */
export async function restoreWorkdirBackup(
  env: Env,
  store: ObjectStore,
  record: BackupRecord,
  target: string,
  options: RestoreOptions = {},
): Promise<BackupInfo> {
  const { fs } = env;
  const workdir = settledPath(fs, target);
  mustBeFree(fs, workdir);
  const isNew = fs.stat(workdir) === undefined;
  if (isNew) makeDurableDirectory(fs, workdir);
  else syncDirectoryNames(fs, workdir);
  const lock = await lockPatiently(() => fs.lockDirectory(workdir), env.clock, env.log);
  const restore = new Restore(env, store, record, workdir, options);
  try {
    mustBeFree(fs, workdir);
    await restore.run();
  } catch (error) {
    restore.undo();
    throw error;
  } finally {
    lock.release();
  }
  return infoOf(record);
}

/**
 * Checks the target, and returns the backup with this id, or else the newest.
 * @throws (rejects) NokvError NOKV_NOT_FOUND, NOKV_INVALID; CorruptionError, FormatError
 */
export async function chooseBackup(
  store: ObjectStore,
  id: number | undefined,
  signal?: AbortSignal,
): Promise<Exclude<CatalogEntry, { kind: 'unreadable' }>> {
  await checkTarget(store, signal);
  const entry = await (id === undefined
    ? newestEntry(store, signal)
    : readEntry(store, id, signal));
  if (entry?.kind === 'unreadable') throw entry.error;
  if (entry !== undefined) return entry;
  const newest = (await backupIds(store, signal)).at(-1);
  const what = id === undefined ? 'it has none yet' : `it has no backup ${id}`;
  throw new NokvError('NOKV_NOT_FOUND', `Cannot restore from ${store.location}: ${what}`, {
    hint:
      newest === undefined ? 'An interrupted backup cannot be restored' : 'See "nokv backup list"',
    details: { directory: store.location, id: id ?? null, newest: newest ?? null },
  });
}

/** "The newest" means nothing where several databases have their backups: it may be that of a service that started on an empty volume. */
async function newestEntry(
  store: ObjectStore,
  signal: AbortSignal | undefined,
): Promise<CatalogEntry | undefined> {
  const catalog = await readCatalog(store, signal);
  if (mayBeOfOneSource(catalog)) return catalog.at(-1);
  const place = store.directory === undefined ? 'target' : 'directory';
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot restore the newest backup: the ${place} has backups of several databases`,
    {
      hint: 'Choose a backup by its id; "nokv backup list" shows the database of each backup',
      details: { directory: store.location },
    },
  );
}

/** Checks that the target is empty or holds only an interrupted restore, so nothing is overwritten. @throws NokvError NOKV_INVALID */
function mustBeFree(fs: Fs, workdir: string): void {
  const stat = fs.stat(workdir);
  if (stat === undefined) return;
  const found = stat.isDirectory ? othersIn(fs, workdir) : workdir;
  if (found === undefined || isCutOffRestore(fs, workdir)) return;
  throw new NokvError(
    'NOKV_INVALID',
    `Cannot restore into ${workdir}: ${stat.isDirectory ? 'it is not empty' : 'it is a file'}`,
    {
      hint: 'Name a directory that is empty or absent; nothing is ever overwritten',
      details: { workdir, found },
    },
  );
}

class Restore {
  readonly #env: Env;
  readonly #store: ObjectStore;
  readonly #limiter: RateLimiter;
  readonly #record: BackupRecord;
  readonly #workdir: string;
  readonly #options: RestoreOptions;

  constructor(
    env: Env,
    store: ObjectStore,
    record: BackupRecord,
    workdir: string,
    options: RestoreOptions,
  ) {
    this.#env = env;
    this.#store = store;
    this.#limiter = new RateLimiter(env.clock, options.bytesPerSecond);
    this.#record = record;
    this.#workdir = workdir;
    this.#options = options;
  }

  async run(): Promise<void> {
    const { fs, clock } = this.#env;
    const mark = fs.join(this.#workdir, RESTORING_NAME);
    if (fs.stat(mark) === undefined) fs.open(mark, 'create').close();
    else this.#removeFiles();
    fs.syncDirectory(this.#workdir);
    await this.#copyAll();
    const { version, database, workdirFormat } = this.#record;
    const fresh = manifestInit(this.#env, version.nextFileNumber);
    const init = { ...fresh, identity: database ?? fresh.identity, formatVersion: workdirFormat };
    ManifestLog.create(fs, this.#workdir, init, clock.nowMs(), undefined, version).close();
    fs.remove(mark);
    fs.syncDirectory(this.#workdir);
  }

  /** Empties the directory after an error, unless it already is a database. If that fails, the marker makes every open reject it. */
  undo(): void {
    const { fs, log } = this.#env;
    try {
      if (!isCutOffRestore(fs, this.#workdir)) return;
      this.#removeFiles();
      fs.remove(fs.join(this.#workdir, RESTORING_NAME));
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      log.write('warn', 'restore not cleaned up', {
        workdir: this.#workdir,
        message: error.message,
      });
    }
  }

  async #copyAll(): Promise<void> {
    const { fs } = this.#env;
    const { files, version } = this.#record;
    const total = [...files.values()].reduce((sum, { bytes }) => sum + bytes, 0);
    const directories = new Set([this.#workdir]);
    let done = 0;
    for (const [name, stored] of files) {
      const to = this.#pathOf(stored);
      const parent = fs.join(to, '..');
      if (!directories.has(parent)) fs.makeDirectory(parent);
      directories.add(parent);
      await this.#copy(FILES_FOLDER + name, to, stored);
      done += stored.bytes;
      this.#options.onProgress?.(done, total);
    }
    for (const directory of directories) fs.syncDirectory(directory);
    if (version.valueLog.size > 0) fs.syncDirectory(fs.join(this.#workdir, VALUE_LOG_DIRECTORY));
  }

  async #copy(name: string, to: string, stored: StoredFile): Promise<void> {
    const { signal } = this.#options;
    const file = this.#env.fs.open(to, stored.start === 0 ? 'create' : 'update');
    const take = (piece: Uint8Array, offset: number): Promise<void> => {
      writeWhole(file, piece, 0, piece.length, stored.start + offset);
      return this.#limiter.take(piece.length, signal);
    };
    try {
      await readObject(this.#store, { ...stored, name }, take, signal);
      await file.sync();
    } finally {
      file.close();
    }
  }

  #pathOf({ kind, fileNumber }: StoredFile): string {
    const { fs } = this.#env;
    if (kind === 'sst') return fs.join(this.#workdir, tableName(fileNumber));
    const bucket = this.#record.version.valueLog.get(fileNumber)?.bucket ?? 0;
    return segmentPath(fs, this.#workdir, fileNumber, bucket);
  }

  /** Deletes the files of an unfinished restore, either this one or an earlier one. No CURRENT refers to them. */
  #removeFiles(): void {
    const { fs } = this.#env;
    removeBelow(
      fs,
      this.#workdir,
      (name) =>
        /\.(?:sst|vlog)$|^MANIFEST-|^vlog$|^bucket-/.test(name) || name === CURRENT_TEMP_NAME,
    );
  }
}

function removeBelow(fs: Fs, directory: string, isOurs: (name: string) => boolean): void {
  for (const name of fs.list(directory)) {
    if (!isOurs(name)) continue;
    const path = fs.join(directory, name);
    if (fs.stat(path)?.isDirectory !== true) {
      fs.remove(path);
      continue;
    }
    removeBelow(fs, path, isOurs);
    if (fs.list(path).length === 0) fs.removeDirectory(path);
  }
}
