/**
 * Resolves a caller's path at the start of a call. A later change of the working directory, or of a symbolic link, then
 * does not redirect a database that is already open. Every path that is still used after its call has returned must be
 * resolved here.
 */

import type { Fs } from '../../base/env.js';
import { typeError } from '../../base/errors.js';

/**
 * Returns the absolute path of a directory, with symbolic links resolved. @throws TypeError unless `path` is a string
 */
export function settledPath(fs: Fs, path: string): string {
  if (typeof path !== 'string') throw typeError('Cannot use the path: it must be a string');
  return fs.realPath?.(path) ?? path;
}

/** Resolves the directory of a file, but not the file itself, which may be a symbolic link. */
export function settledFile(fs: Fs, path: string): string {
  const whole = fs.join(path);
  const parent = fs.join(path, '..');
  if (/(?:^|[\\/])\.{1,2}$/.test(whole)) return settledPath(fs, path);
  const settled = settledPath(fs, parent);
  if (settled === parent) return path;
  return fs.join(settled, parent === '.' ? whole : whole.slice(parent.length));
}
