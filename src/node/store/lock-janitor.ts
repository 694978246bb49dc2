/**
 * Settles locks that nobody else would: of a client that has died, on rows that nobody asks for. While one is left, no history may go.
 * A store looks at the regions that it leads, and is a client of its cluster when it has found something.
 */
import type { Env, Timer } from '../../base/env.js';
import type { ReachedCluster } from '../../client/routing/reach-cluster.js';
import type { HeldLock } from '../../raftstore/txn/lock-table.js';
import type { Store } from '../../raftstore/store.js';

/** A lock that is there at two looks is overdue, unless its client is alive: then it stays. */
const LOOK_MS = 10_000;
/** At one look. */
const LOCKS_MAX = 1_000;

export interface LockJanitorHost {
  readonly env: Env;
  readonly store: Store;
  /** @throws (rejects) as `connect` of a client */
  connect(): Promise<ReachedCluster>;
}

export class LockJanitor {
  readonly #host: LockJanitorHost;
  #timer: Timer | undefined;
  /** Starts of transactions that had locks at the last look. */
  #seen: ReadonlySet<number>;
  #cluster: ReachedCluster | undefined;
  #isClosed: boolean;

  /** Looks now and then, until `close`. */
  constructor(host: LockJanitorHost) {
    this.#host = host;
    this.#seen = new Set();
    this.#cluster = undefined;
    this.#isClosed = false;
    this.#lookSoon();
  }

  #lookSoon(): void {
    this.#timer = this.#host.env.clock.setTimer(LOOK_MS, () => {
      void this.#look().finally(() => {
        if (!this.#isClosed) this.#lookSoon();
      });
    });
  }

  async #look(): Promise<void> {
    const locks = this.#locks();
    const due = locks.filter(({ start }) => this.#seen.has(start));
    this.#seen = new Set(locks.map(({ start }) => start));
    if (due.length === 0) return;
    try {
      this.#cluster ??= await this.#host.connect();
      const { calls } = this.#cluster;
      for (const { start, primaryFamily, primaryKey, key } of due) {
        if (this.#isClosed) break;
        const transaction = { start, primary: { family: primaryFamily, key: primaryKey } };
        await calls.settleLock({ transaction, key, isOverdue: true });
      }
    } catch (error) {
      this.#host.env.log.write('warn', 'locks stay for now', { message: String(error) });
    }
    if (this.#isClosed) this.#end();
  }

  #locks(): HeldLock[] {
    const locks: HeldLock[] = [];
    for (const peer of this.#host.store.peers) {
      if (!peer.isLeader || peer.locks.isEmpty) continue;
      for (const [, lock] of peer.locks.all()) {
        if (locks.length < LOCKS_MAX) locks.push(lock);
      }
    }
    return locks;
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#end();
  }

  /** What is left the next leader finds. */
  #end(): void {
    this.#cluster?.nodes.close();
    this.#cluster = undefined;
  }
}
