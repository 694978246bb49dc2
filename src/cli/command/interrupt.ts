/**
 * Turns SIGINT and SIGTERM into an AbortSignal, so that a long command can release its resources. A second signal kills the
 * process immediately. That also works during a system call that Node cannot cancel, such as opening a named pipe that has no
 * writer. The stop signals of Windows count as SIGTERM, and so does the stop file of a node in a local cluster.
 */
import { isatty } from 'node:tty';
import { STOP_SIGNALS } from '../../env/platform/processes.js';
import { watchStopFile } from '../../env/stop-file.js';
import { EXIT_SIGINT, EXIT_SIGTERM } from './exit-status.js';
import { Interrupted } from './failure.js';

/** Aborts its signal with an Interrupted on the first SIGINT or SIGTERM. `dispose` removes the handlers. */
export class InterruptSource {
  readonly #controller = new AbortController();
  readonly #onSigint = (): void => this.#interrupt('SIGINT', EXIT_SIGINT);
  readonly #onSigterm = (): void => this.#interrupt('SIGTERM', EXIT_SIGTERM);
  readonly #endWatch = watchStopFile(() => this.#controller.abort(new Interrupted(EXIT_SIGTERM)));
  #hasSignal = false;

  constructor() {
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

  #interrupt(name: 'SIGINT' | 'SIGTERM', exit: number): void {
    if (this.#hasSignal) {
      // This listener runs after the other exit listeners, which restore the terminal.
      process.on('exit', () => killThisProcess(name));
      process.exit(exit);
    }
    this.#hasSignal = true;
    this.#controller.abort(new Interrupted(exit));
  }
}

/** Raises the signal again with its default action. process.exit() alone would wait for threads that are blocked in a system call. */
function killThisProcess(name: 'SIGINT' | 'SIGTERM'): void {
  if (isatty(0)) process.stdin.setRawMode(false);
  process.removeAllListeners(name);
  process.kill(process.pid, name);
}
