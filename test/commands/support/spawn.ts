/** Runs the built command line as a user does: a process of its own, its output and status. */

import { execFile, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

export interface Run {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Variables that change the command line. Loading extra certificates also adds a tenth of a second to the start of each
 * process.
 */
const LEFT_OUT = /^(NOKV_|NODE_(ENV|EXTRA_CA_CERTS)$|VITEST|(FORCE|NO)_COLOR$|DEBUG$)/;

/** Environment variables to add. An undefined value removes the variable. */
export type Variables = Readonly<Record<string, string | undefined>>;

/** Returns the environment for a spawned command. */
export function cleanEnv(extra: Variables = {}): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !LEFT_OUT.test(name));
  // Node warns if both variables are set.
  const color = extra['FORCE_COLOR'] === undefined ? { NO_COLOR: '1' } : {};
  return { ...Object.fromEntries(kept), ...color, COLUMNS: '100', ...extra };
}

export const RUN_JS = `${ROOT}/bin/run.js`;

export interface RunOptions {
  readonly cwd?: string;
  readonly timeout?: number;
  /** The text on standard input. By default, standard input is closed. */
  readonly input?: string;
  /** File descriptors that receive the outputs. */
  readonly stdout?: number;
  readonly stderr?: number;
}

/** Runs `nokv ARGS`. */
export function nokv(args: readonly string[], env?: Variables, options?: RunOptions): Run {
  return runNode([RUN_JS, ...args], env, options);
}

export function runNode(args: readonly string[], env?: Variables, options: RunOptions = {}): Run {
  const { stdout: out = 'pipe', stderr: err = 'pipe', ...rest } = options;
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    encoding: 'utf8',
    env: cleanEnv(env),
    stdio: [rest.input === undefined ? 'ignore' : 'pipe', out, err],
    maxBuffer: 64 * 1024 * 1024,
    ...rest,
  });
  return { status, stdout, stderr };
}

/** Runs a program while this process keeps running, so that it can act as the server. */
export function runAsync(file: string, args: readonly string[], env?: Variables, cwd?: string): Promise<Run> {
  return new Promise((resolve) => {
    const child = execFile(file, args, { cwd, env: cleanEnv(env) }, (_, stdout, stderr) =>
      resolve({ status: child.exitCode, stdout, stderr }),
    );
    child.stdin?.end();
  });
}

export function nokvAsync(args: readonly string[], env?: Variables, cwd?: string): Promise<Run> {
  return runAsync(process.execPath, [RUN_JS, ...args], env, cwd);
}

/** Returns the standard output of a run. @throws if the command has failed */
export function outputOf({ status, stdout, stderr }: Run): string {
  if (status !== 0) throw new Error(`exit status ${status}: ${stdout}${stderr}`);
  return stdout;
}

/** Returns the data of a run with --json. @throws if the command has failed */
export const dataOf = (run: Run): unknown => (JSON.parse(outputOf(run)) as { data: unknown }).data;

/** Runs `nokv ARGS --json`, and returns the data of its result. @throws if the command fails */
export function nokvData(...args: string[]): unknown {
  return dataOf(nokv([...args, '--json']));
}
