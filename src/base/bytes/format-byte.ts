/** The byte with which each of a node's own rows names its format. */

import { CorruptionError, FormatError } from '../errors.js';

/**
 * Checks the format byte of a system row. @throws FormatError for a newer format, CorruptionError for an invalid one
 */
export function checkRowFormat(found: number, supported: number, file: string): void {
  if (found === supported) return;
  if (found > supported) {
    throw new FormatError(`Cannot read ${file}: its format is newer than this build`, {
      file,
      found,
      supported,
    });
  }
  throw new CorruptionError('system row has an invalid format byte', { file, offset: 0 });
}
