/**
 * The rules of files that differ between platforms, each with its source. The functions throw system errors.
 *
 * Three differences need no test of the platform:
 *  - Windows syncs and truncates only a handle that is open for writing (Win32, FlushFileBuffers), so NoKV relies on no
 *    other one.
 *  - On macOS, fsync(2) leaves data in the drive's cache. libuv uses F_FULLFSYNC instead, also for fdatasync
 *    (src/unix/fs.c, uv__fs_fsync).
 *  - Every platform has file systems without hard links (base/files/hard-links.ts).
 */

import { type BigIntStats, closeSync, constants, fstatSync, openSync, realpathSync, statSync } from 'node:fs';
import { IoError } from '../../base/errors.js';
import { backoffMs } from '../../base/time/backoff.js';
import { errnoOf } from '../system-error.js';

const IS_WINDOWS = process.platform === 'win32';
const IS_LINUX = process.platform === 'linux';

/** True if files have owners and permission bits. On Windows, libuv makes them up (src/win/fs.c). */
export const HAS_MODES: boolean = !IS_WINDOWS;

/**
 * True if a new file always gets the group of its directory. On Linux, that takes the set-group-ID bit (open(2) of
 * Linux and Darwin).
 */
export const ALWAYS_INHERITS_GROUP: boolean = !IS_LINUX;

/**
 * True if /proc/self/fd/N leads to an open file, and the flags O_PATH and O_DIRECT exist (Linux, proc(5) and open(2)).
 */
export const HAS_DESCRIPTOR_PATHS: boolean = IS_LINUX;

/**
 * True if an open file can hold on to its name. Windows neither replaces such a file nor moves a directory that
 * contains one (libuv, src/win/fs.c, fs__rename, which calls MoveFileExW). On file systems without POSIX deletion
 * such as exFAT, a deleted file also stays in its directory until its last handle is closed, and every use of its name
 * fails with EPERM (fs__unlink_rmdir).
 */
export const OPEN_FILES_HOLD_NAMES: boolean = IS_WINDOWS;

/** The flags with which to open a directory for a sync. Windows needs write access, which POSIX forbids. */
export const DIRECTORY_SYNC_FLAGS: number = IS_WINDOWS ? constants.O_RDWR : constants.O_RDONLY;

/**
 * True if the error means that the file system does not sync directories. Win32 does not document FlushFileBuffers for
 * directories, so on Windows the sync is only an attempt, and any error may be a refusal, except for those of a failing
 * or full disk.
 */
export function isDirectorySyncRefused(error: unknown): boolean {
  const errno = errnoOf(error);
  if (errno === undefined) return false;
  return IS_WINDOWS ? !/^(EIO|ENOSPC|ENOENT)$/.test(errno) : /^(EINVAL|EISDIR)$/.test(errno);
}

/**
 * True if a call may have failed only because a file is open elsewhere, for example in a reader or a virus scanner.
 * Windows then reports ERROR_ACCESS_DENIED, as for a missing permission, or ERROR_SHARING_VIOLATION (libuv,
 * src/win/error.c).
 */
export function mayBeInUse(error: unknown): boolean {
  const errno = error instanceof IoError ? error.errno : errnoOf(error);
  return OPEN_FILES_HOLD_NAMES && (errno === 'EPERM' || errno === 'EBUSY');
}

/** The pauses between these attempts add up to half a second. */
const IN_USE_ATTEMPTS_MAX = 12;
const IN_USE_PAUSE_MS_MAX = 100;

/**
 * Runs a rename or a removal, and repeats it for a short time while a file may be in use. The pauses block the thread.
 */
export function retryWhileInUse<T>(call: () => T): T {
  for (let attempt = 1; ; attempt++) {
    try {
      return call();
    } catch (error) {
      if (attempt === IN_USE_ATTEMPTS_MAX || !mayBeInUse(error)) throw error;
    }
    const pauseMs = backoffMs(attempt, 1, IN_USE_PAUSE_MS_MAX);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, pauseMs);
  }
}

/**
 * Returns the absolute path of an existing file without symlinks. Windows cannot resolve a path on a drive that
 * bypasses its volume manager, as some RAM disks do (libuv, docs/src/fs.rst, uv_fs_realpath). Node's own resolver can,
 * but keeps the caller's letter case.
 */
export function existingRealPath(path: string): string {
  try {
    return realpathSync.native(path);
  } catch (error) {
    const errno = errnoOf(error);
    if (IS_WINDOWS && (errno === 'EISDIR' || errno === 'UNKNOWN')) return realpathSync(path);
    throw error;
  }
}

/** True if `path` still names the open file or directory. */
export function isFileAt(path: string, descriptor: number): boolean {
  const named = identityOf(path);
  if (named === undefined) return false;
  const open = fstatSync(descriptor, { bigint: true });
  // Wine reports the device 0 for a file that was renamed while it was open.
  return named.ino === open.ino && (named.dev === open.dev || (IS_WINDOWS && open.dev === 0n));
}

/**
 * Returns numbers that can be compared with those of `fstat`. On Windows 11, `stat` reports another device number in
 * Node 22.12 to 22.16 and 24.0 to 24.1 (https://github.com/libuv/libuv/pull/4698).
 */
function identityOf(path: string): BigIntStats | undefined {
  if (!IS_WINDOWS) return statSync(path, { bigint: true, throwIfNoEntry: false });
  let descriptor: number;
  try {
    descriptor = openSync(path, constants.O_RDONLY);
  } catch (error) {
    if (errnoOf(error) === 'ENOENT') return undefined;
    throw error;
  }
  try {
    return fstatSync(descriptor, { bigint: true });
  } finally {
    closeSync(descriptor);
  }
}
