/**
 * The built command line as a process that runs beside the test, such as a server. It is killed when the test or the
 * file ends.
 */

import { type ChildProcess, spawn, type StdioOptions } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, onTestFinished, vi } from 'vitest';
import { cleanEnv, RUN_JS, type Variables } from './spawn.js';

export interface ProcessOptions {
  readonly cwd?: string;
  /** The arguments of Node before those of the program. Default: the path of the command line. */
  readonly program?: readonly string[];
  /** The limit on open files. */
  readonly descriptors?: number | undefined;
  /** Default: standard input is closed, and the outputs are collected. */
  readonly stdio?: StdioOptions;
  /** Leaves standard output unread, so that the process blocks when the pipe is full. */
  readonly isReaderStalled?: boolean;
  /** Registers the function that kills the process. Default: `onTestFinished`. */
  readonly onEnd?: (kill: () => Promise<void>) => void;
}

export class NokvProcess {
  readonly child: ChildProcess;
  /** Resolves to the exit status, or to the signal that ended the process. */
  readonly ended: Promise<number | string>;
  stdout = '';
  stderr = '';
  #hasEnded = false;

  constructor(args: readonly string[], env: Variables = {}, options: ProcessOptions = {}) {
    const { cwd, program = [RUN_JS], descriptors, onEnd = onTestFinished } = options;
    const { stdio = ['ignore', 'pipe', 'pipe'] } = options;
    const limit = ['/bin/sh', '-c', `ulimit -n ${descriptors}; exec "$0" "$@"`];
    const [file, ...rest] = [...(descriptors === undefined ? [] : limit), process.execPath, ...program, ...args];
    this.child = spawn(file!, rest, { cwd, env: cleanEnv(env), stdio });
    if (options.isReaderStalled !== true) {
      this.child.stdout?.on('data', (data: Buffer) => (this.stdout += data.toString()));
    }
    this.child.stderr?.on('data', (data: Buffer) => (this.stderr += data.toString()));
    this.ended = once(this.child, 'close').then(([status, signal]) => {
      this.#hasEnded = true;
      return (status ?? signal) as number | string;
    });
    onEnd(async () => {
      await this.end('SIGKILL');
    });
  }

  /** The lines on standard error. @throws if one is not JSON */
  get log(): Record<string, unknown>[] {
    return wholeLines(this.stderr).map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  /** The complete lines on standard output. */
  get lines(): string[] {
    return wholeLines(this.stdout);
  }

  /** Resolves when the process has printed the text. Rejects if it ends first. */
  async printed(text: string): Promise<this> {
    await this.#until(text, () => (this.stdout + this.stderr).includes(text));
    return this;
  }

  /** Resolves to the first line on standard output that contains the text. Rejects if the process ends first. */
  async line(text = ''): Promise<string> {
    const find = () => this.lines.find((line) => line.includes(text));
    await this.#until(text, () => find() !== undefined);
    return find()!;
  }

  end(signal: NodeJS.Signals): Promise<number | string> {
    this.child.kill(signal);
    return this.ended;
  }

  async #until(text: string, isThere: () => boolean): Promise<void> {
    await vi.waitUntil(() => isThere() || this.#hasEnded, { timeout: 120_000, interval: 10 });
    if (!isThere()) throw new Error(`the process ended without "${text}": ${this.stderr}`);
  }
}

/** Returns the options for processes that several tests share. Call it from a test file, outside of tests. */
export function untilFileEnds(): ProcessOptions {
  const kills: (() => Promise<void>)[] = [];
  afterAll(() => Promise.all(kills.map((kill) => kill())));
  return { onEnd: (kill) => kills.push(kill) };
}

const wholeLines = (text: string): string[] => text.split('\n').slice(0, -1);
