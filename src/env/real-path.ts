/** Resolves a path to its current absolute form without symlinks. */

import { basename, dirname, join, resolve } from 'node:path';
import { existingRealPath } from './platform/files.js';
import { errnoOf } from './system-error.js';

/** Path components that are missing or inaccessible are kept as they are. */
export function realPathOf(path: string): string {
  const absolute = resolve(path);
  try {
    return existingRealPath(absolute);
  } catch (error) {
    if (errnoOf(error) === undefined) throw error;
    const parent = dirname(absolute);
    return parent === absolute ? absolute : join(realPathOf(parent), basename(absolute));
  }
}
