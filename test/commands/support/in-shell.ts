/**
 * Runs a line in a real shell, with `nokv` in its PATH. This process keeps running meanwhile, so it can act as the
 * server.
 */

import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { suiteDirectory } from '../../env/temp-directory.js';
import { type Run, RUN_JS, runAsync } from './spawn.js';

interface ShellHome {
  /** The home and working directory of the shell. It is removed with the end of the test file. */
  readonly home: string;
  readonly run: (line: string, shell?: string) => Promise<Run>;
}

/** Call it from a test file, outside of tests. */
export function shellHome(): ShellHome {
  const home = suiteDirectory();
  mkdirSync(join(home, 'bin'));
  symlinkSync(RUN_JS, join(home, 'bin/nokv'));
  const env = { HOME: home, PATH: `${home}/bin:${process.env['PATH'] ?? ''}` };
  const run = (line: string, shell = 'sh') => runAsync(shell, ['-c', line], env, home);
  return { home, run };
}
