/** The command line of this checkout, for drivers and benchmarks. */

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export const ROOT = fileURLToPath(new URL('../..', import.meta.url));
export const PROGRAM = fileURLToPath(new URL('../../bin/run.js', import.meta.url));

/** Runs a command with --json and returns its data, also when the exit status reports an unhealthy cluster. */
export async function nokv(...args) {
  const run = promisify(execFile)(process.execPath, [PROGRAM, ...args, '--json'], {
    maxBuffer: 2 ** 26,
  });
  const { stdout } = await run.catch((error) => error);
  const { data, error } = JSON.parse(stdout || '{}');
  if (data !== undefined) return data;
  throw new Error(`${args.join(' ')}: ${error?.message ?? 'it printed nothing'}`);
}
