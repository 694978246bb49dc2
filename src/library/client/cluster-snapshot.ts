/**
 * The snapshots that applications take with `snapshot()`. Each one holds back the cluster's safe point
 * (history-hold.ts).
 */

import { ClosedError, NokvError, rangeError, typeError } from '../../base/errors.js';
import type { ReadSnapshot } from '../../cluster/rpc/messages/kv.js';
import type { ClusterCalls } from './cluster-calls.js';
import { type HistoryHold, isHistoryGone } from './history-hold.js';

/**
 * A consistent state of all keys of a cluster. Pass it as the `snapshot` option of a read. Close it, because the stores
 * keep all later versions while it is open.
 */
export class ClusterSnapshot {
  /** The wall time of the snapshot in milliseconds. Reads with this snapshot evaluate expiry at that time. */
  readonly createdMs: number;
  readonly #calls: ClusterCalls;
  readonly #hold: HistoryHold;
  #isClosed = false;

  /** Called by `ClusterClient.snapshot`. */
  constructor(calls: ClusterCalls, hold: HistoryHold) {
    this.createdMs = hold.wallMs;
    this.#calls = calls;
    this.#hold = hold;
  }

  /** True until the snapshot or its client is closed. */
  get isOpen(): boolean {
    return !this.#isClosed && !this.#calls.isClosed;
  }

  /** Lets the stores drop the versions that only this snapshot sees. It may be called repeatedly. */
  close(): void {
    this.#isClosed = true;
    this.#hold.release();
  }

  /** Calls `close` at the end of a `using` block. */
  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Validates the `snapshot` option of a read by the client with these `calls`.
   * @throws TypeError, ClosedError; RangeError if the snapshot belongs to another client
   * @internal
   */
  static check(given: unknown, calls: ClusterCalls): ClusterSnapshot {
    const what = 'read from this snapshot';
    if (!(given instanceof ClusterSnapshot)) {
      throw typeError(`Cannot ${what}: the value is not the result of await client.snapshot()`);
    }
    if (!given.isOpen) throw new ClosedError(what, 'snapshot');
    if (given.#calls === calls) return given;
    throw rangeError(`Cannot ${what}: it belongs to another client`);
  }

  /** @internal */
  get at(): ReadSnapshot {
    return this.#hold.at;
  }

  /**
   * Awaits a read at this snapshot. @throws (rejects) NokvError NOKV_HISTORY_GONE if a region cannot serve it @internal
   */
  async awaitRead<T>(reading: Promise<T>): Promise<T> {
    const result = await reading.catch((cause: unknown) => {
      if (!isHistoryGone(cause)) throw cause;
      const message = 'Cannot read from this snapshot: the cluster no longer has its history';
      throw new NokvError('NOKV_HISTORY_GONE', message, { cause, hint: 'Take a new snapshot' });
    });
    this.#hold.checkNotRecovered();
    return result;
  }
}
