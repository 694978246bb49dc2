/** Empties a scratch directory, such as one with the tables of an unfinished snapshot transfer. */
import type { Fs } from '../../base/env.js';
import { IoError } from '../../base/errors.js';

/** Ignores I/O errors, because the next call removes what is left. */
export function clearDirectory(fs: Fs, directory: string): void {
  try {
    if (fs.stat(directory) === undefined) return;
    for (const name of fs.list(directory)) fs.remove(fs.join(directory, name));
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
  }
}
