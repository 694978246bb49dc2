/**
 * Runs one command under a shell on a pseudo-terminal, which `script` of util-linux provides. It needs the /proc of
 * Linux.
 */

import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { vi } from 'vitest';
import { cleanEnv, ROOT, RUN_JS, type Variables } from '../../commands/support/spawn.js';

const COLUMNS = 80;

/**
 * `background` starts the command with &. `sizeless` is a terminal with 0 columns and 0 rows. `piped` sends both output
 * streams through `cat`, whose exit status it reports.
 */
export type Mode = 'foreground' | 'background' | 'sizeless' | 'piped';

const WAIT_MS = 20_000;
const START = /started (\d+) (\S+) (\S+)\r\n/;
const END = /ended (\d+) (\S+)\r\n/;

/**
 * The trap keeps the shell alive at Ctrl-C. Job control is on only where it is needed, because it would repair the
 * terminal's modes.
 */
function scriptOf(args: string, mode: Mode): string {
  const size = mode === 'sizeless' ? 'cols 0 rows 0' : `cols ${COLUMNS} rows 24`;
  const command = `sh -c 'echo "started $$ $(tty) $MODES"; exec "$NODE" "$RUN_JS" "$@"' nokv ${args}`;
  const jobs = { background: `set -m; ${command} & read go; fg >/dev/null`, piped: `${command} 2>&1 | cat` };
  const job = mode === 'background' || mode === 'piped' ? jobs[mode] : command;
  return `stty ${size}; export MODES=$(stty -g); trap : INT; ${job}; echo "ended $? $(stty -g)"`;
}

export class Session {
  /** The width of the terminal. Nothing is wrapped on a terminal without a size. */
  readonly width: number;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  readonly #probe: string;
  #raw = '';

  /** `args` are shell words. fixtures/slow-world.cjs describes the variables that slow the command down. */
  constructor(args: string, mode: Mode, cwd: string, variables: Variables) {
    this.width = mode === 'sizeless' ? Infinity : COLUMNS;
    this.#probe = join(cwd, '.probe');
    const env = cleanEnv({
      ...{ NODE: process.execPath, RUN_JS, SHELL: '/bin/sh', TERM: 'xterm', HOME: cwd },
      ...{ CI: undefined, COLUMNS: undefined, TMPDIR: join(cwd, 'tmp') },
      NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} --require "${join(ROOT, 'test/cli/terminal/slow-world.cjs')}"`,
      SLOW_WORLD_PROBE: this.#probe,
      ...variables,
    });
    this.#child = spawn('script', ['-qfc', scriptOf(args, mode), '/dev/null'], { cwd, env });
    this.#closed = once(this.#child, 'close');
    this.#child.stdin.on('error', () => undefined);
    this.#child.stdout.setEncoding('utf8').on('data', (text: string) => (this.#raw += text));
  }

  /** Everything that the command has written, and that the terminal has echoed. */
  get output(): string {
    return this.#raw.replace(START, '').replace(END, '');
  }

  /** Every line and every redraw of a line, without escape sequences. */
  get drawn(): string[] {
    return stripVTControlCharacters(this.output).split(/[\r\n]+/);
  }

  /** The lines that stay on the screen. A carriage return starts its line again. */
  get screen(): string {
    const lines = this.output.split('\r\n').map((line) => line.split('\r').at(-1) ?? '');
    return stripVTControlCharacters(lines.join('\n'));
  }

  /** The exit status as the shell reports it, or undefined while the command runs. */
  get status(): number | undefined {
    const found = END.exec(this.#raw)?.[1];
    return found === undefined ? undefined : Number(found);
  }

  get isSuspended(): boolean {
    return /\) T /.test(this.#proc('stat'));
  }

  get isInForeground(): boolean {
    const [, , group, , , foreground] = this.#proc('stat').split(') ')[1]?.split(' ') ?? [];
    return group !== undefined && group === foreground;
  }

  /** True once the command handles SIGINT. */
  get isListening(): boolean {
    return this.#probed().includes('listening');
  }

  /** The bytes that the command has read from the slow files, once it has ended. */
  get bytesRead(): number {
    const counts = [...this.#probed().matchAll(/read (\d+)/g)];
    return counts.reduce((sum, [, bytes]) => sum + Number(bytes), 0);
  }

  /** True if the terminal has the modes that it had before the command, while the command runs or after its end. */
  get hasSameModes(): boolean {
    const [, , terminal = '', before] = START.exec(this.#raw) ?? [];
    const now = END.exec(this.#raw)?.[2] ?? execFileSync('stty', ['-g', '-F', terminal]).toString().trim();
    return now === before;
  }

  type(keys: string): void {
    this.#child.stdin.write(keys);
  }

  /** @throws if the command ends before the condition holds */
  async until(what: string, holds: () => boolean, timeout = WAIT_MS): Promise<void> {
    await vi.waitUntil(() => holds() || this.status !== undefined, { timeout, interval: 20 }).catch(() => undefined);
    if (!holds()) throw new Error(`Expected ${what}; status ${this.status}:\n${this.screen}`);
  }

  shows(pattern: RegExp, timeout?: number): Promise<void> {
    return this.until(String(pattern), () => this.drawn.some((line) => pattern.test(line)), timeout);
  }

  async ended(): Promise<void> {
    await this.until('the end', () => this.status !== undefined);
    await this.#closed;
  }

  /**
   * Presses Ctrl-C, and returns the time until the end. The time in which the command waited for a CPU does not count.
   */
  async interrupt(thenKeys = ''): Promise<number> {
    const queuedMs = (): number => Number(this.#proc('schedstat').split(' ')[1] ?? 0) / 1e6;
    const [startMs, before] = [performance.now(), queuedMs()];
    let tookMs = 0;
    this.type(`\x03${thenKeys}`);
    await this.until('the end after Ctrl-C', () => {
      const queued = queuedMs();
      if (queued > 0) tookMs = performance.now() - startMs - (queued - before);
      return this.status !== undefined;
    });
    await this.#closed;
    return tookMs;
  }

  async kill(): Promise<void> {
    if (this.status === undefined && this.#proc('stat') !== '') process.kill(this.#pid, 'SIGKILL');
    this.#child.kill('SIGKILL');
    await this.#closed;
  }

  get #pid(): number {
    return Number(START.exec(this.#raw)?.[1]);
  }

  /** Returns '' if the process is gone. */
  #proc(name: string): string {
    try {
      return readFileSync(`/proc/${this.#pid}/${name}`, 'latin1');
    } catch {
      return '';
    }
  }

  #probed(): string {
    return existsSync(this.#probe) ? readFileSync(this.#probe, 'latin1') : '';
  }
}
