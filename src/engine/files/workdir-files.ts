/** Every file in a workdir, ours or not, with its size: the base of space accounting and of orphans. */

import type { FileStat, Fs } from '../../base/env.js';
import { CorruptionError, IoError, NokvError } from '../../base/errors.js';
import { isForbidden } from '../../base/files/file-access.js';
import { GIT_IGNORE_NAME, KEY_LOCK_NAME } from '../../base/files/marker-names.js';
import { isStrayName } from '../../base/files/stray-names.js';
import { RAFT_DIRECTORY, segmentNumber } from '../../base/record-log/raft-log-files.js';
import { cutOffRestore } from './cut-off-restore.js';
import {
  CHANGES_DIRECTORY,
  CORRUPT_DIRECTORY,
  CURRENT_NAME,
  CURRENT_TEMP_NAME,
  type FileKind,
  isOwnFileName,
  LOCK_NAME,
  MODE_NAME,
  parseBucketName,
  parseFileName,
  parseStagedName,
  PROGRESS_NAME,
  RESTORING_NAME,
  VALUE_LOG_DIRECTORY,
} from './file-names.js';
import { isKeyFileName } from './key-file-names.js';

export type WorkdirFileKind =
  | FileKind
  | 'current'
  | 'lock'
  | 'mode'
  | 'temporary'
  | 'raftLog'
  | 'copy'
  | 'changes'
  | 'foreign';

export interface WorkdirFile {
  /** Within the workdir, '/' between the parts. */
  readonly name: string;
  readonly path: string;
  readonly kind: WorkdirFileKind;
  /** 0 for a file without number. */
  readonly fileNumber: number;
  /** The length of the content. */
  readonly bytes: number;
  /** The length on the disk, which includes the header of an encrypted file. */
  readonly storedBytes: number;
}

export const sumOfStoredBytes = (files: readonly WorkdirFile[]): number =>
  files.reduce((sum, { storedBytes }) => sum + storedBytes, 0);

export const isDataFile = ({ kind }: WorkdirFile): boolean => kind === 'table' || kind === 'wal' || kind === 'valueLog';

/**
 * Lists all files by name, skipping any that vanish meanwhile. An inaccessible foreign directory counts as one file.
 * @throws IoError
 */
export function listWorkdir(fs: Fs, workdir: string): WorkdirFile[] {
  const files: WorkdirFile[] = [];
  collect(fs, workdir, [], files);
  return files;
}

export function workdirIsFile(workdir: string): NokvError {
  return new NokvError('NOKV_INVALID', 'Cannot open: the workdir is a file', {
    details: { workdir },
    hint: `${workdir} must be a directory, or absent`,
  });
}

/**
 * For a workdir without CURRENT: returns an error if other files show that it held a database, and otherwise undefined.
 * @throws IoError
 */
export function lostCurrent(fs: Fs, workdir: string): CorruptionError | undefined {
  const cutOff = cutOffRestore(fs, workdir);
  if (cutOff !== undefined) return cutOff;
  const left = listWorkdir(fs, workdir).find(isDataFile);
  if (left === undefined) return undefined;
  return new CorruptionError('CURRENT is missing beside data files', {
    file: fs.join(workdir, CURRENT_NAME),
    offset: 0,
    actual: left.name,
  });
}

/**
 * Returns the name of a top-level file or directory that does not belong to the database, if there is one.
 * @throws IoError
 */
export function foreignNameIn(fs: Fs, workdir: string): string | undefined {
  return fs.list(workdir).find((name) => {
    if (isStrayName(name)) return false;
    const stat = statOf(fs, fs.join(workdir, name), [], name);
    return (
      stat !== undefined &&
      !(stat.isDirectory && isOurDirectory([], name)) &&
      classify([], name, stat).kind === 'foreign'
    );
  });
}

