/**
 * Percolator's lock resolution. A call that meets another transaction's lock does not depend on that transaction's
 * client, which may have died. It resolves the lock itself:
 *
 * 1. It checks the transaction's status in the region of the primary key. That region rolls the transaction back if its
 *    locks have expired.
 * 2. If the transaction has committed or rolled back, it applies the same decision in the region where it met the lock.
 * 3. If the transaction is still open, the caller waits (docs/internals/waiting.md).
 *
 * Calls that meet the same lock at the same time share one resolution. For a user who may not write all keys, the node
 * does steps 1 and 2 before it responds (server/access/lock-delegate.ts).
 */

import { assert } from '../../../base/assert.js';
import { NokvError, TimeoutError } from '../../../base/errors.js';
import type { ResolveCall, TransactionId, TransactionState } from '../../../cluster/rpc/messages/txn.js';
import { CANCELLED } from './call-context.js';
import type { CallContext } from './call-context.js';

/** A lock that a call has met, as described by a NOKV_KEY_LOCKED error. `isExpired` is true if the lock has expired. */
export interface LockInfo {
  readonly transaction: TransactionId;
  /** The locked key. */
  readonly key: Uint8Array;
  readonly isExpired: boolean;
  /** Set if the node has tried to resolve the lock, and true if it has succeeded. The primary key is then not known. */
  readonly isResolved?: boolean | undefined;
}

/** Returns the lock that an error describes, or undefined if it is not a NOKV_KEY_LOCKED error. */
export function lockOf(error: unknown): LockInfo | undefined {
  if (!(error instanceof NokvError) || error.code !== 'NOKV_KEY_LOCKED') return undefined;
  const { start, primaryFamily, primaryKey, key, isOverdue, isResolved } = error.details;
  const bytes = (hex: unknown): Uint8Array => Buffer.from(String(hex), 'hex');
  const primary = { family: Number(primaryFamily), key: bytes(primaryKey) };
  return {
    transaction: { startTs: Number(start), primary },
    key: bytes(key),
    isExpired: isOverdue === true,
    ...(typeof isResolved === 'boolean' && { isResolved }),
  };
}

/** The status of a transaction. `commitTs` is 0 unless it has committed. */
export interface Decision {
  readonly state: TransactionState;
  readonly commitTs: number;
  /** True if the region that has answered still holds locks of the decided transaction. */
  readonly hasMore?: boolean;
}

/**
 * Sends a commit, rollback, status check or heartbeat to the region that contains `key`. `context` is a step of its
 * own.
 */
export type SendTxnStep = (
  key: Uint8Array,
  step: Omit<ResolveCall, 'kind' | 'key'>,
  context: CallContext,
) => Promise<Decision>;

export class LockResolver {
  readonly #settle: SendTxnStep;
  /** The resolutions in progress, by startTs and key. */
  readonly #resolving = new Map<string, { readonly done: Promise<boolean>; readonly deadlineMs: number }>();

  constructor(settle: SendTxnStep) {
    this.#settle = settle;
  }

  /** Resolves to true if the lock has been resolved, and to false if its transaction is still undecided. */
  resolve(lock: LockInfo, context: CallContext): Promise<boolean> {
    if (lock.isResolved !== undefined) return Promise.resolve(lock.isResolved);
    const name = `${lock.transaction.startTs} ${Buffer.from(lock.key).toString('hex')}`;
    const running = this.#resolving.get(name);
    if (running === undefined) {
      const done = this.#run(lock, context).finally(() => this.#resolving.delete(name));
      this.#resolving.set(name, { done, deadlineMs: context.deadlineMs });
      return done;
    }
    // Sharing a resolution must neither keep this caller beyond its deadline nor fail it before then. So the caller
    // does not join a resolution with a later deadline, and treats the timeout of an earlier one as undecided.
    if (running.deadlineMs > context.deadlineMs) return this.#run(lock, context);
    return running.done.catch((error: unknown) => {
      // A cancelled read-ahead has learned nothing about the lock.
      if (error === CANCELLED) return this.resolve(lock, context);
      if (error instanceof TimeoutError) return false;
      throw error;
    });
  }

  /**
   * Prepares the retry of an attempt that met a lock: resolves the lock, or backs off if its transaction is still open.
   * @throws (rejects) `error` if it describes no lock; TimeoutError at the deadline
   */
  async beforeRetry(error: unknown, context: CallContext): Promise<void> {
    const lock = lockOf(error);
    if (lock === undefined) throw error;
    if (await this.resolve(lock, context)) context.mustHaveTime(error as Error);
    else await context.wait(error as Error);
  }

  /**
   * Like `beforeRetry`, for a write that can queue instead of backing off. The write may try again at once only after
   * its first lock, and only if that was left over from a decided transaction. Such a lock is common without any
   * contention.
   * @throws (rejects) `error` if the write has to queue; TimeoutError at the deadline
   */
  async resolveOrThrow(error: unknown, isFirst: boolean, context: CallContext): Promise<void> {
    const lock = lockOf(error);
    if (lock === undefined || !isFirst || !(await this.resolve(lock, context))) throw error;
    context.mustHaveTime(error as Error);
  }

  /**
   * Like `resolve`, but goes on until the region of the lock holds no other lock of its transaction. `nextStep` returns
   * the context of each request.
   */
  async resolveAll(lock: LockInfo, nextStep: () => CallContext): Promise<void> {
    const decision = await this.#step(lock, nextStep());
    if (decision.hasMore === true) await resolveRegion(this.#settle, lock.transaction, decision, lock.key, nextStep);
  }

  async #run(lock: LockInfo, context: CallContext): Promise<boolean> {
    return (await this.#step(lock, context)).state !== 'open';
  }

  /** Checks the status, and then resolves the lock together with as many others as one entry takes. */
  async #step({ transaction, key, isExpired }: LockInfo, context: CallContext): Promise<Decision> {
    const { primary } = transaction;
    const ask = { transaction, step: 'ask', commitTs: 0, isExpired } as const;
    const decision = await this.#settle(primary.key, ask, context.step('commit'));
    if (decision.state === 'open') return decision;
    return this.#settle(key, stepOf(transaction, decision), context.step('commit'));
  }
}

function stepOf(transaction: TransactionId, { state, commitTs }: Decision): Parameters<SendTxnStep>[1] {
  assert(state !== 'open', 'lock-resolver: locks follow a recorded decision');
  return {
    transaction,
    step: state === 'committed' ? 'commit' : 'roll-back',
    commitTs,
    isExpired: false,
  };
}

/** Applies a recorded decision to all locks of a transaction in the region of `key`, one entry after another. */
export async function resolveRegion(
  send: SendTxnStep,
  transaction: TransactionId,
  decision: Decision,
  key: Uint8Array,
  nextStep: () => CallContext,
): Promise<void> {
  const step = stepOf(transaction, decision);
  for (let hasMore = true; hasMore;) hasMore = (await send(key, step, nextStep())).hasMore === true;
}
