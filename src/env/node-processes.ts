/** Processes that run this program again: nodes of a playground, which outlive the one that starts them, and helpers, which do not. */
import { spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';

export interface KnownProcess {
  readonly pid: number;
  /** The moment at which it began, as the system counts; '' where it does not say. Another process may have the number later. */
  readonly start: string;
}

/** Runs this program again with other arguments, on its own; what it prints goes behind `logPath`. */
export function startDetached(
  args: readonly string[],
  logPath: string,
  directory: string,
): KnownProcess {
  const log = openSync(logPath, 'a');
  try {
    const child = spawn(process.execPath, [process.argv[1] ?? '', ...args], {
      detached: true,
      stdio: ['ignore', log, log],
      cwd: directory,
      env: withoutFlags(process.env),
    });
    child.unref();
    const pid = child.pid ?? 0;
    return { pid, start: startOf(pid) };
  } finally {
    closeSync(log);
  }
}

/**
 * Runs this program again with other arguments. Resolves with what it prints. `signal` ends it. @throws the reason of the signal; IoError
 */
export function runAgain(args: readonly string[], signal: AbortSignal): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [process.argv[1] ?? '', ...args], {
      stdio: ['ignore', 'pipe', 'inherit'],
      env: withoutFlags(process.env),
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

/** Flags of the command that starts a process are not those of the process. */
function withoutFlags(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !name.startsWith('NOKV_')));
}

export function isAlive({ pid, start }: KnownProcess): boolean {
  if (!(pid > 0)) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EPERM') return false;
  }
  return startOf(pid) === start && statOf(pid)[0] !== 'Z';
}

/** Fine when it is gone. */
export function signalProcess({ pid }: KnownProcess, signal: 'SIGTERM' | 'SIGKILL'): void {
  try {
    process.kill(pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** Clock ticks since the boot of the machine. */
function startOf(pid: number): string {
  return statOf(pid)[19] ?? '';
}

/** The fields behind the name of the program, which may hold anything. */
function statOf(pid: number): readonly string[] {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'utf8');
    return text.slice(text.lastIndexOf(')') + 2).split(' ');
  } catch {
    return [];
  }
}

/** Ports of loopback that nobody has at the moment, ascending from `first`. */
export async function freePorts(first: number, count: number): Promise<number[]> {
  const ports: number[] = [];
  for (let port = first; ports.length < count && port < 65_536; port++) {
    if (await isFree(port)) ports.push(port);
  }
  return ports;
}

export function isFree(port: number): Promise<boolean> {
  return new Promise((done) => {
    const server = createServer();
    server.once('error', () => {
      done(false);
    });
    server.listen(port, '127.0.0.1', () => server.close(() => done(true)));
  });
}

/** A folder with everything in it. */
export function removeTree(path: string): void {
  rmSync(path, { recursive: true, force: true });
}
