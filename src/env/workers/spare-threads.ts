/**
 * Small threads that make blocking calls of node:fs in place of a saturated thread pool (pool-bypass.ts). The threads
 * of a Node process share its descriptors. A spare thread keeps the process alive only while a call runs in it or waits
 * for it to start.
 */

import type { Worker } from 'node:worker_threads';
import { startThread } from './start-thread.js';

export interface FsCall {
  /** The asynchronous function of node:fs. A spare thread calls its synchronous twin. */
  readonly name: 'fdatasync' | 'fsync' | 'close' | 'readFile';
  readonly args: readonly unknown[];
  readonly callback: (error: NodeJS.ErrnoException | null, result?: unknown) => void;
}

interface Reply {
  readonly result?: unknown;
  readonly error?: Pick<NodeJS.ErrnoException, 'message' | 'code' | 'errno' | 'syscall'>;
}

/**
 * The first message reports that the thread is ready. A cloned error would lose its code, so the thread sends the
 * fields.
 */
const CODE = `
const fs = process.getBuiltinModule('node:fs');
const port = process.getBuiltinModule('node:worker_threads').parentPort;
port.on('message', ([name, args]) => {
  try {
    port.postMessage({ result: fs[name + 'Sync'](...args) });
  } catch ({ message, code, errno, syscall }) {
    port.postMessage({ error: { message, code, errno, syscall } });
  }
});
port.postMessage({});`;

/** The default size of the thread pool. */
const THREADS_MAX = 4;

export interface SpareThreadEvents {
  /** A thread has become idle or has ended. */
  onChange(): void;
  onStartFailure(): void;
}

export class SpareThreads {
  readonly #events: SpareThreadEvents;
  readonly #idle: Worker[] = [];
  readonly #busy = new Map<Worker, FsCall>();
  #starting: Worker | undefined = undefined;

  constructor(events: SpareThreadEvents) {
    this.#events = events;
  }

  /** The number of threads, including one that is starting. */
  get count(): number {
    return this.#idle.length + this.#busy.size + (this.#starting === undefined ? 0 : 1);
  }

  get hasIdle(): boolean {
    return this.#idle.length > 0;
  }

  /** Requires `hasIdle`. */
  run(call: FsCall): void {
    const worker = this.#idle.pop() as Worker;
    this.#busy.set(worker, call);
    worker.ref();
    worker.postMessage([call.name, call.args]);
  }

  /** Starts one more thread, unless one is starting or there are enough. The thread gets no call before it is ready. */
  grow(): void {
    if (this.#starting !== undefined || this.count >= THREADS_MAX) return;
    let worker: Worker;
    try {
      // With tracking, Node would warn about the close of a descriptor that another thread has opened.
      worker = startThread(CODE, { name: 'nokv-sync', trackUnmanagedFds: false });
    } catch {
      this.#events.onStartFailure();
      return;
    }
    this.#starting = worker;
    let cause: unknown;
    worker.on('message', (reply: Reply) => this.#onReply(worker, reply));
    worker.on('error', (error) => (cause = error));
    worker.on('exit', () => this.#onExit(worker, cause));
  }

  endIdle(): void {
    for (const worker of this.#idle.splice(0)) void worker.terminate();
  }

  #onReply(worker: Worker, { result, error }: Reply): void {
    const call = this.#release(worker);
    worker.unref();
    this.#idle.push(worker);
    this.#events.onChange();
    call?.callback(error === undefined ? null : Object.assign(new Error(), error), result);
  }

  /**
   * A sync in flight fails, and is not repeated: Linux reports a write error only once, and the thread may have
   * received it.
   */
  #onExit(worker: Worker, cause: unknown): void {
    const hasStarted = worker !== this.#starting;
    const call = this.#release(worker);
    if (this.#idle.includes(worker)) this.#idle.splice(this.#idle.indexOf(worker), 1);
    if (hasStarted) this.#events.onChange();
    else this.#events.onStartFailure();
    if (call === undefined) return;
    const error = new Error(`EIO: a thread ended during ${call.name}`, { cause });
    call.callback(Object.assign(error, { code: 'EIO', errno: -5, syscall: call.name }));
  }

  /** Returns the call that the thread was running, if any. */
  #release(worker: Worker): FsCall | undefined {
    if (worker === this.#starting) this.#starting = undefined;
    const call = this.#busy.get(worker);
    this.#busy.delete(worker);
    return call;
  }
}
