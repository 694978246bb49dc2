/** Commands that take either a FILE or a --workdir. */

import { NokvError } from '../../base/errors.js';

/**
 * Returns the workdir of a command that was given no FILE. @throws NokvError NOKV_INVALID if the workdir is missing too
 */
export function requireWorkdir(workdir: string | undefined): string {
  if (workdir !== undefined) return workdir;
  throw new NokvError('NOKV_INVALID', 'Cannot inspect: neither FILE nor --workdir is given', {
    hint: 'Give a file, or the directory of a database',
  });
}
