/** What the disk of a workdir has left. */
import type { Env } from '../../base/env.js';
import { IoError } from '../../base/errors.js';

/** Infinity where the system does not say, or the call fails: what needs the space will tell. */
export function freeBytes({ fs }: Pick<Env, 'fs'>, workdir: string): number {
  try {
    return fs.freeBytes(workdir) ?? Infinity;
  } catch (error) {
    if (!(error instanceof IoError)) throw error;
    return Infinity;
  }
}
