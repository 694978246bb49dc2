/**
 * Hard links, which some file systems lack and some permissions forbid. Every caller needs a way to do without them.
 */

import type { Fs, FsFile, OpenMode } from '../env.js';
import { IoError } from '../errors.js';
import { copyInSteps } from './copy-file.js';
import type { Syncable, SyncSteps } from './sync-steps.js';

/** On Windows, exFAT refuses a link with ERROR_INVALID_FUNCTION, which libuv reports as EISDIR (src/win/error.c). */
const REFUSALS = /^(EPERM|EACCES|ENOTSUP|EOPNOTSUPP|ENOSYS|EINVAL|EMLINK|EXDEV|EISDIR)$/;

/**
 * True if the errno of a failed link means that this link is unsupported or not allowed, rather than that the disk has
 * failed.
 */
export function isLinkRefused(errno: string | undefined): boolean {
  return REFUSALS.test(errno ?? '');
}

/**
 * Syncs a file through a link that the caller has just created, in the first of `modes` that is allowed. A file cannot
 * be updated if it is read-only, belongs to another user or is reserved by another program, and Windows syncs no file
 * in read mode. If every mode is refused, this function removes the link and returns false, and the caller must
 * copy. @throws IoError
 */
export function* syncOrRemoveLinkSteps(
  fs: Pick<Fs, 'open' | 'remove'>,
  link: string,
  modes: readonly OpenMode[],
): SyncSteps<boolean> {
  for (const mode of modes) {
    let file: FsFile | undefined;
    try {
      file = fs.open(link, mode);
      yield file;
      return true;
    } catch (error) {
      const isRefusal = error instanceof IoError && (isLinkRefused(error.errno) || error.errno === 'EBUSY');
      // The failed sync of a writable file may have lost data, which a second sync would not report.
      if (!isRefusal || (file !== undefined && mode !== 'read')) throw error;
    } finally {
      file?.close();
    }
  }
  fs.remove(link);
  return false;
}

/**
 * Links a synced file. If that is refused, it copies a file of up to `copyBytesMax`, and yields `pause` between its
 * pieces. Returns the number of copied bytes. The caller syncs the directory. @throws IoError, and then leaves no copy
 * unless its removal fails too
 */
export function* linkOrCopySteps(
  fs: Fs,
  from: string,
  to: string,
  copyBytesMax: () => number,
  pause: Syncable,
): SyncSteps<number> {
  try {
    fs.link(from, to);
    return 0;
  } catch (error) {
    if (!(error instanceof IoError && isLinkRefused(error.errno))) throw error;
    if ((fs.stat(from)?.bytes ?? 0) > copyBytesMax()) throw error;
  }
  let copied: number | undefined;
  try {
    for (const step of copyInSteps(fs, from, to)) {
      if (typeof step === 'number') copied = step;
      yield typeof step === 'number' ? pause : step;
    }
    return copied ?? 0;
  } catch (error) {
    if (copied !== undefined) fs.remove(to);
    throw error;
  }
}
