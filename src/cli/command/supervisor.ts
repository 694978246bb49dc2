/**
 * Keeps a running command responsive. It shows a status line when long work is silent, and it decides what the first
 * signal does:
 *
 *   - A command that has not asked for the signal has nothing to clean up. It reports the interruption and ends at
 *     once.
 *   - Any other command cleans up and ends by itself. It always waits for its own disk, but after Ctrl-C it waits only
 *     briefly for a peer. SIGTERM has no such limit, because a service manager sets its own.
 *
 * A second signal ends every command at once (interrupt.ts).
 */

import { formatDuration } from '../../base/text/units.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { HAS_SIGNALS } from '../../env/platform/processes.js';
import { currentProgress, type Progress } from '../io/progress.js';
import { canRedraw, StatusLine, type StatusText } from '../io/status-line.js';
import { EXIT_SIGINT } from './exit-status.js';
import type { Failure, Interrupted } from './failure.js';
import { exitBySignal, InterruptSource } from './interrupt.js';
import { CONNECTING, type LongWork } from './long-work.js';

/** A command that ends or prints within this time shows no status line of this class. */
const SILENCE_MS = 500;
/** How long after Ctrl-C a command may wait for a peer. */
const PEER_WAIT_MS = 1250;
const POLL_MS = 50;
const STOPPING = 'Stopping; press Ctrl-C again to end at once';

export interface SupervisorHost {
  /** Prints the error of a command that the supervisor ends. */
  report(reason: Interrupted): void;
}

/**
 * The text stays hidden if standard output is no terminal, because the reader of a pipe, such as a pager, may be using
 * the screen.
 */
function waitingText(label: string): StatusText {
  const startMs = performance.now();
  return (_, silentMs) =>
    silentMs < SILENCE_MS || !process.stdout.isTTY
      ? undefined
      : `${label}, ${formatDuration(performance.now() - startMs)}`;
}

export class Supervisor {
  readonly #host: SupervisorHost;
  readonly #texts: StatusText[] = [];
  #work: LongWork | undefined;
  #source: InterruptSource | undefined;
  #isQuiet = false;
  #isSignalTaken = false;
  #interruptedProgress: Progress | undefined;
  #timer: NodeJS.Timeout | undefined;
  #noteTimer: NodeJS.Timeout | undefined;

  constructor(host: SupervisorHost) {
    this.#host = host;
  }

  /** Call it before the command runs. Without `work`, the handlers are installed only by `takeSignal`. */
  start(work: LongWork | undefined, isQuiet: boolean): void {
    this.#work = work;
    this.#isQuiet = isQuiet;
    if (work === undefined) return;
    this.#listen();
    this.#show(waitingText(work.label));
  }

  /**
   * Waits for the start of a server that needs a cluster. A start that succeeds soon after a signal counts, so that the
   * server shuts down as usual. @throws (rejects) the error of `starting`; the reason of the signal
   */
  async connect<T>(starting: Promise<T>): Promise<T> {
    const signal = this.takeSignal();
    const givenUp = new AbortController();
    const giveUp = (): void => {
      this.#timer = setTimeout(() => givenUp.abort(signal.reason), PEER_WAIT_MS);
    };
    if (signal.aborted) giveUp();
    else signal.addEventListener('abort', giveUp);
    try {
      return await this.during(CONNECTING, unlessAborted(starting, givenUp.signal));
    } finally {
      signal.removeEventListener('abort', giveUp);
    }
  }

  /** Describes one phase of a server as long work, until `phase` settles. The hint stays if the phase fails. */
  async during<T>(work: LongWork, phase: Promise<T>): Promise<T> {
    const text = waitingText(work.label);
    this.#show(text);
    try {
      return await phase;
    } catch (error) {
      this.#work = work;
      throw error;
    } finally {
      StatusLine.of(process.stderr).remove(text);
    }
  }

  /** The signal, if the handlers are installed. Reading it does not make the command responsible for its end. */
  get signal(): AbortSignal | undefined {
    return this.#source?.signal;
  }

  /** Returns the signal to a command, which from now on must end by itself when the signal aborts. */
  takeSignal(): AbortSignal {
    this.#isSignalTaken = true;
    return this.#listen().signal;
  }

  /** Adds to the failure of an interruption how far the work has come, and how to go on. */
  explain(failure: Failure): Failure {
    if (failure.code !== 'NOKV_INTERRUPTED' || failure.message !== 'Interrupted') return failure;
    const reached = this.#interruptedProgress?.reached;
    const message = reached === undefined ? failure.message : `${failure.message} (${reached})`;
    return { ...failure, message, hint: this.#work?.hint ?? failure.hint };
  }

  dispose(): void {
    this.#source?.dispose();
    clearTimeout(this.#timer);
    clearTimeout(this.#noteTimer);
    for (const text of this.#texts.splice(0)) StatusLine.of(process.stderr).remove(text);
  }

  #listen(): InterruptSource {
    return (this.#source ??= new InterruptSource((reason) => this.#onInterrupt(reason)));
  }

  #show(text: StatusText): void {
    if (this.#isQuiet || !canRedraw(process.stderr)) return;
    this.#texts.push(text);
    StatusLine.of(process.stderr).add(text);
  }

  #onInterrupt(reason: Interrupted): void {
    this.#interruptedProgress = currentProgress();
    const isCtrlC = reason.exit === EXIT_SIGINT;
    if (!this.#isSignalTaken) {
      this.#host.report(reason);
      // A shell leaves a loop only if the command has died of the signal.
      if (HAS_SIGNALS) exitBySignal(isCtrlC ? 'SIGINT' : 'SIGTERM');
      process.exit(reason.exit);
    }
    if (!isCtrlC) return;
    if (this.#work === undefined) {
      // The log of a server bypasses the status line, so the note gets a line of its own.
      if (process.stderr.isTTY && !this.#isQuiet) {
        this.#noteTimer = setTimeout(() => process.stderr.write(`${STOPPING}\n`), SILENCE_MS);
      }
      return;
    }
    const signalMs = performance.now();
    this.#show(() => (performance.now() - signalMs < SILENCE_MS ? undefined : STOPPING));
    if (this.#work.hasPeers === true) this.#timer = setTimeout(() => this.#stopWaiting(reason), PEER_WAIT_MS);
  }

  #stopWaiting(reason: Interrupted): void {
    // The command may be deleting its temporary files.
    if (process.getActiveResourcesInfo().some((name) => name.startsWith('FSReq'))) {
      this.#timer = setTimeout(() => this.#stopWaiting(reason), POLL_MS);
      return;
    }
    this.#host.report(reason);
    process.exit(reason.exit);
  }
}
