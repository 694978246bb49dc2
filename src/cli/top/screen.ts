/** A full-screen terminal view. The terminal is restored by `close`, on exit, and on a fatal signal. */

import { harmless } from '../../base/text/harmless-text.js';
import { FATAL_SIGNALS } from '../../env/platform/processes.js';

/**
 * Switches to the alternate screen, hides the cursor and disables wrapping, so the terminal clips lines even with wide
 * characters.
 */
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l';
const LEAVE = '\x1b[?7h\x1b[?25h\x1b[?1049l';
const HOME = '\x1b[H';
const CLEAR_LINE = '\x1b[2K';
/** Includes Ctrl-C and Ctrl-D, which arrive as ordinary keys in raw mode. */
const QUIT_KEYS = ['q', 'Q', '\x03', '\x04'];

/** True if standard output is a terminal that supports the full-screen view. */
export function hasScreen(): boolean {
  const { isTTY, columns, rows } = process.stdout;
  return isTTY && columns > 0 && rows > 0 && process.env['TERM'] !== 'dumb';
}

export class Screen {
  readonly #onKeys: (keys: Buffer) => void;
  #page: (width: number) => readonly string[] = () => [];

  constructor(onQuit: () => void) {
    this.#onKeys = (keys) => {
      if (QUIT_KEYS.some((key) => keys.includes(key))) onQuit();
    };
    process.on('exit', this.close);
    for (const signal of FATAL_SIGNALS) process.on(signal, this.#onFatalSignal);
    if (process.stdin.isTTY) process.stdin.setRawMode(true).on('data', this.#onKeys);
    process.stdout.on('resize', this.#draw).write(ENTER);
  }

  /** `page` is called again when the size of the terminal changes. */
  show(page: (width: number) => readonly string[]): void {
    this.#page = page;
    this.#draw();
  }

  readonly close = (): void => {
    process.off('exit', this.close);
    for (const signal of FATAL_SIGNALS) process.off(signal, this.#onFatalSignal);
    process.stdout.off('resize', this.#draw).write(LEAVE);
    if (process.stdin.isTTY) process.stdin.setRawMode(false).off('data', this.#onKeys).pause();
  };

  readonly #onFatalSignal = (signal: NodeJS.Signals): void => {
    try {
      this.close();
    } finally {
      // Raise the signal again even if `close` failed because the terminal is gone.
      process.kill(process.pid, signal);
    }
  };

  readonly #draw = (): void => {
    const { columns, rows } = process.stdout;
    const page = harmless(this.#page(columns).join('\n')).split('\n');
    const lines = Array.from({ length: rows }, (_, i) => CLEAR_LINE + (page[i] ?? '').slice(0, columns));
    process.stdout.write(HOME + lines.join('\r\n'));
  };
}
