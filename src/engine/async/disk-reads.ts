/** Connects the parts of the asynchronous reads of one database. read-gate.ts explains the mechanism. */

import type { Env } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import { type ABORTED, AsyncRead, type AsyncReadHost, LOOKUP, type ReadPolicy } from './async-read.js';
import { DiskMonitor } from './disk-monitor.js';
import { FetchBudget } from './fetch-budget.js';
import { Fetcher } from './fetcher.js';
import { ReadGate } from './read-gate.js';

/** The memory for the fetched bytes of all unfinished reads. It is not part of `cacheBytes`. */
export const FETCHED_BYTES_MAX = 16 * MIB;

export class DiskReads {
  readonly gate: ReadGate;
  /**
   * The rows, dead keys and newer entries that asynchronous scans have passed since one of them last yielded to the
   * event loop.
   */
  rowsSinceTurn = 0;
  readonly #host: AsyncReadHost;

  constructor({ clock, fs, host }: Pick<Env, 'clock' | 'fs' | 'host'>) {
    this.gate = new ReadGate(new DiskMonitor(clock, fs));
    const fetcher = new Fetcher(host.poolThreads);
    this.#host = { clock, gate: this.gate, fetcher, budget: new FetchBudget(FETCHED_BYTES_MAX) };
  }

  /**
   * True if recent reads were so slow that a caller who can wait should read asynchronously. Reads are timed from its
   * first use on.
   */
  get isSlow(): boolean {
    return this.gate.monitor.isSlow;
  }

  /** Calls `work` once. Returns ABORTED instead of touching the disk. */
  tryInMemory<T>(work: () => T): T | typeof ABORTED {
    return this.newRead(LOOKUP).attempt(work);
  }

  newRead(policy: ReadPolicy): AsyncRead {
    return new AsyncRead(this.#host, policy);
  }
}
