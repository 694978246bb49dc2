/** Runs the command line of this checkout. No command outlives the driver. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { THIS_BUILD } from '../../lib/cluster-plan.js';
import { check } from './run.js';

export interface Output<T> {
  /** Null if a signal has ended the command. */
  readonly status: number | null;
  readonly data?: T;
  readonly error?: { readonly code: string; readonly message: string };
  /** The command and all that it has printed. */
  readonly transcript: string;
}

export interface Started<T = unknown> {
  readonly child: ChildProcess;
  readonly ended: Promise<Output<T>>;
}

const children = new Set<ChildProcess>();
process.once('exit', () => {
  for (const child of children) child.kill('SIGKILL');
});

/** Starts a command with --json. */
export const startNokv = <T>(...args: readonly string[]): Started<T> => startNokvOf<T>(THIS_BUILD, ...args);

/** Like `startNokv`, with the command line of the built checkout `build`. */
export function startNokvOf<T>(build: string, ...args: readonly string[]): Started<T> {
  const child = spawn(process.execPath, [join(build, 'bin/run.js'), ...args, '--json'], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  children.add(child);
  let [stdout, stderr] = ['', ''];
  child.stdout.setEncoding('utf8').on('data', (text: string) => (stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
  const ended = once(child, 'close').then(() => {
    children.delete(child);
    const status = child.exitCode;
    // A command that keeps running prints several lines. The last one is its result.
    const result =
      status === null
        ? ''
        : stdout
            .trim()
            .split(/\n(?=\{)/)
            .at(-1)!;
    const transcript = `nokv ${args.join(' ')}: status ${status}\n${stdout}${stderr}`;
    return { ...(JSON.parse(result || '{}') as Partial<Output<T>>), status, transcript };
  });
  return { child, ended };
}

export const nokv = <T>(...args: readonly string[]): Promise<Output<T>> => startNokv<T>(...args).ended;

/** @throws Violation if the command has failed */
export function dataOf<T>({ status, data, transcript }: Output<T>): T {
  check(status === 0, () => transcript);
  return data as T;
}
