/**
 * Turns SIGINT and SIGTERM into an AbortSignal, so that a long command can release its resources. A second signal kills
 * the process immediately. That also works during a system call that Node cannot cancel, such as opening a named pipe
 * that has no writer. The stop signals of Windows count as SIGTERM, and so does the stop file of a node in a local
 * cluster.
 */

import { isatty } from 'node:tty';
import { STOP_SIGNALS } from '../../env/platform/processes.js';
import { watchStopFile } from '../../env/stop-file.js';
import { EXIT_SIGINT, EXIT_SIGTERM } from './exit-status.js';
import { Interrupted } from './failure.js';

const EXIT_STATUS = { SIGINT: EXIT_SIGINT, SIGTERM: EXIT_SIGTERM } as const;

/** Aborts its signal with an Interrupted on the first SIGINT or SIGTERM. `dispose` removes the handlers. */
export class InterruptSource {
  readonly #controller = new AbortController();
  readonly #onSigint = (): void => this.#interrupt('SIGINT');
  readonly #onSigterm = (): void => this.#interrupt('SIGTERM');
  readonly #endWatch = watchStopFile(() => this.#controller.abort(new Interrupted(EXIT_SIGTERM)));
  readonly #onFirstSignal: (reason: Interrupted) => void;
  #hasSignal = false;

  /** `onFirstSignal` runs before the listeners of the AbortSignal. */
  constructor(onFirstSignal: (reason: Interrupted) => void = () => undefined) {
    this.#onFirstSignal = onFirstSignal;
    process.on('SIGINT', this.#onSigint);
    for (const name of STOP_SIGNALS) process.on(name, this.#onSigterm);
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  dispose(): void {
    process.off('SIGINT', this.#onSigint);
    for (const name of STOP_SIGNALS) process.off(name, this.#onSigterm);
    this.#endWatch();
  }

  #interrupt(name: 'SIGINT' | 'SIGTERM'): void {
    if (this.#hasSignal) exitBySignal(name);
    this.#hasSignal = true;
    const reason = new Interrupted(EXIT_STATUS[name]);
    this.#onFirstSignal(reason);
    this.#controller.abort(reason);
  }
}

/**
 * Runs the exit listeners, and raises the signal with its default action. process.exit() alone would wait for blocked
 * threads.
 */
export function exitBySignal(name: 'SIGINT' | 'SIGTERM'): never {
  // This listener runs after the other exit listeners, which restore the terminal.
  process.on('exit', () => {
    if (isatty(0)) process.stdin.setRawMode(false);
    process.removeAllListeners(name);
    process.kill(process.pid, name);
  });
  process.exit(EXIT_STATUS[name]);
}
