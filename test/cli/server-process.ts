/** A `nokv serve` or `nokv pd` process that ends with the test. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { onTestFinished, vi } from 'vitest';
import { cleanEnv, RUN_JS } from './spawn.js';

export class ServerProcess {
  readonly child: ChildProcess;
  /** Resolves to the exit status, or to the signal that ended the process. */
  readonly ended: Promise<number | string>;
  stdout = '';
  stderr = '';

  constructor(args: readonly string[], env: Record<string, string> = {}) {
    this.child = spawn(process.execPath, [RUN_JS, ...args], {
      env: cleanEnv(env),
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.child.stdout?.on('data', (data: Buffer) => (this.stdout += data.toString()));
    this.child.stderr?.on('data', (data: Buffer) => (this.stderr += data.toString()));
    this.ended = once(this.child, 'close').then(
      ([status, signal]) => (status ?? signal) as number | string,
    );
    onTestFinished(async () => {
      await this.end('SIGKILL');
    });
  }

  /** The lines on standard error. @throws if one is not JSON */
  get log(): Record<string, unknown>[] {
    return this.stderr
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  }

  /** Resolves when the process has printed the text. Rejects if it ends first. */
  async printed(text: string): Promise<this> {
    let hasEnded = false;
    void this.ended.then(() => (hasEnded = true));
    const isThere = (): boolean => (this.stdout + this.stderr).includes(text);
    await vi.waitUntil(() => isThere() || hasEnded, { timeout: 120_000, interval: 10 });
    if (!isThere()) throw new Error(`the process ended without "${text}": ${this.stderr}`);
    return this;
  }

  end(signal: NodeJS.Signals): Promise<number | string> {
    this.child.kill(signal);
    return this.ended;
  }
}
