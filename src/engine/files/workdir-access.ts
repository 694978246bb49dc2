/** Tells how open a copy of a workdir may be (base/files/file-access.ts). */

import type { FileAccess, Fs } from '../../base/env.js';
import { limitOfFile } from '../../base/files/file-access.js';
import { CURRENT_NAME } from './file-names.js';
import { settledPath } from './settled-path.js';

/**
 * Returns the limit for copies, or undefined if all users may read the workdir. CURRENT stands for all its
 * files. @throws IoError
 */
export function limitOfWorkdir(fs: Fs, workdir: string): FileAccess | undefined {
  return limitOfFile(fs, fs.join(settledPath(fs, workdir), CURRENT_NAME));
}
