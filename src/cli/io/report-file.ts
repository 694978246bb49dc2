/**
 * Writes benchmark reports. The path is checked before the run, and a failed write afterwards does not lose the
 * results.
 */

import { closeSync, openSync, statSync, unlinkSync, writeFileSync } from 'node:fs';
import { IoError } from '../../base/errors.js';

/** Checks that `path` is writable, without changing or leaving a file. @throws the system error otherwise */
export function mustBeWritable(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false });
  // Opening a pipe would block until it has a reader, and closing it would send that reader an end of file.
  const isSpecial = found !== undefined && !found.isFile() && !found.isDirectory();
  if (isSpecial) return;
  closeSync(openSync(path, 'a'));
  if (found === undefined) unlinkSync(path);
}

/** Writes the report. Returns the error instead of throwing it, or undefined on success. */
export function writeReport(path: string, text: string): IoError | undefined {
  try {
    writeFileSync(path, text);
    return undefined;
  } catch (cause) {
    const errno = (cause as NodeJS.ErrnoException).code ?? 'EIO';
    const hint = 'The results are on standard output; check the path and its permissions';
    return new IoError({ op: 'write', path, errno }, { cause, hint });
  }
}
