/**
 * Paths of callers, settled when a call begins: whoever changes the working directory of the process, or switches a link to
 * another release, does not move what is open already. Every path that is used after the call has returned goes through here.
 */
import type { Fs } from '../../base/env.js';

/** Of a directory: where it is now, links followed. */
export function settledPath(fs: Fs, path: string): string {
  return fs.realPath?.(path) ?? path;
}

/** Of a file that may be a link: the link itself, in the directory where it is now. */
export function settledFile(fs: Fs, path: string): string {
  const whole = fs.join(path);
  const parent = fs.join(path, '..');
  if (/(?:^|[\\/])\.{1,2}$/.test(whole)) return settledPath(fs, path);
  const settled = settledPath(fs, parent);
  if (settled === parent) return path;
  return fs.join(settled, parent === '.' ? whole : whole.slice(parent.length));
}
