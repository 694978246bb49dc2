/**
 * The threads that work in a directory whose disk may hang, such as a backup target on a network mount. A blocked
 * system call cannot be cancelled, so each directory has its own threads, which are neither those of libuv nor those of
 * the engine's jobs.
 *
 * All users of a path share its threads, so repeated attempts on a hung disk wait in a queue instead of starting more
 * threads. A thread that a directory no longer needs stays for a while, and any directory may take it.
 */

import type { Worker } from 'node:worker_threads';
import { copyBulk } from '../../base/bytes/bytes.js';
import type { DirectoryCall, DirectoryThreads, Timer } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { MIB } from '../../base/limits.js';
import { NodeClock } from '../node-clock.js';
import { ModuleThread } from './module-thread.js';

/** Several writes and syncs in flight hide the latency of a disk. */
const BULK_THREADS_MAX = 3;
const IDLE_MS = 10_000;
const SHARED_BYTES_MIN = 16 * MIB;

const directories = new Map<string, Directory>();
const idleThreads: CallThread[] = [];

/** `path` is absolute. No thread starts before the first call. */
export function openDirectoryThreads(path: string, startWorker: () => Worker): DirectoryThreads {
  const directory = directories.getOrInsertComputed(path, () => new Directory(path, startWorker));
  directory.retain();
  let isOpen = true;
  return {
    path,
    run: (call, signal) => directory.run(call, signal),
    close: () => {
      if (isOpen) directory.release();
      isOpen = false;
    },
  };
}

class Directory {
  readonly #path: string;
  readonly #ordered: CallQueue;
  readonly #bulk: CallQueue;
  /** The open handles and the unfinished calls. */
  #users = 0;

  constructor(path: string, startWorker: () => Worker) {
    this.#path = path;
    this.#ordered = new CallQueue(1, startWorker);
    this.#bulk = new CallQueue(BULK_THREADS_MAX, startWorker);
  }

  retain(): void {
    this.#users++;
  }

  release(): void {
    if (--this.#users > 0) return;
    if (directories.get(this.#path) === this) directories.delete(this.#path);
    this.#ordered.dismiss();
  }

  async run(call: DirectoryCall, signal: AbortSignal | undefined): Promise<unknown> {
    this.retain();
    try {
      return await (call.isBulk ? this.#bulk : this.#ordered).run(call, signal);
    } finally {
      // The other thread stays with the directory, because it holds the locks.
      this.#bulk.dismiss();
      this.release();
    }
  }
}

/** Runs calls in the order of their arrival, on a limited number of threads. */
class CallQueue {
  readonly #threadsMax: number;
  readonly #startWorker: () => Worker;
  /** The functions that start the waiting calls, oldest first. */
  readonly #waiting = new Set<() => void>();
  readonly #free: CallThread[] = [];
  #running = 0;

  constructor(threadsMax: number, startWorker: () => Worker) {
    this.#threadsMax = threadsMax;
    this.#startWorker = startWorker;
  }

  run(call: DirectoryCall, signal: AbortSignal | undefined): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const withdraw = (): void => {
        this.#waiting.delete(start);
        reject(signal?.reason as Error);
      };
      const start = (): void => {
        this.#waiting.delete(start);
        signal?.removeEventListener('abort', withdraw);
        this.#runNow(call).then(resolve, reject);
      };
      if (this.#running < this.#threadsMax) return start();
      this.#waiting.add(start);
      signal?.addEventListener('abort', withdraw, { once: true });
    });
  }

  /** Gives up the threads that have no call. */
  dismiss(): void {
    for (const thread of this.#free.splice(0)) thread.becomeIdle();
  }

  async #runNow(call: DirectoryCall): Promise<unknown> {
    this.#running++;
    let thread: CallThread | undefined;
    try {
      do thread = this.#free.pop() ?? idleThreads.pop() ?? new CallThread(this.#startWorker);
      while (thread.hasEnded);
      return await thread.run(call);
    } finally {
      if (thread !== undefined) this.#free.push(thread);
      this.#running--;
      const [next] = this.#waiting;
      next?.();
    }
  }
}

/** A thread with one call at a time. It keeps the process alive only during a call. */
class CallThread {
  readonly #worker: Worker;
  readonly #thread: ModuleThread;
  /**
   * Carries the bytes of a call. Moving a buffer instead would make V8 discard the optimized code of the main thread
   * (job-channel.ts).
   */
  #shared = new Uint8Array(new SharedArrayBuffer(0));
  #idleTimer: Timer | undefined;

  /** @throws NokvError NOKV_IO if the system refuses another thread */
  constructor(startWorker: () => Worker) {
    try {
      this.#worker = startWorker();
    } catch (cause) {
      if (cause instanceof NokvError) throw cause;
      const init = { cause, retryable: true, hint: 'Check the limits of threads and memory' };
      throw new NokvError('NOKV_IO', 'Cannot start a thread for the backup directory', init);
    }
    this.#thread = new ModuleThread(this.#worker);
  }

  get hasEnded(): boolean {
    return this.#thread.hasEnded;
  }

  async run({ name, args }: DirectoryCall): Promise<unknown> {
    this.#idleTimer?.cancel();
    this.#worker.ref();
    try {
      const sent = args.map((arg) => (arg instanceof Uint8Array ? this.#share(arg) : arg));
      return await this.#thread.call({ name, args: sent });
    } finally {
      this.#worker.unref();
    }
  }

  becomeIdle(): void {
    idleThreads.push(this);
    this.#idleTimer = new NodeClock().setTimer(IDLE_MS, () => {
      const at = idleThreads.indexOf(this);
      if (at >= 0) idleThreads.splice(at, 1);
      this.#thread.terminate().catch(() => undefined);
    });
  }

  #share(bytes: Uint8Array): Uint8Array {
    if (bytes.length > this.#shared.length) {
      this.#shared = new Uint8Array(new SharedArrayBuffer(Math.max(bytes.length, SHARED_BYTES_MIN)));
    }
    copyBulk(bytes, this.#shared, 0);
    return this.#shared.subarray(0, bytes.length);
  }
}
