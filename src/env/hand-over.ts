/**
 * Gives a private copy that root has made to the owner and group of its source, who could not read it otherwise. For any other user, these
 * functions do nothing. They throw system errors.
 *
 * A new file or directory is handed over only in a directory of that owner, who could replace it anyway. Elsewhere, root may have chosen
 * the place to keep the copy out of that user's reach.
 *
 * The source's owner may control the directories on the way, and could redirect a path with a link at any moment. The owner is therefore
 * changed through a descriptor, and only if the opened file lies where its path says. Callers pass paths without symbolic links.
 */
import {
  closeSync,
  constants,
  fchownSync,
  fstatSync,
  lstatSync,
  openSync,
  readlinkSync,
  realpathSync,
} from 'node:fs';
import { dirname, resolve } from 'node:path';
import type { FileAccess } from '../base/env.js';
import { errnoOf } from './system-error.js';

/** The errors of a path that is a link or has vanished, and of a file system that keeps no owners or does not trust root. */
const IMPOSSIBLE = /^(ELOOP|EMLINK|ENOENT|ENXIO|EPERM|EACCES|EINVAL|ENOTSUP|EOPNOTSUPP|ENOSYS)$/;

const isWanted = (limit: FileAccess | undefined): limit is FileAccess =>
  limit !== undefined && (limit.uid > 0 || limit.gid > 0) && process.geteuid?.() === 0;

/** Hands over a file that the caller has just created. */
export function handOverNew(descriptor: number, path: string, limit: FileAccess | undefined): void {
  if (!isWanted(limit)) return;
  ifPossible(() => {
    if (lstatSync(dirname(placeOf(descriptor, path))).uid === limit.uid)
      fchownSync(descriptor, limit.uid, limit.gid);
  });
}

/** Implements `Fs.handOver`. */
export function handOver(path: string, limit: FileAccess | undefined): void {
  if (!isWanted(limit)) return;
  ifPossible(() => {
    const descriptor = openSync(
      path,
      constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK,
    );
    try {
      const found = fstatSync(descriptor);
      // A file with a second name may be a hard link to any file of root.
      const isCopy = found.isDirectory() || (found.isFile() && found.nlink === 1);
      if (isCopy && found.uid === 0 && placeOf(descriptor, path) === resolve(path))
        fchownSync(descriptor, limit.uid, limit.gid);
    } finally {
      closeSync(descriptor);
    }
  });
}

/** Hands over a directory that the caller has just created. */
export function handOverNewDirectory(directory: string, limit: FileAccess | undefined): void {
  if (isWanted(limit) && lstatSync(dirname(directory)).uid === limit.uid)
    handOver(directory, limit);
}

/** Returns the real path of an open file. Only Linux tells it without resolving the path a second time. */
function placeOf(descriptor: number, path: string): string {
  return process.platform === 'linux'
    ? readlinkSync(`/proc/self/fd/${descriptor}`)
    : realpathSync(path);
}

function ifPossible(work: () => void): void {
  try {
    work();
  } catch (error) {
    if (!IMPOSSIBLE.test(errnoOf(error) ?? '')) throw error;
  }
}
