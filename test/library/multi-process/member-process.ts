/**
 * A real process in which a test opens a database with `multiProcess`. It runs fixtures/member-process.cjs, and ends
 * with the test.
 */

import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setImmediate } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { isStopped } from '../../../scripts/lib/stopped.js';
import { cleanEnv, ROOT } from '../../commands/support/spawn.js';
import { suiteDirectory } from '../../env/temp-directory.js';

const MEMBER_PROGRAM = join(import.meta.dirname, 'fixtures', 'member-process.cjs');

export interface ProcessOptions {
  /** The folder of the package. Default: this checkout, which has the optional addon. */
  readonly installed?: string;
  /** A program with its flags, and the path of the fixture. Default: Node, and MEMBER_PROGRAM. */
  readonly command?: readonly string[];
  readonly umask?: number;
  /** The process takes this id as its user and its group, before it loads the library. */
  readonly user?: { readonly id: number; readonly groups: readonly number[] };
}

export type Installation = Required<Pick<ProcessOptions, 'installed' | 'command'>>;

/**
 * Copies the library and the fixture to where every user can read them. The library also looks for the addon beside the
 * main program.
 */
export function install({ hasAddon }: { readonly hasAddon: boolean }): Installation {
  const installed = suiteDirectory();
  const addon = hasAddon ? ['node_modules/fs-native-extensions'] : [];
  for (const name of ['entry', 'dist/node', ...addon]) {
    cpSync(join(ROOT, name), join(installed, name), { recursive: true });
  }
  const program = join(installed, 'member.cjs');
  cpSync(MEMBER_PROGRAM, program);
  spawnSync('chmod', ['-R', 'a+rX', installed]);
  return { installed, command: [process.execPath, program] };
}

interface Reply {
  readonly id: number;
  readonly value?: unknown;
  readonly error?: { readonly message: string };
}

export class MemberProcess {
  readonly child: ChildProcessWithoutNullStreams;
  /** Resolves with the exit status, or with the signal. */
  readonly ended: Promise<number | string>;
  stderr = '';
  readonly #waiting = new Map<number, (reply: Reply) => void>();
  #lastId = 0;

  constructor(workdir: string, options: ProcessOptions = {}) {
    const { installed = ROOT, command = [process.execPath, MEMBER_PROGRAM], ...rest } = options;
    const settings = { library: join(installed, 'entry', 'index.cjs'), workdir, ...rest };
    const [file = '', ...args] = command;
    const child = spawn(file, [...args, JSON.stringify(settings)], { env: cleanEnv() });
    this.child = child;
    this.ended = once(child, 'close').then(() => child.exitCode ?? String(child.signalCode));
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.stderr += text));
    createInterface({ input: child.stdout }).on('line', (line) => {
      const reply = JSON.parse(line) as Reply;
      this.#waiting.get(reply.id)?.(reply);
    });
    onTestFinished(() => this.kill());
  }

  /** Starts a process, and opens the database as its global `db`. */
  static async open(workdir: string, options?: ProcessOptions): Promise<MemberProcess> {
    const member = new MemberProcess(workdir, options);
    await member.run('open()');
    return member;
  }

  /**
   * Evaluates an expression, which may use `await`. Expressions begin in the order of the calls, and do not wait for
   * each other.
   */
  async run(code: string): Promise<unknown> {
    const id = ++this.#lastId;
    this.child.stdin.write(`${JSON.stringify({ id, code })}\n`);
    const { value, error } = await Promise.race([
      new Promise<Reply>((resolve) => this.#waiting.set(id, resolve)),
      this.ended.then((status): Reply => ({
        id,
        error: { message: `ended with ${status}: ${this.stderr}` },
      })),
    ]);
    if (error !== undefined) throw Object.assign(new Error(error.message), error);
    return value;
  }

  /** Sends SIGSTOP. On Linux, where threads stop one by one, it then waits for all of them. */
  async stop(): Promise<void> {
    this.child.kill('SIGSTOP');
    while (process.platform === 'linux' && !isStopped(this.child.pid!)) await setImmediate();
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL');
    await this.ended;
  }

  /** Ends the input, so that the process exits as soon as nothing else keeps it alive. */
  finish(): Promise<number | string> {
    this.child.stdin.end();
    return this.ended;
  }
}

/** Returns the id of the process that holds the workdir. */
export function ownerPid(workdir: string): number {
  return (JSON.parse(readFileSync(join(workdir, 'LOCK'), 'utf8')) as { pid: number }).pid;
}

/**
 * Returns an expression that starts `count` increments of the key `n`, each in a request of its own, and does not wait
 * for them.
 */
export const startAdds = (count: number): string => `{
  length: await (async () => {
    globalThis.adds = [];
    for (let i = 0; i < ${count}; i++) adds.push(db.add('n', 1)), await new Promise(setImmediate);
    return adds.length;
  })(),
}`;

/** Returns the numbers from `first` to `last`. */
export const numbers = (first: number, last: number): number[] =>
  Array.from({ length: last - first + 1 }, (_, i) => first + i);
