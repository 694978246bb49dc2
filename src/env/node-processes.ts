/**
 * Processes that run this program again: nodes of a playground, which outlive the one that starts them, and helpers,
 * which do not.
 */

import { spawn } from 'node:child_process';
import { closeSync, openSync, readdirSync, rmdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { resolve as resolvePath, sep } from 'node:path';
import { linkOpener } from './platform/desktop.js';
import { inspectProcess, PS_PREFIX } from './platform/processes.js';
import { STOP_FILE_VARIABLE } from './stop-file.js';
import { errnoOf, toIoError } from './system-error.js';

export interface KnownProcess {
  readonly pid: number;
  /**
   * The process's start time as the system reports it, or ''. It tells the process from a later one with the same pid.
   */
  readonly start: string;
}

const PID_MAX = 2 ** 31 - 1;

/**
 * The start times of this process's children, by pid. The system cannot reuse the pid of a child before its exit event.
 */
const children = new Map<number, string>();

/**
 * Starts this program as a detached process with other arguments. It appends its output to `logPath`, and stops once
 * `stopFile` exists.
 */
export function startDetached(
  args: readonly string[],
  logPath: string,
  directory: string,
  stopFile: string,
): KnownProcess {
  const log = openSync(logPath, 'a');
  try {
    const child = spawn(process.execPath, [process.argv[1] ?? '', ...args], {
      detached: true,
      stdio: ['ignore', log, log],
      cwd: directory,
      env: { ...withoutFlags(process.env), [STOP_FILE_VARIABLE]: stopFile },
      windowsHide: true,
    });
    child.unref();
    const pid = child.pid ?? 0;
    const { start } = inspectProcess(pid);
    children.set(pid, start);
    child.once('exit', () => children.delete(pid));
    return { pid, start };
  } finally {
    closeSync(log);
  }
}

/**
 * Runs this program again with other arguments. Resolves with what it prints. `signal` ends it. The child gets no
 * NOKV_* variable but those in `variables`. @throws the reason of the signal; IoError
 */
export function runAgain(
  args: readonly string[],
  signal: AbortSignal,
  variables: Readonly<Record<string, string>> = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [process.argv[1] ?? '', ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
      windowsHide: true,
      env: { ...withoutFlags(process.env), ...variables },
    });
    const end = (): void => void child.kill();
    signal.addEventListener('abort', end, { once: true });
    const chunks: Buffer[] = [];
    child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk));
    child.once('error', reject);
    child.once('close', () => {
      signal.removeEventListener('abort', end);
      if (signal.aborted) reject(signal.reason as Error);
      else resolve(Buffer.concat(chunks).toString());
    });
  });
}

/**
 * Opens a link if there is a desktop, and only then calls `link`. A failure is not reported, because the caller also
 * prints a link. The browser outlives this process, so it gets none of the NOKV_* variables, which may hold secrets.
 */
export function openOnDesktop(link: () => string): void {
  const opener = linkOpener();
  if (opener === undefined) return;
  const [program, ...args] = opener;
  const env = withoutFlags(process.env);
  const child = spawn(program, [...args, link()], { detached: true, stdio: 'ignore', env });
  child.once('error', () => undefined).unref();
}

/**
 * Removes the NOKV_* variables, because they set flags of the parent command and must not reach the child. Windows
 * ignores their case.
 */
function withoutFlags(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !/^NOKV_/i.test(name)));
}

/**
 * `unverified` means that a process has the pid, but its start time cannot be compared with the recorded one. It may be
 * an unrelated process, so the caller needs other evidence before it sends a signal.
 */
export type ProcessState = 'running' | 'ended' | 'unverified';

export function processState({ pid, start }: KnownProcess): ProcessState {
  if (!Number.isSafeInteger(pid) || pid <= 0 || pid > PID_MAX) return 'ended';
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') return 'ended';
  }
  if (children.has(pid)) return children.get(pid) === start ? 'running' : 'ended';
  const found = inspectProcess(pid);
  if (found.isZombie) return 'ended';
  const isSameSource = found.start.startsWith(PS_PREFIX) === start.startsWith(PS_PREFIX);
  if (start === '' || found.start === '' || !isSameSource) return 'unverified';
  return found.start === start ? 'running' : 'ended';
}

/**
 * Sends the signal unless the process is known to have ended. The caller must have confirmed an `unverified` process.
 */
export function signalProcess(known: KnownProcess, signal: 'SIGTERM' | 'SIGKILL'): void {
  if (processState(known) === 'ended') return;
  try {
    process.kill(known.pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** Returns `count` loopback ports that are free right now, ascending from `first`. */
export async function freePorts(first: number, count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let port = first; ports.length < count && port < 65_536; port++) {
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

export async function isFree(port: number): Promise<boolean> {
  return (await listenErrno('127.0.0.1', port)) === undefined;
}

/** Listens for a moment. Resolves to the error code, such as EADDRINUSE, or to undefined on success. */
export function listenErrno(host: string, port: number): Promise<string | undefined> {
  return new Promise((done) => {
    const server = createServer((socket) => socket.destroy());
    server.once('error', (error: NodeJS.ErrnoException) => {
      done(error.code ?? 'EIO');
    });
    server.listen(port, host, () => server.close(() => done(undefined)));
  });
}

/**
 * Removes a folder with everything in it. It retries, because Windows closes the files of a process shortly after its
 * exit.
 */
export function removeTree(path: string): void {
  rmSync(path, { recursive: true, force: true, maxRetries: 5 });
}

/**
 * Returns false if the folder stays, because it has entries or is in use. On Windows, the current directory of any
 * process is in use.
 */
export function removeIfEmpty(path: string): boolean {
  try {
    // `rmdir` would report a missing permission even for a folder that has to stay.
    if (readdirSync(path).length > 0) return false;
    rmdirSync(path);
  } catch (error) {
    if (/^(ENOTEMPTY|EEXIST|EBUSY)$/.test(errnoOf(error) ?? '')) return false;
    if (errnoOf(error) !== 'ENOENT') throw toIoError('remove', path, error);
  }
  return true;
}

/** Returns the absolute form of a path in a process that was started in `directory`. */
export function pathSeenFrom(directory: string, path: string): string {
  return resolvePath(directory, path);
}

/** True if `path`, which may be relative to the absolute `parent`, lies below that directory. */
export function isInside(parent: string, path: string): boolean {
  return resolvePath(parent, path).startsWith(parent + sep);
}

/** Removes `path` only if `isInside` holds. */
export function removeTreeInside(parent: string, path: string): void {
  if (isInside(parent, path)) removeTree(resolvePath(parent, path));
}
