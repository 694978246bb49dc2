/**
 * What is said of a workdir that is a copy, made by cp, rsync or tar while a process had it open. Its files are of different
 * moments: mostly it does not open, and when it does, rows may be missing. A copy made after that process was killed looks the same,
 * and is good: so nothing is refused for it.
 */
import { CorruptionError } from '../../base/errors.js';

/** In the log, when it opens. */
export const COPY_OF_LIVE =
  'this directory was copied while a process had it open, or after that was killed; in the first case rows may be missing';

const HINT =
  'This directory is a copy, made while a process had it open: its files are of different moments. Throw it away, and copy the ' +
  'original with "nokv backup create", which works while it is in use';

/** The error of an open, with the likely cause in its hint when it is damage. */
export function withWordOfCopy(error: unknown): unknown {
  if (!(error instanceof CorruptionError)) return error;
  const { file, offset, details } = error;
  const what = String(details['what']);
  return new CorruptionError(what, { ...details, file, offset }, { hint: HINT, cause: error });
}
