/** Deletes NoKV's files from a subdirectory of a workdir, such as the tables of an unfinished snapshot transfer. */
import type { Fs } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { isOwnFileName } from '../../engine/files/file-names.js';

/** Files with other names are the user's, and stay. Ignores I/O errors, because the next call removes what is left. */
export function clearDirectory(fs: Fs, directory: string): void {
  const subdirectory = directory.split(/[\\/]/).at(-1) ?? '';
  try {
    if (fs.stat(directory) === undefined) return;
    for (const name of fs.list(directory))
      if (isOwnFileName(subdirectory, name)) fs.remove(fs.join(directory, name));
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
  }
}
