/** Deletes NoKV's files from a subdirectory of a workdir, such as the tables of an unfinished snapshot transfer. */

import type { Fs } from '../../../base/env.js';
import { IoError } from '../../../base/errors.js';
import { isOwnFileName } from '../../../engine/files/file-names.js';

/** Returns the paths of NoKV's files. Files with other names are the user's. @throws IoError */
export function ownFilesIn(fs: Fs, directory: string): string[] {
  if (fs.stat(directory) === undefined) return [];
  const subdirectory = directory.split(/[\\/]/).at(-1) ?? '';
  const names = fs.list(directory).filter((name) => isOwnFileName(subdirectory, name));
  return names.map((name) => fs.join(directory, name));
}

/**
 * Deletes on the calling thread, so a node uses ScratchDirectory instead. Ignores I/O errors, because the next call
 * removes the rest.
 */
export function clearDirectory(fs: Fs, directory: string): void {
  try {
    for (const path of ownFilesIn(fs, directory)) fs.remove(path);
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
  }
}
