/** Removes the files of a directory that holds nothing of worth: copies that were under way. */
import type { Fs } from '../../base/env.js';
import { IoError } from '../../base/errors.js';

/** What cannot be removed stays: somebody comes again. */
export function clearDirectory(fs: Fs, directory: string): void {
  try {
    if (fs.stat(directory) === undefined) return;
    for (const name of fs.list(directory)) fs.remove(fs.join(directory, name));
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
  }
}
