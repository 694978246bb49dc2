/**
 * The code of the worker thread, as text: a thread that starts from text needs no file, which a bundler would leave behind.
 * The build puts the text itself in place of this module. From source, that of the last build is read.
 */
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { NokvError } from '../../base/errors.js';

/** @throws NokvError NOKV_NOT_FOUND when there is no build. */
export function workerCode(
  built = new URL('../../../dist/env/worker-entry.js', import.meta.url),
): string {
  try {
    return readFileSync(built, 'utf8');
  } catch (cause) {
    throw new NokvError(
      'NOKV_NOT_FOUND',
      'Cannot start a background worker: its compiled code is missing',
      { hint: 'Run "npm run build"', details: { path: fileURLToPath(built) }, cause },
    );
  }
}
