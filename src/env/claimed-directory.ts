/**
 * Claims directories for benchmarks. A benchmark destroys the contents, so it accepts only a directory that is empty,
 * that an earlier benchmark marked, or that the user said to overwrite and that holds no other database and no backups.
 * It empties a directory under the database lock, so it never destroys an open database.
 *
 *   DIR/BENCH.json  the marker: written before the first row, and kept as long as the directory belongs to benchmarks
 */

import { mkdirSync, readdirSync, readFileSync, rmdirSync, rmSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DirectoryLock, SILENT_LOG } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { OWNER_ONLY } from '../base/files/file-access.js';
import { mustHaveNoMembers } from '../base/files/living-members.js';
import { BACKUPS_NAME, CURRENT_NAME } from '../base/files/marker-names.js';
import { lockPatiently } from '../base/files/patient-lock.js';
import { isStrayName } from '../base/files/stray-names.js';
import { runOffThread } from '../base/files/sync-steps.js';
import { takeDirectoryLockSteps } from './lock/directory-lock.js';
import { createNodeEnv } from './node-env.js';
import { realPathOf } from './real-path.js';

const MARKER = 'BENCH.json';
const MARK = '{"madeBy":"nokv bench ycsb"}\n';
/** Matches the lock file and its companion files, which a killed process leaves behind. */
const LOCK_PATTERN = /^LOCK(?:\.|$)/;
const ATTEMPTS_MAX = 3;

/**
 * Claims a directory, leaving it empty except for the marker. @throws LockedError if it is open elsewhere; NokvError
 * NOKV_INVALID if it holds other data
 */
export async function claimDirectory(directory: string, isOverwriting: boolean): Promise<void> {
  (await takeDirectory(directory, isOverwriting)).release();
}

/** Removes everything but the marker from a claimed directory. @throws LockedError if it is open elsewhere */
export async function emptyDirectory(directory: string): Promise<void> {
  const path = realPathOf(directory);
  mkdirSync(path, { recursive: true, mode: OWNER_ONLY.mode });
  const lock = await lockOf(path);
  try {
    removeContent(path);
  } finally {
    lock.release();
  }
}

/** A claimed directory that stays locked until it is removed. */
export class ClaimedDirectory {
  readonly #directory: string;
  readonly #lock: DirectoryLock;

  private constructor(directory: string, lock: DirectoryLock) {
    this.#directory = directory;
    this.#lock = lock;
  }

  /** Claims and locks a directory. @throws the errors of `claimDirectory` */
  static async claim(directory: string, isOverwriting: boolean): Promise<ClaimedDirectory> {
    const path = realPathOf(directory);
    return new ClaimedDirectory(path, await takeDirectory(path, isOverwriting));
  }

  /** Removes the directory. Call it only once. */
  remove(): void {
    try {
      removeContent(this.#directory);
      unlinkSync(join(this.#directory, MARKER));
    } finally {
      this.#lock.release();
    }
    try {
      rmdirSync(this.#directory);
    } catch {
      // Another process has taken the directory since the lock was released.
    }
  }
}

/** Empties and marks a directory, and returns its lock. */
async function takeDirectory(directory: string, isOverwriting: boolean): Promise<DirectoryLock> {
  const path = realPathOf(directory);
  mkdirSync(path, { recursive: true, mode: OWNER_ONLY.mode });
  // Check before locking too, so that a rejected directory is left untouched.
  const check = isOverwriting ? checkNoRows : checkFree;
  check(path);
  const lock = await lockOf(path);
  try {
    check(path);
    // The marker is written last, so a half-emptied directory still requires the overwrite option next time.
    removeContent(path);
    writeFileSync(join(path, MARKER), MARK);
    return lock;
  } catch (error) {
    lock.release();
    throw error;
  }
}

async function lockOf(path: string): Promise<DirectoryLock> {
  const env = createNodeEnv();
  const lock = await lockPatiently(() => runOffThread(takeDirectoryLockSteps(path, env.host)), env.clock, SILENT_LOG);
  try {
    await mustHaveNoMembers(env, path);
    return lock;
  } catch (error) {
    lock.release();
    throw error;
  }
}

/** The name is no proof, because a user may have saved a report under it. */
function isMarked(directory: string): boolean {
  const path = join(directory, MARKER);
  const isFile = statSync(path, { throwIfNoEntry: false })?.isFile() === true;
  return isFile && readFileSync(path, 'utf8') === MARK;
}

function checkFree(directory: string): void {
  const isFree = readdirSync(directory).every((name) => LOCK_PATTERN.test(name) || isStrayName(name));
  if (isFree || isMarked(directory)) return;
  throw new NokvError('NOKV_INVALID', `Cannot use ${directory}: it holds data of something else`, {
    hint: 'Name another --workdir, or give --overwrite to destroy its files, unless they are a database',
    details: { workdir: directory },
  });
}

/**
 * Refuses a directory that holds, at any depth, a database or backups that no benchmark has created. It follows no
 * symbolic link.
 */
function checkNoRows(directory: string): void {
  if (isMarked(directory)) return;
  const entries = readdirSync(directory, { withFileTypes: true }).filter(({ name }) => !isStrayName(name));
  if (entries.some(({ name }) => name === CURRENT_NAME || name === BACKUPS_NAME)) {
    throw new NokvError('NOKV_INVALID', `Cannot use ${directory}: it holds data of something else`, {
      hint: 'Name another --workdir. Even with --overwrite, a benchmark deletes no database that it has not created, and no backups',
      details: { workdir: directory },
    });
  }
  for (const entry of entries) if (entry.isDirectory()) checkNoRows(join(directory, entry.name));
}

/** Requires the lock, whose file stays. */
function removeContent(directory: string): void {
  for (const name of readdirSync(directory)) {
    if (name === MARKER || LOCK_PATTERN.test(name) || isStrayName(name)) continue;
    rmSync(join(directory, name), { recursive: true, force: true, maxRetries: ATTEMPTS_MAX });
  }
}
