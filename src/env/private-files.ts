/**
 * Files that hold keys or rows: writes them with restricted permissions, and finds those that all users of the machine
 * may read.
 */

import { randomBytes } from 'node:crypto';
import { closeSync, fsyncSync, mkdirSync, openSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { syncDirectoryBlocking } from './directory-sync.js';
import { accessOf, creationMode, setAccess } from './node-access.js';
import { HAS_MODES, retryWhileInUse } from './platform/files.js';
import { toIoError } from './system-error.js';

export interface NewFile {
  readonly path: string;
  readonly text: string;
  /** If set, only the owner may read the file. */
  readonly isPrivate: boolean;
}

/**
 * Writes the files, and replaces existing ones. All are synced under temporary names before the first is renamed, so a
 * full disk leaves the old files in place. A missing directory is created for its owner alone. No file is more open
 * than the one that it replaces.
 * @throws IoError
 */
export function replaceFiles(files: readonly NewFile[]): void {
  const suffix = `.${randomBytes(4).toString('hex')}.tmp`;
  const attempt = (path: string, work: () => void): void => {
    try {
      work();
    } catch (error) {
      throw toIoError('write', path, error);
    }
  };
  const started: string[] = [];
  try {
    for (const { path, text, isPrivate } of files) {
      attempt(path, () => {
        mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
        started.push(path + suffix);
        const mode = isPrivate ? 0o600 : 0o644;
        const replaced = accessOf(path);
        const allowed = creationMode(path, mode, replaced);
        writeFileSync(path + suffix, text, { mode: allowed, flag: 'wx', flush: true });
        // The service that read a certificate through its group must be able to read the next one.
        if (replaced !== undefined && !isPrivate) setAccess(path + suffix, { ...replaced, mode: replaced.mode & mode });
      });
    }
    for (const { path } of files) attempt(path, () => retryWhileInUse(() => renameSync(path + suffix, path)));
  } catch (error) {
    for (const path of started) attempt(path, () => rmSync(path, { force: true }));
    throw error;
  }
}

/**
 * Durably creates a file that only its owner may read. It never replaces a file, and leaves none if it fails. @throws
 * IoError
 */
export function createPrivateFile(path: string, text: string): void {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, 'wx', 0o600);
    try {
      writeFileSync(descriptor, text);
      fsyncSync(descriptor);
    } finally {
      closeSync(descriptor);
    }
    syncDirectoryBlocking(dirname(path));
  } catch (error) {
    if (descriptor !== undefined) rmSync(path, { force: true });
    throw toIoError('create', path, error);
  }
}

/**
 * True if the permissions of a regular file and of its directory let every user read it. The directories further up are
 * not considered. Always false on Windows, which has no such permission bits.
 */
export function isReadableByAll(path: string): boolean {
  if (!HAS_MODES) return false;
  try {
    const file = statSync(path);
    return file.isFile() && (file.mode & 0o004) !== 0 && (statSync(dirname(path)).mode & 0o001) !== 0;
  } catch {
    return false;
  }
}
