/**
 * The owners and permission bits of real files. Windows has none, so there every function does nothing. They throw
 * system errors.
 */

import { closeSync, constants, fchmodSync, fchownSync, fstatSync, openSync, type Stats, statSync } from 'node:fs';
import { dirname } from 'node:path';
import type { FileAccess } from '../base/env.js';
import { IoError } from '../base/errors.js';
import { limitedMode, SET_GROUP_ID } from '../base/files/file-access.js';
import { ALWAYS_INHERITS_GROUP, HAS_MODES } from './platform/files.js';
import { errnoOf } from './system-error.js';

/** The errors of a file system without owners or permissions, such as FAT and many FUSE mounts. */
const UNSUPPORTED = new Set(['ENOTSUP', 'EOPNOTSUPP', 'ENOSYS']);

/** Follows symbolic links. Returns undefined if nothing is there. */
export function accessOf(path: string): FileAccess | undefined {
  if (!HAS_MODES) return undefined;
  try {
    const { mode, uid, gid } = statSync(path);
    return { mode: mode & 0o7777, uid, gid };
  } catch (error) {
    if (/^(ENOENT|ENOTDIR|ELOOP)$/.test(errnoOf(error) ?? '')) return undefined;
    throw error;
  }
}

/** Returns the mode with which to create `path`, so that it is within the limit from its first moment. */
export function creationMode(path: string, mode: number, limit: FileAccess | undefined): number {
  const parent = limit === undefined ? undefined : accessOf(dirname(path));
  if (parent === undefined) return limitedMode(mode, NaN, limit);
  const inheritsGroup = ALWAYS_INHERITS_GROUP || (parent.mode & SET_GROUP_ID) !== 0;
  return limitedMode(mode, inheritsGroup ? parent.gid : (process.getegid?.() ?? NaN), limit);
}

/**
 * Implements `Fs.setAccess`. The owner of the directory can replace the file with a link at any moment, so this
 * function works through a descriptor. @throws IoError if root would give away a hard link
 */
export function setAccess(path: string, access: FileAccess): void {
  if (accessOf(path) === undefined) return;
  withEntry(path, constants.O_RDONLY, (descriptor, found) => {
    // A file with a second name may be a hard link to any file of root.
    if (process.geteuid?.() === 0 && found.uid !== access.uid && found.isFile() && found.nlink > 1) {
      throw new IoError({ op: 'chown', path, errno: 'EMLINK' });
    }
    applyAccess(descriptor, found, access);
  });
}

/**
 * Opens an entry for the duration of `work`. It follows no symbolic link in the last component, and does not wait for a
 * pipe.
 */
export function withEntry(path: string, flags: number, work: (descriptor: number, found: Stats) => void): void {
  const descriptor = openSync(path, flags | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    work(descriptor, fstatSync(descriptor));
  } finally {
    closeSync(descriptor);
  }
}

/** Like `setAccess`, for an open file that `found` describes. */
export function applyAccess(descriptor: number, found: Stats, access: FileAccess): void {
  const hasOwner = found.uid === access.uid && found.gid === access.gid;
  const hasGroup = hasOwner || giveTo(access, (uid, gid) => fchownSync(descriptor, uid, gid));
  const mode = limitedMode(access.mode, hasGroup ? access.gid : found.gid, access);
  try {
    if (mode !== (found.mode & 0o7777)) fchmodSync(descriptor, mode);
  } catch (error) {
    if (!UNSUPPORTED.has(errnoOf(error) ?? '')) throw error;
  }
}

/**
 * Uses `chown` to give a file an owner and a group, as far as this process may. Returns true if the file now has that
 * group.
 */
export function giveTo({ uid, gid }: FileAccess, chown: (uid: number, gid: number) => void): boolean {
  // Only root may give a file away, but its owner may choose among its own groups.
  return [uid, -1].some((user) => {
    try {
      chown(user, gid);
      return true;
    } catch (error) {
      if (errnoOf(error) === undefined) throw error;
      return false;
    }
  });
}
