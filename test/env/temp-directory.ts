/**
 * Temporary directories on the real disk. Hooks run in reverse order, so a directory outlives whatever is set up after
 * it.
 */

import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, onTestFinished } from 'vitest';

/** Returns a directory that is removed when the running test has finished. */
export const temporaryDirectory = (): string => directoryUntil(onTestFinished);

/** Returns a directory that is removed after the last test of the file or suite. Call it outside of tests. */
export const suiteDirectory = (): string => directoryUntil(afterAll);

function directoryUntil(onEnd: (remove: () => void) => void): string {
  // NoKV reports resolved paths. The temporary directory lies behind a link on macOS, and may have a short name on
  // Windows.
  const path = realpathSync.native(mkdtempSync(join(tmpdir(), 'nokv-test-')));
  onEnd(() => rmSync(path, { recursive: true, force: true, maxRetries: 3 }));
  return path;
}
