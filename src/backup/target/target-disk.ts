/**
 * Sends calls to the disk of a backup directory, which may hang. The calls run in the threads of `Fs.openThreads`, or
 * in the calling thread if the file system has none.
 *
 * A system call cannot be cancelled. After an abort, the caller therefore waits only briefly for a running call, and
 * then abandons it. An abandoned call may still take effect. The lock of the directory is released only after it has
 * ended.
 */

import type { Clock, DirectoryCall, DirectoryThreads, Env, Timer } from '../../base/env.js';
import { IoError } from '../../base/errors.js';
import { type CallName, DirectoryCalls } from '../../engine/copy/directory-calls.js';

type Arguments<N extends CallName> = Parameters<DirectoryCalls[N]>;
type Result<N extends CallName> = Promise<Awaited<ReturnType<DirectoryCalls[N]>>>;

/**
 * A working disk usually finishes a call in this time, so that an aborted command leaves neither a lock nor a temporary
 * file.
 */
const GRACE_MS = 2000;

export class TargetDisk {
  /** The directory as an absolute path, but with its symbolic links, because resolving them needs the disk. */
  readonly path: string;
  readonly #clock: Clock;
  readonly #threads: DirectoryThreads | undefined;
  readonly #runInline: (call: DirectoryCall) => unknown;
  /** The abandoned calls, and the cleanups behind them, that have not ended yet. They never reject. */
  readonly #stragglers = new Set<Promise<void>>();
  #abandonedCalls = 0;
  /** The signal of each unfinished call, by the function that handles its abort. */
  readonly #watchers = new Map<() => void, AbortSignal>();
  readonly #notifyWatchers = ({ target }: Event): void => {
    for (const [onAbort, signal] of this.#watchers) if (signal === target) onAbort();
  };

  constructor({ fs, clock }: Pick<Env, 'fs' | 'clock'>, directory: string) {
    this.#clock = clock;
    this.#threads = fs.openThreads?.(directory, fs);
    const calls = new DirectoryCalls(fs);
    this.#runInline = (call) =>
      fs.simulateThread === undefined ? calls.run(call) : fs.simulateThread(() => calls.run(call));
    this.path = this.#threads?.path ?? directory;
  }

  get hasThreads(): boolean {
    return this.#threads !== undefined;
  }

  /** Runs a short call. These calls run one at a time and in order, in the thread that holds the locks. */
  call<N extends CallName>(signal: AbortSignal | undefined, name: N, ...args: Arguments<N>): Result<N> {
    return this.#call(signal, name, args, false) as Result<N>;
  }

  /** Runs a call that moves much data, beside the others. No lock checks it, so it may change only a temporary file. */
  bulk<N extends CallName>(signal: AbortSignal | undefined, name: N, ...args: Arguments<N>): Result<N> {
    return this.#call(signal, name, args, true) as Result<N>;
  }

  /** Runs a call after all abandoned ones, and waits for it for at most GRACE_MS. Never rejects. */
  async cleanUp<N extends CallName>(name: N, ...args: Arguments<N>): Promise<void> {
    const run = (): Promise<unknown> => this.#start(undefined, name, args, false);
    const isBehind = this.#stragglers.size > 0;
    const done = this.#track(isBehind ? Promise.all(this.#stragglers).then(run) : run());
    await this.briefly(done);
  }

  /** Waits until `work` has settled, but for at most GRACE_MS. Never rejects. */
  briefly(work: Promise<unknown>): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#clock.setTimer(GRACE_MS, resolve);
      const end = (): void => {
        timer.cancel();
        resolve();
      };
      work.then(end, end);
    });
  }

  /** Gives up the threads when all calls have ended. Idempotent. */
  close(): void {
    void Promise.all(this.#stragglers).then(() => this.#threads?.close());
  }

  async #call(
    signal: AbortSignal | undefined,
    name: CallName,
    args: readonly unknown[],
    isBulk: boolean,
  ): Promise<unknown> {
    signal?.throwIfAborted();
    // A call without a signal, such as the cleanup of an aborted backup, could not be abandoned in its turn.
    // A JavaScript program may pass null for no signal.
    if (!signal && this.#abandonedCalls > 0) {
      throw new IoError({ op: name, path: this.path, errno: 'ETIMEDOUT' }, { retryable: true });
    }
    if (!signal) return this.#start(undefined, name, args, isBulk);
    const withdrawal = new AbortController();
    const running = this.#start(withdrawal.signal, name, args, isBulk);
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined;
      const unwatch = this.#watch(signal, () => {
        withdrawal.abort(signal.reason);
        timer = this.#clock.setTimer(GRACE_MS, () => {
          this.#abandonedCalls++;
          void this.#track(running).then(() => this.#abandonedCalls--);
          reject(signal.reason as Error);
        });
      });
      const end = (): void => {
        unwatch();
        timer?.cancel();
      };
      void running.finally(end).then(resolve, reject);
    });
  }

  #start(signal: AbortSignal | undefined, name: CallName, args: readonly unknown[], isBulk: boolean): Promise<unknown> {
    const call = { name, args, isBulk };
    return this.#threads?.run(call, signal) ?? new Promise((resolve) => resolve(this.#runInline(call)));
  }

  /**
   * Returns a function that ends the watch. All calls share one listener on a signal, because Node warns of more than
   * ten.
   */
  #watch(signal: AbortSignal, onAbort: () => void): () => void {
    this.#watchers.set(onAbort, signal);
    signal.addEventListener('abort', this.#notifyWatchers);
    return () => {
      this.#watchers.delete(onAbort);
      if (![...this.#watchers.values()].includes(signal)) signal.removeEventListener('abort', this.#notifyWatchers);
    };
  }

  #track(work: Promise<unknown>): Promise<void> {
    const end = (): void => void this.#stragglers.delete(straggler);
    const straggler = work.then(end, end);
    this.#stragglers.add(straggler);
    return straggler;
  }
}
