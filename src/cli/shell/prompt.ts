/**
 * The interactive prompt, which runs one command at a time, with history and completion. Ctrl-C stops the running
 * command or clears the line. Ctrl-D exits after the commands typed so far have finished.
 */

import { createInterface, type Interface } from 'node:readline';
import type { Completion } from './completion.js';
import type { ShellHistory } from './history.js';

export interface PromptHost {
  /** Runs one line. Resolves to false if the shell should exit. Never rejects. */
  readonly execute: (line: string, signal: AbortSignal) => Promise<boolean>;
  /** Called before each prompt that waits for the user. Never rejects. */
  readonly onIdle: () => Promise<void>;
  /** Returns the reason why Ctrl-Z must not suspend the process now, if there is one. */
  readonly obstacleToSuspend: () => string | undefined;
  readonly complete: (line: string) => Promise<Completion>;
  readonly prompt: () => string;
  readonly history: ShellHistory;
  readonly input: NodeJS.ReadableStream;
  readonly output: NodeJS.WritableStream;
}

export class CommandStopped extends Error {
  override readonly name = 'CommandStopped';
}

/** Resolves when the user exits the shell, or when `signal` aborts. */
export function promptForCommands(host: PromptHost, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    new Prompt(host, resolve).start(signal);
  });
}

class Prompt {
  readonly #host: PromptHost;
  readonly #onEnd: () => void;
  readonly #readline: Interface;
  /** Lines that were typed while a command was running. */
  readonly #lines: string[] = [];
  #running: AbortController | undefined = undefined;
  #isClosed = false;

  constructor(host: PromptHost, onEnd: () => void) {
    this.#host = host;
    this.#onEnd = onEnd;
    this.#readline = createInterface({
      input: host.input,
      output: host.output,
      terminal: true,
      history: host.history.read(),
      historySize: 1000,
      removeHistoryDuplicates: true,
      completer: (line: string, done: (error: null, found: [string[], string]) => void) => {
        void host.complete(line).then((found) => done(null, [[...found[0]], found[1]]));
      },
    });
  }

  start(signal: AbortSignal): void {
    const readline = this.#readline;
    readline.on('line', (line) => {
      this.#host.history.add(line);
      this.#lines.push(line);
      void this.#run();
    });
    readline.on('SIGINT', () => {
      this.#interrupt();
    });
    // readline suspends the process by itself only while this event has no listener, so the listener exists only while
    // it must refuse.
    const refuse = (): void => {
      this.#host.output.write(`\n(${this.#host.obstacleToSuspend()})\n`);
      if (this.#running === undefined) readline.prompt(true);
    };
    this.#host.input.prependListener('keypress', () => {
      readline.off('SIGTSTP', refuse);
      if (this.#host.obstacleToSuspend() !== undefined) readline.on('SIGTSTP', refuse);
    });
    // readline pauses its input for a suspension, and leaves it to the program to go on.
    readline.on('SIGCONT', () => {
      if (this.#running === undefined) readline.prompt(true);
      else readline.resume();
    });
    readline.on('close', () => {
      // Ctrl-D does not echo a newline.
      if (!this.#isClosed) this.#host.output.write('\n');
      this.#isClosed = true;
      if (this.#running === undefined) this.#onEnd();
    });
    signal.addEventListener('abort', () => {
      this.#lines.length = 0;
      this.#running?.abort(signal.reason);
      readline.close();
    });
    this.#showPrompt();
  }

  #interrupt(): void {
    this.#lines.length = 0;
    const isEmpty = this.#readline.line === '';
    // Clear the line: move to its end, then delete everything before the cursor.
    this.#readline.write(null, { ctrl: true, name: 'e' });
    this.#readline.write(null, { ctrl: true, name: 'u' });
    if (this.#running !== undefined) {
      this.#running.abort(new CommandStopped('stopped'));
      return;
    }
    this.#host.output.write(isEmpty ? '\n(Ctrl-D or .exit ends the shell)\n' : '\n');
    this.#showPrompt();
  }

  async #run(): Promise<void> {
    if (this.#running !== undefined) return;
    for (let line = this.#lines.shift(); line !== undefined; line = this.#lines.shift()) {
      this.#running = new AbortController();
      const shouldContinue = await this.#host.execute(line, this.#running.signal);
      if (this.#lines.length === 0) await this.#host.onIdle();
      this.#running = undefined;
      if (!shouldContinue) {
        this.#lines.length = 0;
        this.#isClosed = true;
      }
    }
    if (this.#isClosed) this.#leave();
    else this.#showPrompt();
  }

  #leave(): void {
    this.#readline.close();
    this.#onEnd();
  }

  #showPrompt(): void {
    this.#readline.setPrompt(this.#host.prompt());
    this.#readline.prompt();
  }
}
