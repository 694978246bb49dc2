/**
 * The last line of the terminal, on which a command shows what it is doing.
 *
 * Each write is complete by itself: the line changes no mode of the terminal, and does not hide the cursor. So Ctrl-C
 * and Ctrl-Z keep working, a background job is not suspended, and a killed process leaves nothing to restore. ora
 * therefore only supplies the frames of the spinner, and is loaded when the first line is shown.
 */

import type { Ora } from 'ora';
import { harmless } from '../../base/text/harmless-text.js';
import { isBackgroundJob } from '../../env/platform/processes.js';

const REDRAW_MS = 100;
const ERASE = '\r\x1b[K';
/** Wrapping is off while the text is written, so the terminal clips the line even if it has wide characters. */
const [NO_WRAP, WRAP] = ['\x1b[?7l', '\x1b[?7h'];
/** The columns of the spinner, of the space after it, and of the ^C that the terminal echoes. */
const MARGIN = 4;

/**
 * Returns the text for a line of `width` columns, or undefined to show nothing. `silentMs` is the time since the last
 * other output.
 */
export type StatusText = (width: number, silentMs: number) => string | undefined;

/**
 * True if a line can be redrawn on the stream. A terminal without a size (script, expect, some containers) is usually a
 * log.
 */
export function canRedraw(stream: NodeJS.WriteStream): boolean {
  return stream.isTTY && stream.columns > 0 && process.env['TERM'] !== 'dumb';
}

const lines = new WeakMap<NodeJS.WriteStream, StatusLine>();

export class StatusLine {
  readonly #stream: NodeJS.WriteStream;
  /** Only the last text is shown. */
  readonly #texts: StatusText[] = [];
  #unhooks: (() => void)[] = [];
  #timer: NodeJS.Timeout | undefined;
  #spinner: Ora | undefined;
  #drawnMs = 0;
  #outputMs = 0;
  #isVisible = false;
  #isDrawing = false;
  /** True while other output has not ended its line, as at a prompt. */
  #isLineTaken = false;

  private constructor(stream: NodeJS.WriteStream) {
    this.#stream = stream;
    // If the package has been replaced under a running command, the line goes without its spinner.
    void import('ora').then(
      ({ default: ora }) => (this.#spinner = ora({ stream, color: false })),
      () => undefined,
    );
  }

  static of(stream: NodeJS.WriteStream): StatusLine {
    return lines.getOrInsertComputed(stream, () => new StatusLine(stream));
  }

  /** Shows `text` instead of the earlier texts, until it is removed. */
  add(text: StatusText): void {
    if (this.#texts.push(text) === 1) {
      const shared = this.#stream === process.stderr && process.stdout.isTTY;
      this.#unhooks = [this.#stream, ...(shared ? [process.stdout] : [])].map((one) => this.#eraseBeforeWrites(one));
      process.prependListener('exit', this.#erase);
      this.#outputMs = performance.now();
      this.#timer = setInterval(() => this.#draw(), REDRAW_MS).unref();
    }
    this.#draw();
  }

  /** Does nothing if the text has been removed already. */
  remove(text: StatusText): void {
    const at = this.#texts.indexOf(text);
    if (at < 0) return;
    this.#texts.splice(at, 1);
    this.#erase();
    this.#outputMs = performance.now();
    if (this.#texts.length > 0) return;
    clearInterval(this.#timer);
    process.off('exit', this.#erase);
    for (const unhook of this.#unhooks) unhook();
    this.#isLineTaken = false;
  }

  /** Redraws the line if that is due. Work that keeps the event loop busy calls this, because it delays the timer. */
  refresh(): void {
    if (performance.now() - this.#drawnMs >= REDRAW_MS) this.#draw();
  }

  #draw(): void {
    this.#drawnMs = performance.now();
    const width = Math.max(1, this.#stream.columns - MARGIN);
    const text = this.#texts.at(-1)?.(width, this.#drawnMs - this.#outputMs);
    if (text === undefined || this.#isLineTaken || this.#isInBackground()) return;
    const shown = harmless(text).replaceAll('\n', ' ').slice(0, width);
    const frame = this.#spinner?.frame().trim() ?? '-';
    this.#write(`\r${NO_WRAP}${frame} ${shown}\x1b[K${WRAP}`);
    this.#isVisible = true;
  }

  readonly #erase = (): void => {
    if (this.#isVisible && !this.#isInBackground()) this.#write(ERASE);
    this.#isVisible = false;
  };

  /** The last line belongs to the shell's prompt while this process is a background job. */
  #isInBackground(): boolean {
    return this.#stream === process.stderr && isBackgroundJob();
  }

  #write(text: string): void {
    this.#isDrawing = true;
    this.#stream.write(text);
    this.#isDrawing = false;
  }

  /**
   * Makes all other output to `stream` erase the line first, including that of libraries. Returns the function that
   * undoes this.
   */
  #eraseBeforeWrites(stream: NodeJS.WriteStream): () => void {
    const original = Reflect.get(stream, 'write') as (...args: unknown[]) => boolean;
    stream.write = (data: string | Uint8Array, ...rest: unknown[]): boolean => {
      if (!this.#isDrawing && data.length > 0) {
        this.#erase();
        this.#outputMs = performance.now();
        const last = data.at(-1);
        this.#isLineTaken = last !== '\n' && last !== 0x0a;
      }
      return original.call(stream, data, ...rest);
    };
    return () => {
      stream.write = original;
    };
  }
}
