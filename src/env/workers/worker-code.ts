/**
 * Provides the worker thread's code as text, because a bundler would leave a separate file behind. The build replaces
 * this module with the text. When run from source, it reads the last build.
 */

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { NokvError } from '../../base/errors.js';

/** @throws NokvError NOKV_NOT_FOUND when there is no build. */
export function workerCode(built = new URL('../../../dist/env/worker-entry.js', import.meta.url)): string {
  try {
    return readFileSync(built, 'utf8');
  } catch (cause) {
    throw new NokvError('NOKV_NOT_FOUND', 'Cannot start a background worker: its compiled code is missing', {
      hint: 'Run "npm run build"',
      details: { path: fileURLToPath(built) },
      cause,
    });
  }
}
