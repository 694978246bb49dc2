/** Checks whether this process may change a directory's contents, without writing anything. */

import { accessSync, constants, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { IoError } from '../base/errors.js';
import { DRAFT_PREFIX } from '../base/files/marker-names.js';
import { isStrayName } from '../base/files/stray-names.js';
import { errnoOf } from './system-error.js';

/** The user id that a directory belongs to, when it is not the one that this process gives to new files. */
export function foreignOwner(directory: string): number | undefined {
  const own = process.geteuid?.();
  const owner = statSync(directory, { throwIfNoEntry: false })?.uid;
  return own === undefined || owner === own ? undefined : owner;
}

/** The first obstacle: on the directory, or on a file or directory anywhere in it. undefined: there is none. */
export function writeObstacle(directory: string): IoError | undefined {
  let path = directory;
  try {
    accessSync(path, constants.W_OK | constants.X_OK);
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      // A draft that a killed process has left is only ever deleted, which needs no access to the draft itself.
      const isDraft = entry.name.startsWith(DRAFT_PREFIX) || (entry.isFile() && entry.name.endsWith('.tmp'));
      if (isDraft || isStrayName(entry.name)) continue;
      path = join(directory, entry.name);
      if (entry.isFile()) accessSync(path, constants.W_OK);
      const inside = entry.isDirectory() ? writeObstacle(path) : undefined;
      if (inside !== undefined) return inside;
    }
    return undefined;
  } catch (error) {
    const errno = errnoOf(error);
    if (errno === undefined) throw error;
    // A missing path is reported by the code that opens it.
    if (errno === 'ENOENT' || errno === 'ENOTDIR') return undefined;
    return new IoError({ op: 'change', path, errno }, { cause: error });
  }
}
