/**
 * Resolves locks on behalf of users who may not write all keys.
 *
 * In Percolator, a client that meets a lock reads the decision at the lock's primary key, and applies that decision
 * itself. A restricted user must do neither: the primary key may belong to another application, and the user could lie
 * about the decision. So the node resolves the lock with its own client, and tells the user only whether that has
 * succeeded.
 */

import type { Clock } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { Failure } from '../../cluster/rpc/messages/calls.js';
import type { ReachedCluster } from '../../library/client/reach-cluster.js';
import { type LockInfo, lockOf } from '../../library/client/routing/lock-resolver.js';

/** The longest time for which a response waits for a resolution. The resolution goes on, and the user tries again. */
const WAIT_MS_MAX = 1_000;

export class LockDelegate {
  readonly #clock: Clock;
  readonly #connect: () => Promise<ReachedCluster>;
  /** The node's client, which connects when a user first meets a lock. */
  #cluster: Promise<ReachedCluster> | undefined;
  #isClosed = false;

  constructor(clock: Clock, connect: () => Promise<ReachedCluster>) {
    this.#clock = clock;
    this.#connect = connect;
  }

  /**
   * Tries to resolve the lock of a NOKV_KEY_LOCKED failure. Returns the failure without the primary key. Never rejects.
   */
  async resolveFor(failure: Failure, leftMs: number): Promise<Failure> {
    const { code, message, details } = failure;
    const lock = lockOf(new NokvError(code, message, { details })) as LockInfo;
    const isResolved = await new Promise<boolean>((resolve) => {
      const timer = this.#clock.setTimer(Math.min(WAIT_MS_MAX, leftMs / 2), () => resolve(false));
      void this.resolve(lock)
        .then(resolve)
        .finally(() => timer.cancel());
    });
    return { ...failure, details: { ...details, primaryFamily: 0, primaryKey: '', isResolved } };
  }

  /** Resolves to false if the lock's transaction is still open, or if the cluster does not answer. Never rejects. */
  async resolve(lock: LockInfo): Promise<boolean> {
    if (this.#isClosed) return false;
    this.#cluster ??= this.#connect().catch((error: unknown) => {
      this.#cluster = undefined;
      throw error;
    });
    return this.#cluster.then(({ calls }) => calls.resolveLock(lock)).catch(() => false);
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#cluster?.then(({ nodes }) => nodes.close()).catch(() => undefined);
  }
}
