/**
 * What becomes of locks that a call meets: the region of the primary row says whether their transaction is committed, and the locked row is
 * settled accordingly. So nobody depends on the client that has begun it.
 */
import { NokvError, TimeoutError } from '../../base/errors.js';
import type { SettleCall, TransactionId, TransactionState } from '../../rpc/messages/calls.js';
import type { RetryPause } from '../routing/retry-pause.js';

export interface MetLock {
  readonly transaction: TransactionId;
  /** The locked row. */
  readonly key: Uint8Array;
  readonly isOverdue: boolean;
}

/** undefined: the error speaks of no lock. */
export function lockOf(error: unknown): MetLock | undefined {
  if (!(error instanceof NokvError) || error.code !== 'NOKV_KEY_LOCKED') return undefined;
  const { start, primaryFamily, primaryKey, key, isOverdue } = error.details;
  const bytes = (hex: unknown): Uint8Array => Buffer.from(String(hex), 'hex');
  const primary = { family: Number(primaryFamily), key: bytes(primaryKey) };
  return {
    transaction: { start: Number(start), primary },
    key: bytes(key),
    isOverdue: isOverdue === true,
  };
}

/** The status of a transaction; `version` is its commitTs, or 0. */
export interface Decision {
  readonly state: TransactionState;
  readonly version: number;
}

/** Sends a step to the region of a key. @throws (rejects) as the calls of a client */
export type Settle = (
  key: Uint8Array,
  step: Omit<SettleCall, 'kind' | 'key'>,
  endMs: number,
) => Promise<Decision>;

export class LockResolver {
  readonly #settle: Settle;
  /** Under way, by transaction and row. */
  readonly #resolving: Map<string, { readonly done: Promise<boolean>; readonly endMs: number }>;

  constructor(settle: Settle) {
    this.#settle = settle;
    this.#resolving = new Map();
  }

  /** False: nobody knows yet whether it is committed. @throws (rejects) as the calls of a client */
  resolve(lock: MetLock, endMs: number): Promise<boolean> {
    const name = `${lock.transaction.start} ${Buffer.from(lock.key).toString('hex')}`;
    const running = this.#resolving.get(name);
    if (running === undefined) {
      const done = this.#run(lock, endMs).finally(() => this.#resolving.delete(name));
      this.#resolving.set(name, { done, endMs });
      return done;
    }
    // Sharing must not make this caller outlive its deadline, or fail before it.
    if (running.endMs > endMs) return this.#run(lock, endMs);
    return running.done.catch((error: unknown) => {
      if (error instanceof TimeoutError) return false;
      throw error;
    });
  }

  /** Resolves the lock that made an attempt fail, or waits for its transaction. @throws (rejects) `error` if it names no lock */
  async beforeRetry(error: unknown, pause: RetryPause, endMs: number): Promise<void> {
    const lock = lockOf(error);
    if (lock === undefined) throw error;
    if (await this.resolve(lock, endMs)) pause.mustHaveTime(error as Error);
    else await pause.wait(error as Error);
  }

  async #run({ transaction, key, isOverdue }: MetLock, endMs: number): Promise<boolean> {
    const { primary } = transaction;
    const ask = { transaction, step: 'ask', version: 0, isOverdue } as const;
    const { state, version } = await this.#settle(primary.key, ask, endMs);
    if (state === 'open') return false;
    const step = state === 'committed' ? 'commit' : 'roll-back';
    await this.#settle(key, { transaction, step, version, isOverdue: false }, endMs);
    return true;
  }
}
