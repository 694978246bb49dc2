/**
 * Detects a workdir in which a restore was interrupted. It holds no database yet, and must not be mistaken for a new
 * one.
 */

import type { Fs } from '../../base/env.js';
import { CorruptionError } from '../../base/errors.js';
import { CURRENT_NAME, RESTORING_NAME } from './file-names.js';

export function isCutOffRestore(fs: Fs, workdir: string): boolean {
  return (
    fs.stat(fs.join(workdir, RESTORING_NAME)) !== undefined && fs.stat(fs.join(workdir, CURRENT_NAME)) === undefined
  );
}

/** Returns the error for opening a workdir with an interrupted restore, or undefined for any other workdir. */
export function cutOffRestore(fs: Fs, workdir: string): CorruptionError | undefined {
  if (!isCutOffRestore(fs, workdir)) return undefined;
  const where = { file: fs.join(workdir, CURRENT_NAME), offset: 0 };
  return new CorruptionError('the restore of a backup into this directory was interrupted', where, {
    hint:
      'Run "nokv backup restore" again: it starts over in this directory. ' +
      'If it is the output of "nokv repair", move it aside and repair again',
  });
}
