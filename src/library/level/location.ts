/** Directories of `Level` databases: opening, deleting and repairing them. */

import type { Env, Fs } from '../../base/env.js';
import { hasCode, IoError, typeError } from '../../base/errors.js';
import { hasHadMembers, mustHaveNoMembers } from '../../base/files/living-members.js';
import { GIT_IGNORE_NAME, GIT_IGNORE_TEXT, KEY_LOCK_NAME } from '../../base/files/marker-names.js';
import { lockOffThread } from '../../base/files/patient-lock.js';
import { isMemberFileName } from '../../base/member-site.js';
import {
  bucketName,
  CHANGES_DIRECTORY,
  CURRENT_NAME,
  CURRENT_TEMP_NAME,
  isOwnFileName,
  MODE_NAME,
  parseBucketName,
  parseFileName,
  SET_ASIDE_SUFFIX,
  VALUE_LOG_DIRECTORY,
} from '../../engine/files/file-names.js';
import { isKeyFileName } from '../../engine/files/key-file-names.js';
import { hasDatabase } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import type { OpenOptions } from '../../engine/options.js';
import { createNodeEnv } from '../../env/node-env.js';
import { openDb, openShared } from '../embedded/open.js';
import type { Db } from '../types/embedded.js';
import { LevelError } from './errors.js';
import { type LevelOpenOptions, openOptionsOf } from './options.js';

export interface OpenLocation {
  readonly db: Db;
  readonly close: () => Promise<void>;
}

/** Opens the database at a location. @throws the errors of `open`; LevelError for a LevelDB directory */
export async function openAt(env: Env, location: string, given: LevelOpenOptions): Promise<OpenLocation> {
  refuseLevelDb(env.fs, location);
  const options = openOptionsOf(given);
  try {
    return await openForAdapter(env, location, options, given.multithreading === true);
  } catch (error) {
    if (hasCode(error, 'NOKV_NOT_FOUND')) {
      // Programs look for these words of LevelDB.
      throw new LevelError(`${location}: does not exist (createIfMissing is false)`, 'LEVEL_NOT_FOUND', error);
    }
    if (given.errorIfExists === true && hasDatabase(env.fs, location)) {
      throw new LevelError(`${location}: exists (errorIfExists is true)`, 'LEVEL_EXISTS', error);
    }
    throw error;
  }
}

/**
 * With `isShared`, an adapter takes the database that its thread has open, whatever its options are. With
 * `multiProcess` it gets an error instead if the options differ, because it would otherwise lose that option in
 * silence. @throws the errors of `open`
 */
export async function openForAdapter(
  env: Env,
  location: string,
  options: OpenOptions,
  isShared: boolean,
): Promise<OpenLocation> {
  if (isShared && options.multiProcess !== true) return openShared(env, location, options);
  const db = await openDb(env, location, options);
  return { db, close: () => db.close() };
}

/**
 * Rejects a LevelDB directory, the usual mistake after switching the import. LevelDB also has a CURRENT file, with
 * different contents.
 */
export function refuseLevelDb(fs: Fs, location: string): void {
  const current = fs.join(location, CURRENT_NAME);
  const stat = fs.stat(current);
  if (stat?.isFile !== true || stat.bytes > 64) return;
  if (!/^MANIFEST-\d+\n$/.test(new TextDecoder().decode(fs.readFile(current)))) return;
  throw new LevelError(
    `Cannot open ${location}: it is a database of LevelDB. Copy its rows, as docs/guides/coming-from/classic-level.md of nokv shows`,
    'LEVEL_NOT_SUPPORTED',
  );
}

/** @throws LockedError while it is open, IoError */
export async function destroyAt(location: string): Promise<void> {
  mustBePath(location);
  const env = createNodeEnv();
  if (env.fs.stat(location)?.isDirectory !== true) return;
  refuseLevelDb(env.fs, location);
  const lock = await lockOffThread(env.fs, location);
  try {
    if (hasHadMembers(env.fs, location)) await mustHaveNoMembers(env, settledPath(env.fs, location));
    removeFiles(env, location);
  } finally {
    lock.release();
  }
  removeIfEmpty(env.fs, location);
}

