/** Runs a line in a real shell, with `nokv` in its PATH. This process keeps running meanwhile, so it can act as the server. */
import { execFile } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { cleanEnv, type Run, RUN_JS } from './spawn.js';

interface ShellHome {
  /** The home and working directory of the shell. It is removed with the end of the test file. */
  readonly home: string;
  readonly run: (line: string, shell?: string) => Promise<Run>;
}

/** Call it from a test file, outside of tests. */
export function shellHome(): ShellHome {
  const home = mkdtempSync(join(tmpdir(), 'nokv-shell-'));
  afterAll(() => rmSync(home, { recursive: true, force: true }));
  mkdirSync(join(home, 'bin'));
  symlinkSync(RUN_JS, join(home, 'bin/nokv'));
  const env = cleanEnv({ HOME: home, PATH: `${home}/bin:${process.env['PATH'] ?? ''}` });
  const run = (line: string, shell = 'sh'): Promise<Run> =>
    new Promise((resolve) => {
      const child = execFile(shell, ['-c', line], { cwd: home, env }, (_, stdout, stderr) => {
        resolve({ status: child.exitCode, stdout, stderr });
      });
    });
  return { home, run };
}
