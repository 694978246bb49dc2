/**
 * Deletes files so that their names are free at once, as POSIX does.
 *
 * Windows may keep a deleted file in its directory while a reader has it open (OPEN_FILES_HOLD_NAMES in files.ts).
 * Calls on that name then fail with EPERM, which cannot be told from a missing permission
 * (https://github.com/nodejs/node/issues/14406). An open file can be renamed, though. A file therefore first gets a
 * unique name that marks it as deleted, and `Fs.list` omits such names. It still keeps its directory from being
 * removed. A crash between the two steps leaves the file behind, until a process next deletes in that directory.
 */

import { randomUUID } from 'node:crypto';
import { lstatSync, readdirSync, renameSync, rmdirSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { IoError } from '../../base/errors.js';
import { DELETED_PREFIX, isDeletedName } from '../../base/files/stray-names.js';
import { errnoOf } from '../system-error.js';
import { OPEN_FILES_HOLD_NAMES } from './files.js';

/** The system calls of the real or the simulated disk. */
export interface DeletionCalls {
  isFile(path: string): boolean;
  list(directory: string): string[];
  rename(from: string, to: string): void;
  unlink(path: string): void;
  join(...parts: string[]): string;
  /** Returns hexadecimal digits and dashes that no other deletion uses. */
  uniqueId(): string;
}

/** Bounds the memory of a process that deletes in ever new directories. */
const SWEPT_DIRECTORIES_MAX = 1024;

export class RenamingDeleter {
  readonly #calls: DeletionCalls;
  readonly #swept = new Set<string>();

  constructor(calls: DeletionCalls) {
    this.#calls = calls;
  }

  /** @throws the errors of `isFile` and `unlink` */
  remove(path: string): void {
    const calls = this.#calls;
    if (!calls.isFile(path)) return calls.unlink(path);
    const directory = calls.join(path, '..');
    if (!this.#swept.has(directory)) this.sweep(directory);
    const deleted = calls.join(directory, DELETED_PREFIX + calls.uniqueId());
    // A full disk may have no room for the new name.
    if (!succeeds(() => calls.rename(path, deleted))) calls.unlink(path);
    else if (!succeeds(() => calls.unlink(deleted))) this.#swept.delete(directory);
  }

  /**
   * Returns a listing without its deleted files. If it has any, another process may have crashed, so the next deletion
   * sweeps again.
   */
  withoutDeleted(directory: string, names: string[]): string[] {
    const kept = names.filter((name) => !isDeletedName(name));
    if (kept.length < names.length) this.#swept.delete(this.#calls.join(directory, '.'));
    return kept;
  }

  /** Completes the interrupted deletions in a directory, as far as possible. */
  sweep(directory: string): void {
    const calls = this.#calls;
    if (this.#swept.size === SWEPT_DIRECTORIES_MAX) this.#swept.clear();
    this.#swept.add(directory);
    succeeds(() => {
      for (const name of calls.list(directory).filter(isDeletedName)) {
        succeeds(() => calls.unlink(calls.join(directory, name)));
      }
    });
  }
}

function succeeds(call: () => void): boolean {
  try {
    call();
    return true;
  } catch (error) {
    if (error instanceof IoError || errnoOf(error) !== undefined) return false;
    throw error;
  }
}

const deleter: RenamingDeleter | undefined = OPEN_FILES_HOLD_NAMES
  ? new RenamingDeleter({
      isFile: (path) => lstatSync(path).isFile(),
      list: (directory) => readdirSync(directory),
      rename: renameSync,
      unlink: unlinkSync,
      join,
      uniqueId: randomUUID,
    })
  : undefined;

/** Deletes a real file, which may be open. @throws a system error */
export function deleteFile(path: string): void {
  if (deleter === undefined) unlinkSync(path);
  else deleter.remove(path);
}

/**
 * Deletes a real directory that holds nothing but deleted files. @throws a system error, ENOTEMPTY if one of those is
 * still open
 */
export function deleteDirectory(directory: string): void {
  deleter?.sweep(directory);
  rmdirSync(directory);
}

/** Lists a real directory without its deleted files. @throws a system error */
export function listUndeleted(directory: string): string[] {
  const names = readdirSync(directory);
  return deleter === undefined ? names : deleter.withoutDeleted(directory, names);
}
