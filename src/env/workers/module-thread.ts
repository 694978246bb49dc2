/**
 * A thread that runs a module of the program and answers calls. The module exports `serve`, which calls `serveCalls`.
 * Requests and results are plain data; shared memory is shared. The thread keeps the process alive until it is
 * terminated.
 */

import type { Worker } from 'node:worker_threads';
import { errorFromPlain, NokvError, type PlainError } from '../../base/errors.js';
import { commandLineSettings, startThread } from './start-thread.js';

const START = `import(process.getBuiltinModule('node:worker_threads').workerData).then((module) => module.serve());`;

type Reply = { readonly result: unknown } | { readonly error: PlainError };

interface Call {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: unknown) => void;
}

export class ModuleThread {
  readonly #worker: Worker;
  /** The pending calls, in the order in which their responses will arrive. */
  readonly #calls: Call[] = [];
  /** The error that ended the thread. */
  #failure: unknown = undefined;

  /** `module` is the URL of the module to run, or a new worker that calls `serveCalls`. */
  constructor(module: string | Worker, name = '') {
    this.#worker =
      typeof module === 'string'
        ? startThread(START, { workerData: module, name, execArgv: commandLineSettings() })
        : module;
    this.#worker.on('message', (reply: Reply) => {
      const call = this.#calls.shift();
      if ('error' in reply) call?.reject(errorFromPlain(reply.error));
      else call?.resolve(reply.result);
    });
    this.#worker.on('error', (error) => this.#fail(error));
    this.#worker.on('exit', () => this.#fail(undefined));
  }

  get hasEnded(): boolean {
    return this.#failure !== undefined;
  }

  /** Rejects with the error of the thread, also when it ends without an answer. */
  call(request: unknown): Promise<unknown> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    return new Promise((resolve, reject) => {
      this.#worker.postMessage(request);
      this.#calls.push({ resolve, reject });
    });
  }

  /** Terminates the thread, even in the middle of a call. */
  async terminate(): Promise<void> {
    await this.#worker.terminate();
  }

  #fail(cause: unknown): void {
    const why = cause === undefined ? {} : { cause };
    this.#failure ??= new NokvError('NOKV_IO', 'A thread ended before it had answered', why);
    for (const call of this.#calls.splice(0)) call.reject(this.#failure);
  }
}