function removeFiles({ fs }: Env, location: string): void {
  const values = fs.join(location, VALUE_LOG_DIRECTORY);
  const buckets = namesIn(fs, values).map(parseBucketName);
  for (const bucket of buckets) {
    if (bucket === undefined) continue;
    const directory = fs.join(values, bucketName(bucket));
    removeDataFiles(fs, directory);
    removeIfEmpty(fs, directory);
  }
  removeIfEmpty(fs, values);
  const changes = fs.join(location, CHANGES_DIRECTORY);
  for (const name of namesIn(fs, changes)) {
    if (isOwnFileName(CHANGES_DIRECTORY, name)) fs.remove(fs.join(changes, name));
  }
  removeIfEmpty(fs, changes);
  removeDataFiles(fs, location);
  for (const name of fs.list(location).filter(isMemberFileName)) fs.remove(fs.join(location, name));
  removeOwnGitIgnore(fs, location);
  // Remove these files last, so that an interrupted removal still leaves a recognizable database directory.
  for (const name of [CURRENT_TEMP_NAME, MODE_NAME, CURRENT_NAME]) {
    const path = fs.join(location, name);
    if (fs.stat(path) !== undefined) fs.remove(path);
  }
  // The key files go after CURRENT, so that an interrupted removal never looks like a database that has lost them.
  for (const name of fs.list(location).filter(isKeyFileName)) fs.remove(fs.join(location, name));
  removeIfEmpty(fs, fs.join(location, KEY_LOCK_NAME));
}

function removeOwnGitIgnore(fs: Fs, location: string): void {
  const path = fs.join(location, GIT_IGNORE_NAME);
  const stat = fs.lstat(path);
  if (stat?.isFile !== true || stat.bytes !== GIT_IGNORE_TEXT.length) return;
  if (new TextDecoder().decode(fs.readFile(path)) === GIT_IGNORE_TEXT) fs.remove(path);
}

function removeDataFiles(fs: Fs, directory: string): void {
  for (const name of namesIn(fs, directory)) {
    const original = name.endsWith(SET_ASIDE_SUFFIX)
      ? name.slice(0, -SET_ASIDE_SUFFIX.length).replace(/\.\d+(?:-[0-9a-f]{8})?$/, '')
      : name;
    if (parseFileName(original) !== undefined) fs.remove(fs.join(directory, name));
  }
}

function namesIn(fs: Fs, directory: string): string[] {
  return fs.stat(directory)?.isDirectory === true ? fs.list(directory) : [];
}

function removeIfEmpty(fs: Fs, directory: string): void {
  if (fs.stat(directory)?.isDirectory !== true || fs.list(directory).length > 0) return;
  try {
    fs.removeDirectory(directory);
  } catch (error) {
    // On Windows, a deleted file may stay in its directory while a reader has it open.
    if (!(error instanceof IoError && error.errno === 'ENOTEMPTY')) throw error;
  }
}

/** Repairs the database at a location. @throws the errors of `nokv repair`; LockedError while members use it */
export async function repairAt(given: string): Promise<void> {
  mustBePath(given);
  const env = createNodeEnv();
  const { fs } = env;
  const location = settledPath(fs, given);
  refuseLevelDb(fs, location);
  await mustHaveNoMembers(env, location);
  const repaired = unusedPath(fs, `${location}.repaired`);
  const { repairWorkdir } = await import('../embedded/salvage.js');
  await repairWorkdir(location, repaired, {
    keepDoubtful: false,
    signal: new AbortController().signal,
    onProgress: () => undefined,
  });
  fs.rename(location, unusedPath(fs, `${location}.damaged`));
  fs.rename(repaired, location);
}

/** Returns `wanted`, with a numeric suffix if that path already exists. */
function unusedPath(fs: Fs, wanted: string): string {
  let path = wanted;
  for (let n = 2; fs.stat(path) !== undefined; n++) path = `${wanted}-${n}`;
  return path;
}

function mustBePath(location: string): void {
  if (typeof location === 'string' && location !== '') return;
  throw typeError("The first argument 'location' must be a non-empty string");
}
