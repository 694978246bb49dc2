/**
 * Makes directories survive a power loss. A synced file is still lost if the entry of its directory in the parent was
 * not synced.
 */

import type { FileAccess, Fs } from '../../base/env.js';
import { isForbidden } from '../../base/files/file-access.js';
import { directorySync, type SyncSteps } from '../../base/files/sync-steps.js';

/**
 * Creates a directory and any missing parents, and syncs the new entries. `limit` is that of
 * `Fs.makeDirectory`. @throws IoError
 */
export function* makeDirectorySteps(fs: Fs, directory: string, limit?: FileAccess): SyncSteps {
  const parents: string[] = [];
  for (let path = directory; fs.stat(path) === undefined; path = parents.at(-1) as string) {
    const parent = fs.join(path, '..');
    parents.push(parent);
    // On Windows, even the root is missing if its drive is not connected.
    if (parent === path) break;
  }
  if (parents.length === 0) return;
  fs.makeDirectory(directory, limit);
  for (const parent of parents) yield directorySync(fs, parent);
}

/**
 * Syncs the entries of an existing directory and of its ancestors, because the process that created them may have been
 * killed before it did. An ancestor that this process may not read is skipped, as it cannot have created it. @throws
 * IoError
 */
export function* syncAncestorsSteps(fs: Fs, directory: string): SyncSteps {
  let path = directory;
  for (;;) {
    const parent = fs.join(path, '..');
    // The root, or the directory that a relative path begins in.
    if (parent === path || path === '.' || path.startsWith('..')) return;
    try {
      yield directorySync(fs, parent);
    } catch (error) {
      if (!isForbidden(error)) throw error;
    }
    path = parent;
  }
}
