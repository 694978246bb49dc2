/** Queries the free space on the disk of a workdir. */

import type { Env } from '../../base/env.js';
import { IoError } from '../../base/errors.js';

/** Returns Infinity if the free space is unknown or the query fails. A write that lacks space then fails by itself. */
export function freeBytes({ fs }: Pick<Env, 'fs'>, workdir: string): number {
  try {
    return fs.freeBytes(workdir) ?? Infinity;
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
    return Infinity;
  }
}
