/**
 * The directories that a benchmark works in. It destroys what they hold, so it takes only what is empty, what an
 * earlier benchmark marked, or what it was told to overwrite; and never what somebody has open, as it empties a
 * directory under the lock of a database.
 *
 *   DIR/BENCH.json  the mark: there before the first row is written, and never removed while the directory is one of ours
 */
import {
  existsSync,
  mkdirSync,
  readdirSync,
  rmdirSync,
  rmSync,
  unlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { type DirectoryLock, SILENT_LOG } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import { lockPatiently } from '../base/patient-lock.js';
import { takeDirectoryLock } from './lock/directory-lock.js';
import { NodeClock } from './node-clock.js';
import { createNodeHost } from './node-host.js';
import { realPathOf } from './real-path.js';

const MARKER = 'BENCH.json';
const MARK = '{"madeBy":"nokv bench ycsb"}\n';
/** A process that was killed leaves it behind, and what belongs to it. */
const LOCK_PATTERN = /^LOCK(?:\.|$)/;
const ATTEMPTS_MAX = 3;

/**
 * Takes a directory for benchmarks: from now on it is there, empty but for the mark.
 * @throws LockedError when somebody has it open; NokvError NOKV_INVALID when it holds data of something else
 */
export async function claimDirectory(directory: string, isOverwriting: boolean): Promise<void> {
  (await takeDirectory(directory, isOverwriting)).release();
}

/** Leaves the mark alone in a claimed directory. @throws LockedError when somebody has it open */
export async function emptyDirectory(directory: string): Promise<void> {
  const path = realPathOf(directory);
  mkdirSync(path, { recursive: true });
  const lock = await lockOf(path);
  try {
    removeContent(path);
  } finally {
    lock.release();
  }
}

/** A claimed directory that nobody else takes meanwhile. */
export class HeldDirectory {
  readonly #directory: string;
  readonly #lock: DirectoryLock;

  private constructor(directory: string, lock: DirectoryLock) {
    this.#directory = directory;
    this.#lock = lock;
  }

  /** @throws as claimDirectory */
  static async claim(directory: string, isOverwriting: boolean): Promise<HeldDirectory> {
    const path = realPathOf(directory);
    return new HeldDirectory(path, await takeDirectory(path, isOverwriting));
  }

  /** Removes it. Once only. */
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
      // Somebody else has it since the lock is free.
    }
  }
}

/** The lock of a directory that is empty but for the mark. */
async function takeDirectory(directory: string, isOverwriting: boolean): Promise<DirectoryLock> {
  const path = realPathOf(directory);
  mkdirSync(path, { recursive: true });
  // Also before the lock: a directory that is refused stays as it is.
  if (!isOverwriting) checkFree(path);
  const lock = await lockOf(path);
  try {
    if (!isOverwriting) checkFree(path);
    // What is destroyed only half is not marked: the next benchmark has to be told to overwrite it, too.
    removeContent(path);
    writeFileSync(join(path, MARKER), MARK);
    return lock;
  } catch (error) {
    lock.release();
    throw error;
  }
}

function lockOf(path: string): Promise<DirectoryLock> {
  const host = createNodeHost();
  return lockPatiently(() => takeDirectoryLock(path, host), new NodeClock(), SILENT_LOG);
}

function checkFree(directory: string): void {
  const isFree = readdirSync(directory).every((name) => LOCK_PATTERN.test(name));
  if (isFree || existsSync(join(directory, MARKER))) return;
  throw new NokvError('NOKV_INVALID', `Cannot use ${directory}: it holds data of something else`, {
    hint: 'Name another --workdir, or give --overwrite to destroy what is there',
    details: { workdir: directory },
  });
}

/** Requires the lock, whose file stays. */
function removeContent(directory: string): void {
  for (const name of readdirSync(directory)) {
    if (name === MARKER || LOCK_PATTERN.test(name)) continue;
    rmSync(join(directory, name), { recursive: true, force: true, maxRetries: ATTEMPTS_MAX });
  }
}
