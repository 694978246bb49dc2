/**
 * Messages for a workdir that was copied with cp, rsync or tar while a process had it open. The files of such a copy
 * are from different points in time, so it usually fails to open, and if it opens, rows may be missing. A copy that was
 * made after the process was killed looks the same but is consistent, so being a copy is never a reason to refuse a
 * workdir. The only database also looks like a copy after Git has restored its LOCK file, so no message advises
 * deleting the directory.
 */

import { CorruptionError } from '../../base/errors.js';

/** The warning that is logged when such a copy opens. */
export const COPY_OF_LIVE =
  'this directory was copied while a process had it open, or after that process was killed; in the first case rows may be missing';

const HINT =
  'The files are inconsistent: this directory is a copy, made while a process had it open, or a tool such as Git has replaced some ' +
  'of them. Undo that change if you can, as with "git stash pop". If it is a copy, move it aside, and copy the original with ' +
  '"nokv backup create", which works while it is in use. Otherwise "nokv repair" saves the readable rows';

/** If opening a copy failed with corruption, returns the error with a hint that names the likely cause. */
export function withCopyHint(error: unknown): unknown {
  if (!(error instanceof CorruptionError)) return error;
  const { file, offset, details } = error;
  const what = String(details['what']);
  return new CorruptionError(what, { ...details, file, offset }, { hint: HINT, cause: error });
}
