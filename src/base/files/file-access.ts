/**
 * Keeps a copy from being more open than its source, or than the file that it replaces. A *limit* is the most access
 * that a copy may give. The umask still applies below it.
 *
 * Only the permission bits of a file and of its own directory count. Directories further up and access control lists do
 * not.
 */

import type { FileAccess, Fs } from '../env.js';
import { IoError } from '../errors.js';

export const SET_GROUP_ID = 0o2000;

/**
 * The limit of a new workdir or backup target, of a copy whose source has no permissions, and of a temporary copy. A
 * user who wants to share a workdir or target creates its directory first.
 */
export const OWNER_ONLY: FileAccess = { mode: 0o700, uid: -1, gid: -1 };

/** Like OWNER_ONLY, but root gives the new directory to the owner of `limit`, as it does with other copies. */
export function privateLimit(limit: FileAccess | undefined): FileAccess {
  return { ...(limit ?? OWNER_ONLY), mode: OWNER_ONLY.mode };
}

/**
 * Returns the limit for copies of a file, or undefined if all users may read the file, or the file system has no
 * permissions. The group keeps its access only if it may both enter the directory and read the file.
 */
export function limitOfCopies(directory: FileAccess | undefined, file: FileAccess | undefined): FileAccess | undefined {
  if (directory === undefined) return undefined;
  // Without a file, the directory alone decides.
  const read = file ?? { ...directory, mode: 0o444 };
  const [allEnter, allRead] = [(directory.mode & 0o001) !== 0, (read.mode & 0o004) !== 0];
  if (allEnter && allRead) return undefined;
  const { gid } = allEnter ? read : directory;
  const groupEnters = allEnter || (directory.mode & 0o010) !== 0;
  const groupReads = allRead || (read.gid === gid && (read.mode & 0o040) !== 0);
  return { mode: groupEnters && groupReads ? 0o770 : 0o700, uid: ownerOf(directory, read), gid };
}

/**
 * Returns the limit for a file with password hashes in a directory. Other users get no access. The group of the
 * directory keeps its access only if the directory is set up for it, by the setgid bit or by more access than other
 * users have, because the group of an ordinary directory may include every user.
 */
export function limitOfHashes({ mode, uid, gid }: FileAccess): FileAccess {
  const isForGroup = (mode & SET_GROUP_ID) !== 0 || ((mode >> 3) & ~mode & 0o007) !== 0;
  return { mode: isForGroup ? 0o770 : 0o700, uid, gid };
}

/**
 * Returns the user who gets the copies that root makes, or -1 if neither owner can both enter the directory and read
 * the file.
 */
function ownerOf(directory: FileAccess, file: FileAccess): number {
  const enters =
    file.uid === directory.uid ||
    (directory.mode & 0o001) !== 0 ||
    (file.gid === directory.gid && (directory.mode & 0o010) !== 0);
  if (enters && file.uid !== 0) return file.uid;
  return file.uid === directory.uid || (file.mode & 0o004) !== 0 ? directory.uid : -1;
}

/**
 * True for the error of a call that this process has no permission for. It says nothing about the content of the file.
 */
export function isForbidden(error: unknown): boolean {
  return error instanceof IoError && /^(EPERM|EACCES)$/.test(error.errno);
}

/** Returns the limit for copies of the file at `path`. @throws IoError */
export function limitOfFile(fs: Fs, path: string): FileAccess | undefined {
  return limitOfCopies(fs.accessOf?.(fs.join(path, '..')), fs.accessOf?.(path));
}

/** Returns `mode` without the bits that exceed the limit, for a file of the group `gid`. */
export function limitedMode(mode: number, gid: number, limit: FileAccess | undefined): number {
  if (limit === undefined) return mode;
  // The members of another group count as other users of the source.
  const group = gid === limit.gid ? limit.mode : limit.mode & (limit.mode << 3);
  return mode & (0o7700 | (group & 0o070) | (limit.mode & 0o007));
}

/**
 * True if a directory is set up for a group to write in, and the limit gives that group no access. The write bit alone
 * proves nothing, because a common umask sets it for the private group of each user.
 */
export function isSharedBeyond({ mode, gid }: FileAccess, limit: FileAccess): boolean {
  const isDeliberate = (mode & SET_GROUP_ID) !== 0 || gid !== limit.gid;
  return isDeliberate && ((mode ^ limitedMode(mode, gid, limit)) & 0o020) !== 0;
}

/**
 * Takes the access that exceeds the limit from a file or directory. Returns false if this process may not. @throws
 * IoError
 */
export function restrictAccess(fs: Fs, path: string, limit: FileAccess): boolean {
  const access = fs.accessOf?.(path);
  if (access === undefined) return true;
  const mode = limitedMode(access.mode, access.gid, limit);
  try {
    if (mode !== access.mode) fs.setAccess?.(path, { ...access, mode });
    return true;
  } catch (error) {
    if (isForbidden(error)) return false;
    throw error;
  }
}
