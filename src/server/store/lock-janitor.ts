/**
 * Resolves the locks of crashed transactions on keys that no client reads. A reader resolves the locks that it meets,
 * but any other lock would stay forever and hold back the safe point of garbage collection.
 *
 * Each store scans the regions that it leads. It resolves locks as an ordinary client of its cluster, and connects only
 * when it first finds one.
 */

import type { Env, Timer } from '../../base/env.js';
import type { HeldLock } from '../../cluster/raftstore/mvcc/lock-table.js';
import type { Store } from '../../cluster/raftstore/store.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';

/**
 * The scan interval. A transaction that holds locks in two consecutive scans is checked. Its locks stay if its client
 * is alive.
 */
const SCAN_INTERVAL_MS = 10_000;
/** The most locks that one scan collects. It takes one for each transaction and region. */
const LOCKS_MAX = 1_000;

export interface LockJanitorHost {
  readonly env: Env;
  readonly store: Store;
  /** Connects a client to the cluster. @throws (rejects) as `connect` */
  connect(): Promise<ReachedCluster>;
}

export class LockJanitor {
  readonly #host: LockJanitorHost;
  #timer: Timer | undefined;
  /** The startTs of each transaction that held locks in the previous scan. */
  #seenStartTs: ReadonlySet<number> = new Set();
  #cluster: ReachedCluster | undefined = undefined;
  #isClosed = false;

  /** Scans periodically until `close`. */
  constructor(host: LockJanitorHost) {
    this.#host = host;
    this.#scheduleScan();
  }

  #scheduleScan(): void {
    this.#timer = this.#host.env.clock.setTimer(SCAN_INTERVAL_MS, () => {
      void this.#scan().finally(() => {
        if (!this.#isClosed) this.#scheduleScan();
      });
    });
  }

  async #scan(): Promise<void> {
    const locks = this.#collectLocks();
    const due = locks.filter(({ start }) => this.#seenStartTs.has(start));
    this.#seenStartTs = new Set(locks.map(({ start }) => start));
    if (due.length === 0) return;
    try {
      this.#cluster ??= await this.#host.connect();
      const { calls } = this.#cluster;
      for (const { start: startTs, primaryFamily, primaryKey, key } of due) {
        if (this.#isClosed) break;
        const transaction = { startTs, primary: { family: primaryFamily, key: primaryKey } };
        // A transaction that two scans have seen has outlived the TTL of a lock. A renewed primary lock still
        // protects it.
        await calls.resolveAllLocks({ transaction, key, isExpired: true });
      }
    } catch (error) {
      this.#host.env.log.write('warn', 'resolving orphaned locks failed and will be retried', {
        message: String(error),
      });
    }
    if (this.#isClosed) this.#disconnect();
  }

  #collectLocks(): HeldLock[] {
    const locks: HeldLock[] = [];
    for (const peer of this.#host.store.peers) {
      if (!peer.isLeader || peer.locks.isEmpty) continue;
      for (const lock of peer.locks.onePerTransaction()) {
        if (locks.length < LOCKS_MAX) locks.push(lock);
      }
    }
    return locks;
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#disconnect();
  }

  /** The next leader of each region finds the locks that are left. */
  #disconnect(): void {
    this.#cluster?.nodes.close();
    this.#cluster = undefined;
  }
}
