/** Hard links, which some file systems lack and some permissions forbid. Every caller needs a way to do without them. */
import type { Fs, FsFile } from '../env.js';
import { IoError } from '../errors.js';

/** On Windows, exFAT refuses a link with ERROR_INVALID_FUNCTION, which libuv reports as EISDIR (src/win/error.c). */
const REFUSALS = /^(EPERM|EACCES|ENOTSUP|EOPNOTSUPP|ENOSYS|EINVAL|EMLINK|EXDEV|EISDIR)$/;

/** True if the errno of a failed link means that this link is unsupported or not allowed, rather than that the disk has failed. */
export function isLinkRefused(errno: string | undefined): boolean {
  return REFUSALS.test(errno ?? '');
}

/**
 * Syncs a file through a link that the caller has just created. That takes write access. If the file is read-only, belongs to another
 * user or is reserved by another program, this function removes the link and returns false, and the caller must copy. @throws IoError
 */
export function syncOrRemoveLink(fs: Pick<Fs, 'open' | 'remove'>, link: string): boolean {
  let file: FsFile;
  try {
    file = fs.open(link, 'update');
  } catch (error) {
    if (!(error instanceof IoError && (isLinkRefused(error.errno) || error.errno === 'EBUSY')))
      throw error;
    fs.remove(link);
    return false;
  }
  try {
    file.syncBlocking();
    return true;
  } finally {
    file.close();
  }
}
