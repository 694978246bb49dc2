/**
 * Hard links, which some file systems lack and some permissions forbid. Every caller needs a way to do without them.
 */

import type { Fs, FsFile } from '../env.js';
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
 * Syncs a file through a link that the caller has just created. Windows syncs only a file that is open for writing, and
 * that is refused if the file is read-only, belongs to another user or is reserved by another program. This function
 * then removes the link and returns false, and the caller must copy. @throws IoError
 */
export function* syncOrRemoveLinkSteps(fs: Pick<Fs, 'open' | 'remove'>, link: string): SyncSteps<boolean> {
  let file: FsFile;
  try {
    file = fs.open(link, 'update');
  } catch (error) {
    if (!(error instanceof IoError && (isLinkRefused(error.errno) || error.errno === 'EBUSY'))) throw error;
    fs.remove(link);
    return false;
  }
  try {
    yield file;
    return true;
  } finally {
    file.close();
  }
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
