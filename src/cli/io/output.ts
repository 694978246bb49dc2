/**
 * Standard output for long listings, written in batches and with backpressure. When the reader closes the pipe, as
 * `| head` does, the next batch reports that to the caller. A signal ends the wait for a stalled reader.
 */

import { harmless } from '../../base/text/harmless-text.js';
import { isClosedPipe } from '../../env/platform/processes.js';

/** The number of characters to buffer before a write. */
const BATCH_LENGTH = 32 * 1024;
/** How long the reader has, after a signal, to consume the pending write. */
const GRACE_MS = 250;
/** A reader that has not consumed a write after this time counts as paused. */
const PAUSE_MS = 100;

export class Output {
  /** Called when a write waits for a reader that has paused, as a pager does. */
  onPause: (() => void) | undefined = undefined;
  readonly #stream: NodeJS.WritableStream;
  #pending = '';
  readonly #signal: () => AbortSignal | undefined;
  #isClosed = false;
  #isStalled = false;

  /** `signal` is called on every write. It returns undefined until the command has installed its signal handlers. */
  constructor(stream: NodeJS.WritableStream = process.stdout, signal: () => AbortSignal | undefined = () => undefined) {
    this.#stream = stream;
    this.#signal = signal;
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (!isClosedPipe(error)) throw error;
      this.#isClosed = true;
    });
  }

  /** True once the reader has closed the pipe. The command then stops with status 0. */
  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** True if a signal arrived while the reader was stalled. The pending output is then dropped. */
  get isStalled(): boolean {
    return this.#isStalled;
  }

  /**
   * Adds a line of text, with its control characters escaped. Resolves to false once the reader has closed the pipe.
   * @throws the signal's reason if the reader is stalled
   */
  line(text: string): Promise<boolean> {
    return this.exactLine(harmless(text));
  }

  /** Like `line`, but escapes nothing. It is for data, and for text that the caller has escaped and colored. */
  async exactLine(text: string): Promise<boolean> {
    this.#pending += `${text}\n`;
    return this.#pending.length < BATCH_LENGTH ? !this.#isClosed : this.flush();
  }

  /** Like `exactLine`, for a line in pieces, which may exceed the maximum length of a string. */
  async linePieces(pieces: Iterable<string>): Promise<boolean> {
    for (const piece of pieces) {
      this.#pending += piece;
      if (this.#pending.length >= BATCH_LENGTH && !(await this.flush())) return false;
    }
    return this.line('');
  }

  /**
   * Flushes the buffer, then writes `data` without a newline. Resolves to false once the reader has closed the pipe.
   */
  async write(data: string | Uint8Array): Promise<boolean> {
    return (await this.flush()) && this.#write(data);
  }

  /**
   * Writes the buffer and waits until the system has accepted it. Resolves to false once the reader has closed the
   * pipe.
   */
  async flush(): Promise<boolean> {
    if (this.#isClosed || this.#isStalled) return false;
    if (this.#pending === '') return true;
    const text = this.#pending;
    this.#pending = '';
    return this.#write(text);
  }

  async #write(data: string | Uint8Array): Promise<boolean> {
    const pause = this.onPause && setTimeout(this.onPause, PAUSE_MS);
    const written = new Promise<void>((resolve) => {
      this.#stream.write(data, (error) => {
        clearTimeout(pause);
        if (error) this.#isClosed = true;
        // A write may complete synchronously, so yield to the event loop, or no signal would ever be delivered.
        setImmediate(resolve);
      });
    });
    const signal = this.#signal();
    if (signal === undefined) {
      await written;
    } else if (!(await waitForWrite(signal, written))) {
      this.#isStalled = true;
      signal.throwIfAborted();
    }
    return !this.#isClosed;
  }
}

/** Resolves to true when the write completes, or to false if it is still pending GRACE_MS after the signal. */
function waitForWrite(signal: AbortSignal, written: Promise<void>): Promise<boolean> {
  return new Promise((resolve) => {
    let timer: NodeJS.Timeout | undefined;
    const giveUp = (): void => {
      timer = setTimeout(() => resolve(false), GRACE_MS);
    };
    if (signal.aborted) giveUp();
    else signal.addEventListener('abort', giveUp, { once: true });
    void written.then(() => {
      clearTimeout(timer);
      signal.removeEventListener('abort', giveUp);
      resolve(true);
    });
  });
}
