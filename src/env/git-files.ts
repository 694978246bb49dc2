/** Asks Git which files of a directory it tracks, for `nokv doctor`. */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { MIB } from '../base/limits.js';
import { realPathOf } from './real-path.js';

const TIMEOUT_MS = 10_000;
const OUTPUT_BYTES_MAX = 64 * MIB;

/**
 * Returns paths relative to `directory`, with slashes. The list is empty outside a repository, and if Git is missing or
 * fails.
 */
export function trackedFilesIn(directory: string): Promise<string[]> {
  const path = realPathOf(directory);
  // On a Mac without the developer tools, starting Git opens a dialog.
  if (!isInRepository(path)) return Promise.resolve([]);
  // In a hook of Git, these variables name another repository or index.
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GIT_')));
  // In a partial clone, Git would fetch missing objects with a command that the repository configures.
  // Older versions of Git ignore GIT_NO_LAZY_FETCH, so all protocols are forbidden too.
  const env = { ...inherited, GIT_ALLOW_PROTOCOL: '', GIT_NO_LAZY_FETCH: '1' };
  // The setting core.fsmonitor would let the repository run a program of its choice.
  const args = ['-C', path, '-c', 'core.fsmonitor=', 'ls-files', '-z'];
  const options = { env, timeout: TIMEOUT_MS, maxBuffer: OUTPUT_BYTES_MAX, windowsHide: true };
  return new Promise((resolve) => {
    execFile('git', args, options, (error, output) => {
      resolve(error === null ? output.split('\0').slice(0, -1) : []);
    });
  });
}

function isInRepository(path: string): boolean {
  if (existsSync(join(path, '.git'))) return true;
  return dirname(path) !== path && isInRepository(dirname(path));
}
