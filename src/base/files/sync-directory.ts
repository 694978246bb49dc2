/** Syncs a directory on any file system, including one that a program wrote before `Fs` had `syncDirectoryLater`. */
import type { Fs } from '../env.js';

/** Syncs off the calling thread if the file system can, and otherwise blocks. @throws (rejects) IoError */
export async function syncDirectoryLater(fs: Fs, directory: string): Promise<void> {
  if (fs.syncDirectoryLater === undefined) fs.syncDirectory(directory);
  else await fs.syncDirectoryLater(directory);
}