function collect(fs: Fs, directory: string, parts: readonly string[], files: WorkdirFile[]): void {
  for (const name of fs.list(directory)) {
    const path = fs.join(directory, name);
    const inner = [...parts, name];
    const stat = statOf(fs, path, parts, name);
    if (stat === undefined) continue;
    const entry = {
      name: inner.join('/'),
      path,
      ...classify(parts, name, stat),
      bytes: stat.bytes,
      storedBytes: stat.bytes + (stat.headerBytes ?? 0),
    };
    if (!stat.isDirectory) {
      files.push(entry);
      continue;
    }
    try {
      collect(fs, path, inner, files);
    } catch (error) {
      if (!(error instanceof IoError)) throw error;
      if (error.errno === 'ENOENT' || error.errno === 'ENOTDIR') continue;
      // A foreign directory may be inaccessible, which is not an error.
      const isClosed = error.errno === 'EACCES' || error.errno === 'EPERM';
      if (!isClosed || isOurDirectory(parts, name)) throw error;
      files.push(entry);
    }
  }
}

/**
 * Stats a directory entry, or returns undefined if it is gone. A symlink with a database file's name is followed,
 * because parts of a workdir may live elsewhere. Any other symlink is not, because it could lead anywhere or form a
 * cycle.
 */
function statOf(fs: Fs, path: string, parts: readonly string[], name: string): FileStat | undefined {
  let own: FileStat | undefined;
  try {
    own = fs.lstat(path);
  } catch (error) {
    // Windows does not even describe the system folder in the root of a drive.
    if (!isStrayName(name) || !isForbidden(error)) throw error;
  }
  if (own === undefined || own.isFile || own.isDirectory) return own;
  const isOurs = isOurDirectory(parts, name) || classify(parts, name, { isFile: true }).kind !== 'foreign';
  return (isOurs ? fs.stat(path) : undefined) ?? own;
}

const OUR_DIRECTORIES: readonly string[] = [VALUE_LOG_DIRECTORY, RAFT_DIRECTORY, CHANGES_DIRECTORY];

/**
 * Returns true for the directories of the value log and its buckets, of the Raft log, and of the logs kept for
 * watchers.
 */
function isOurDirectory(parts: readonly string[], name: string): boolean {
  if (parts.length === 0) return OUR_DIRECTORIES.includes(name);
  if (parts.length > 1 || parts[0] !== VALUE_LOG_DIRECTORY) return false;
  return parseBucketName(name) !== undefined;
}

function classify(
  parts: readonly string[],
  name: string,
  { isFile }: Pick<FileStat, 'isFile'>,
): { kind: WorkdirFileKind; fileNumber: number } {
  // Only regular files belong to the database, except for the lock, which may be a socket.
  const parsed = isFile ? parseFileName(name) : undefined;
  const [first, second] = parts;
  if (parts.length === 0) {
    if (name === CURRENT_NAME) return { kind: 'current', fileNumber: 0 };
    if (name === CURRENT_TEMP_NAME || name === RESTORING_NAME) return { kind: 'temporary', fileNumber: 0 };
    if (isFile && parseStagedName(name) !== undefined) return { kind: 'temporary', fileNumber: 0 };
    if (name === MODE_NAME || name === PROGRESS_NAME || isKeyFileName(name)) return { kind: 'mode', fileNumber: 0 };
    if (name === LOCK_NAME || name.startsWith(`${LOCK_NAME}.`) || name === GIT_IGNORE_NAME) {
      return { kind: 'lock', fileNumber: 0 };
    }
    if (parsed !== undefined && parsed.kind !== 'valueLog') return parsed;
  } else if (first === KEY_LOCK_NAME) {
    return { kind: 'lock', fileNumber: 0 };
  } else if (parts.length === 1 && name.startsWith(`${LOCK_NAME}.`) && name === `${first}.socket`) {
    // A member prepares its socket in a private directory, which stays behind for a while if the process is killed.
    return { kind: 'lock', fileNumber: 0 };
  } else if (parts.length === 1 && first === RAFT_DIRECTORY && isFile) {
    const fileNumber = segmentNumber(name);
    if (fileNumber !== undefined) return { kind: 'raftLog', fileNumber };
  } else if (parts.length === 1 && first !== undefined && isFile && isOwnFileName(first, name)) {
    if (first === CHANGES_DIRECTORY) return { kind: 'changes', fileNumber: 0 };
    if (first !== CORRUPT_DIRECTORY) return { kind: 'copy', fileNumber: 0 };
  } else if (parts.length === 2 && first === VALUE_LOG_DIRECTORY && second !== undefined) {
    const isBucket = parseBucketName(second) !== undefined;
    if (isBucket && parsed?.kind === 'valueLog') return parsed;
  }
  return { kind: 'foreign', fileNumber: 0 };
}
