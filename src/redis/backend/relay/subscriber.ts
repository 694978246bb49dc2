/**
 * Passes the change feed of a key range to a listener until it is stopped. It restarts the feed after a permanent
 * error.
 */

import type { Clock, Log, Timer } from '../../../base/env.js';
import { ClosedError } from '../../../base/errors.js';
import type { RowRange } from '../../../base/key-range.js';
import type { ChangedRow } from '../../../cluster/rpc/messages/changes.js';
import type { ClusterCalls } from '../../../library/client/cluster-calls.js';
import type { PendingCall } from '../../../library/client/routing/pending-call.js';
import { LockBypass } from '../../../library/client/watch/lock-bypass.js';
import { type Part, RangeFeed } from '../../../library/client/watch/range-feed.js';
import type { Watcher, WatchCalls } from '../../../library/client/watch/watch-calls.js';

/** The pause before a restart, after an error from which the feed cannot recover by itself. */
const RESTART_MS = 1000;

export interface RelayHost {
  readonly calls: ClusterCalls;
  readonly watchCalls: WatchCalls;
  readonly clock: Clock;
  readonly log: Log;
  /** The limit of the process's heap. */
  readonly heapBytes: number;
}

export interface RowListener {
  onRow(row: ChangedRow): void;
  /** Called when the feed restarts after an error. Changes up to this point may have been lost. */
  onGap(): void;
  /** Called at each start of the feed. Changes are delivered only after it has resolved. */
  prepare?(): Promise<void>;
  /** If true, the listener also gets changes early, and so out of order, while a slow transaction holds up the feed. */
  readonly isUrgent?: boolean;
}

export class Subscriber implements Watcher {
  readonly requests = new Map<PendingCall, (reason: Error) => void>();
  isStopped = false;
  readonly #host: RelayHost;
  readonly #range: RowRange;
  readonly #listener: RowListener;
  #restart: Timer | undefined = undefined;
  #hasFailed = false;
  #bypass: LockBypass | undefined = undefined;

  /** The listener receives every change that is written after this call. */
  constructor(host: RelayHost, range: RowRange, listener: RowListener) {
    this.#host = host;
    this.#range = range;
    this.#listener = listener;
    this.#start();
  }

  stop(): void {
    this.isStopped = true;
    this.#restart?.cancel();
    this.#bypass?.stop();
    this.#host.watchCalls.leave(this);
  }

  #start(): void {
    this.#follow().catch((error: unknown) => {
      const { clock, log, watchCalls } = this.#host;
      if (this.isStopped || error instanceof ClosedError) return;
      if (!this.#hasFailed) log.write('warn', 'redis_watch_failed', { message: String(error) });
      this.#hasFailed = true;
      this.#bypass?.stop();
      watchCalls.leave(this);
      this.#restart = clock.setTimer(RESTART_MS, () => {
        this.#start();
        this.#listener.onGap();
      });
    });
  }

  async #follow(): Promise<void> {
    const { watchCalls } = this.#host;
    watchCalls.enter(this);
    const feed = new RangeFeed(watchCalls, this, this.#range);
    await feed.beginNow(watchCalls.nowMs);
    await this.#listener.prepare?.();
    const batches = feed.batches((parts, startTs) => this.#onLock(parts, startTs));
    while (!this.isStopped) {
      const { rows, to } = (await batches.next()).value;
      this.#bypass?.onFeedMoved(to);
      this.#hasFailed = false;
      for (const row of rows) if (!this.isStopped) this.#listener.onRow(row);
    }
  }

  #onLock(parts: readonly Part[], startTs: number): void {
    const listener = this.#listener;
    if (listener.isUrgent !== true || this.isStopped || this.#bypass?.isStopped === false) return;
    const onRow = (row: ChangedRow): void => listener.onRow(row);
    this.#bypass = new LockBypass(this.#host.watchCalls, this.#range.family, onRow);
    this.#bypass.start(parts, startTs);
  }
}
